package nodetext

import (
	"cmp"
	"context"
	"log/slog"
	"strings"
)

// oneServerLog has the library's log messages about a node, each with its form for a single server.
var oneServerLog = map[string]string{
	"node does not answer":                    "the server does not answer",
	"node refuses requests":                   "the server refuses requests",
	"node answers again":                      "the server answers again",
	"waiting for a node that does not answer": "waiting for the server, which does not answer",
	"waiting for a node that is a replica":    "waiting for the server, which is a replica",

	"node does not vote":  "the server is not ready",
	"node may vote again": "the server can be used again",
	"node votes again":    "the server is ready again",

	"node does not vote, because it has no configuration":                           "the server is in use with best effort, but this client is not, so its locks are paused",
	"node does not vote, because it may have forgotten leases":                      "locks are paused, because the server may have forgotten leases",
	"node does not vote, because its configuration is being changed":                "locks are paused, because the configuration is being changed",
	"node does not vote, because leases may have ended early on it":                 "locks are paused, because leases may have ended early",
	"node does not vote, because leases of another configuration may still be held": "locks are paused, because leases of another configuration may still be held",

	"node stays in quarantine":                                   "locks stay paused",
	"node stays in quarantine until minimum holds can be copied": "locks stay paused until minimum holds can be copied",
	"node stays in quarantine: too few nodes know the latest tokens, and CounterOnly is set": "locks stay paused: " +
		"the server may have lost the latest tokens, and CounterOnly is set",
	"node has lost its data, so init leaves its quarantine running": "the server has lost its data, so init leaves locks paused",

	"the clock of a node jumped: the node does not vote until the clock is steady":       "the server's clock jumped, so locks are paused until it is steady",
	"the clock of a node jumped while no client was watching: the node is in quarantine": "the server's clock jumped while no client was watching, so locks are paused",

	"these servers have granted locks before; from now on they refuse clients with best effort that have other settings, or a TTL above max-ttl": "this server " +
		"has granted locks before; clients with best effort still work, but from now on only with the same settings and a TTL up to max-ttl",

	"a node came back with older data":        "the server came back with older data",
	"a node lost a lease before it expired":   "the server lost a lease before it expired",
	"a node that is marked as durable is not": "the server is marked as durable, but is not",
	"no push messages from a node, so waiters poll and have no place in its queues": "no push messages from the server, " +
		"so waiters poll and have no place in its queues",
	"too few other nodes vote to restore minimum holds, so a minimum hold may end early": "minimum holds could not be restored, " +
		"so a minimum hold may end early",
}

// oneServerKeys does the same for the keys of attributes.
var oneServerKeys = map[string]string{"node": "server", "votes_in": "paused_for"}

// Logger returns a logger that takes records about nodes, and passes them to logger in these words. A nil logger is
// slog.Default().
//
// A handler with the method KeepsNodeWords gets the records unchanged. The command has such a handler for --json,
// whose events have the same names and fields with any number of nodes.
func (w Words) Logger(logger *slog.Logger) *slog.Logger {
	logger = cmp.Or(logger, slog.Default())
	if _, keeps := logger.Handler().(interface{ KeepsNodeWords() }); keeps || !w.oneServer {
		return logger
	}
	return slog.New(oneServerHandler{logger.Handler()})
}

// Log returns a log message in these words. message is the form for several nodes, and may have the prefix
// "redlock: " or "redlock: earlier: ".
func (w Words) Log(message string) string {
	text := strings.TrimPrefix(strings.TrimPrefix(message, "redlock: "), "earlier: ")
	return strings.TrimSuffix(message, text) + w.choose(text, cmp.Or(oneServerLog[text], text))
}

// IsRestart reports whether a log message says that the only server has restarted. Such a message also has the
// length of the pause, so it cannot be a key of oneServerLog.
func IsRestart(message string) bool { return strings.Contains(message, "This Redis server restarted") }

// oneServerHandler rewords records for a single server. The library adds no attributes or groups to its logger.
type oneServerHandler struct{ slog.Handler }

func (h oneServerHandler) Handle(ctx context.Context, r slog.Record) error {
	reworded := slog.NewRecord(r.Time, r.Level, For(1).Log(r.Message), r.PC)
	for a := range r.Attrs {
		if a.Key == "reason" && IsRestart(r.Message) {
			continue // the message already gives it
		}
		a.Key = cmp.Or(oneServerKeys[a.Key], a.Key)
		reworded.AddAttrs(a)
	}
	return h.Handler.Handle(ctx, reworded)
}
