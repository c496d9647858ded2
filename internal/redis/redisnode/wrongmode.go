package redisnode

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/redisnode/internal/rediserr"
	"example.com/redlock/internal/redis/redisnode/internal/redisurl"
	"example.com/redlock/internal/redis/redisnode/internal/resp"
	"example.com/redlock/internal/shared/lists"
)

// wrongModeError is the error for a server whose mode does not match its URL.
func wrongModeError(mode, text string) *protocol.CallError {
	return &protocol.CallError{Mode: mode, Misplaced: text, Err: errors.New(text)}
}

// advice says what to use instead of t. It suggests no URL that might lack the TLS or credentials
// of a dialer or client. A word follows the URL, so that a colon after the text does not look
// like part of it.
func (t target) advice(kind redisurl.Kind, url string) string {
	if t.urlIsWhole {
		return "so write " + url + " instead"
	}
	return "so give it as " + map[redisurl.Kind]string{redisurl.Server: "one server", redisurl.Sentinel: "a sentinel", redisurl.Cluster: "a cluster"}[kind] +
		": by the scheme of its URL, or by the kind of go-redis client"
}

// explainMode adds the correct URL to a failure if the address belongs to a sentinel or a cluster
// member. A sentinel cannot run scripts, which would otherwise look like a missing permission.
func (n *Node) explainMode(ctx context.Context, failed *protocol.CallError) *protocol.CallError {
	c := n.conn
	if c.route != nil || c.target.Network != "tcp" {
		return failed
	}
	var right string
	kind := redisurl.Cluster
	if failed.Mode == "cluster" {
		right = c.target.Suggest(kind, c.target.Address)
	} else if rediserr.IsUnknownCommand(failed) {
		kind = redisurl.Sentinel
		right = sentinelURLAt(ctx, c)
		if right != "" {
			failed.Mode = "sentinel"
			failed.Denied = false
		}
	}
	if right != "" {
		failed.Misplaced = "server runs in " + failed.Mode + " mode, " + c.target.advice(kind, right)
		if kind == redisurl.Cluster && c.target.DB != 0 {
			failed.Misplaced += " (this client supports only database 0 in a cluster)"
		}
		n.wrongMode.Store(new(*failed))
	}
	return failed
}

// sentinelURLAt returns a URL for each master of the sentinel at c, or "" if the server is not a sentinel.
func sentinelURLAt(ctx context.Context, c *reconn) string {
	const mostShown = 3
	taskCtx, end, err := c.track(ctx)
	if err != nil {
		return ""
	}
	defer end()
	t := c.target
	t.DB = 0 // a sentinel does not support SELECT
	conn, err := connect(taskCtx, t)
	if err != nil {
		return ""
	}
	defer conn.Close()
	var urls []string
	masters := conn.sentinelList(taskCtx, "MASTERS")
	for _, master := range masters[:min(len(masters), mostShown)] {
		hosts := []string{t.Address}
		for _, other := range conn.sentinelList(taskCtx, "SENTINELS", master["name"]) {
			hosts = append(hosts, net.JoinHostPort(other["ip"], other["port"]))
		}
		slices.Sort(hosts[1:])
		urls = append(urls, c.target.SuggestSentinel(hosts, master["name"]))
	}
	return strings.Join(urls, " or ")
}

// sentinelList asks a sentinel for a list whose entries have names and values. After an error it is empty.
func (c *connection) sentinelList(ctx context.Context, args ...string) []map[string]string {
	replies, err := c.roundTrip(ctx, append([]string{"SENTINEL"}, args...))
	if err != nil {
		return nil
	}
	list, _ := replies[0].([]any)
	return lists.Map(list, resp.Pairs)
}
