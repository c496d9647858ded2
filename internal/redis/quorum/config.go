package quorum

import (
	"cmp"
	"log/slog"
	"strconv"
	"strings"
	"time"
	"unicode"

	"example.com/redlock/backend"
	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/cmdline"
	"example.com/redlock/internal/shared/lists"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/oneline"
	"example.com/redlock/internal/shared/option"
)

// Config configures a [Backend]. A nil pointer or the zero value selects all defaults. Each field
// has the same meaning as in [example.com/redlock.Options].
type Config struct {
	Namespace   string
	Cluster     string
	PlainKeys   bool
	MaxTTL      time.Duration
	Quorum      int
	NodeTimeout time.Duration
	ConnectWait time.Duration
	FailFast    bool
	DriftRate   float64
	DriftFloor  time.Duration
	CounterOnly bool
	BestEffort  bool
	Logger      *slog.Logger
	Observer    func(backend.Event)
}

const (
	// MinTTL is the shortest TTL that a lease may have.
	MinTTL = 20 * time.Millisecond
	// minMaxTTL keeps a quarantine much longer than any clock jump that could go unnoticed.
	minMaxTTL = 2 * time.Second
)

// withDefaults returns a copy of c with the defaults for n nodes, and checks it. c may be nil.
func (c *Config) withDefaults(n int) (Config, error) {
	var out Config
	if c != nil {
		out = *c
	}
	common, err := option.Common{
		Namespace: out.Namespace, NodeTimeout: out.NodeTimeout, ConnectWait: out.ConnectWait, Drift: out.drift(),
	}.Resolve()
	out.Namespace = common.Namespace
	out.ConnectWait = common.ConnectWait
	out.DriftRate = common.Drift.Rate
	out.DriftFloor = common.Drift.Floor
	out.MaxTTL = cmp.Or(out.MaxTTL, membership.DefaultMaxTTL)
	out.Quorum = cmp.Or(out.Quorum, client.Majority(n))
	return out, cmp.Or(err, out.check(n))
}

// check returns an error for the first setting that cannot be used with n nodes.
func (c *Config) check(n int) error {
	switch {
	case n < 1:
		return lockerr.BadOption("no server is given")
	case len(c.Namespace) > option.MaxRedisNamespace:
		return lockerr.BadOption("namespace %s is longer than %d bytes", oneline.Quote(c.Namespace), option.MaxRedisNamespace)
	case strings.ContainsAny(c.Namespace, "{}"):
		return lockerr.BadOption("namespace %s has a brace", oneline.Quote(c.Namespace))
	case strings.ContainsFunc(c.Namespace, isInvisible):
		return lockerr.BadOption("namespace %s has a space or an unprintable character", oneline.Quote(c.Namespace))
	case len(c.Cluster) > option.MaxRedisNamespace:
		return lockerr.BadOption("cluster %s is longer than %d bytes", oneline.Quote(c.Cluster), option.MaxRedisNamespace)
	case strings.Contains(c.Cluster, "|"):
		return lockerr.BadOption("cluster %s has a |", oneline.Quote(c.Cluster))
	case strings.ContainsFunc(c.Cluster, isInvisible):
		return lockerr.BadOption("cluster %s has a space or an unprintable character", oneline.Quote(c.Cluster))
	case c.MaxTTL < minMaxTTL || c.MaxTTL > option.LongestTTL || c.MaxTTL%time.Millisecond != 0:
		return lockerr.BadOption("max TTL %v is not between %v and %v in whole milliseconds", c.MaxTTL, minMaxTTL, option.LongestTTL)
	case c.Quorum < client.Majority(n) || c.Quorum > n:
		return lockerr.BadOption("quorum %d of %d nodes: must be from %d to %d", c.Quorum, n, client.Majority(n), n)
	case c.NodeTimeout > c.MaxTTL/4:
		return lockerr.BadOption("node timeout %v is not between 0 and a quarter of the max TTL of %v", c.NodeTimeout, c.MaxTTL)
	case c.BestEffort && c.CounterOnly:
		return lockerr.BadOption("best effort and counter only cannot be combined, because best effort derives tokens from " +
			"the clock after a data loss")
	}
	return nil
}

func isInvisible(r rune) bool { return unicode.IsSpace(r) || !unicode.IsPrint(r) }

// conf returns the settings that all clients of the nodes must agree on. Nodes store it in their
// guards. The list of nodes is identified by Config.Cluster, or else by a hash of their addresses.
func (c *Config) conf(nodes []Node) protocol.Conf {
	members := cmp.Or(c.Cluster, protocol.MembersHash(lists.Map(nodes, Node.Name)))
	return protocol.Conf{
		Epoch: 1, Protocol: protocol.Version, N: len(nodes), Q: c.Quorum,
		MaxTTL: c.MaxTTL.Milliseconds(), Plain: c.PlainKeys, Members: members,
	}
}

// commands writes commands with the settings that differ from the defaults for n nodes. It cannot name the servers,
// because a Node does not reveal its URL.
func (c *Config) commands(n int) cmdline.Writer {
	w := cmdline.Writer{}.InNamespace(option.OwnNamespace(c.Namespace)).
		WithIf(c.Cluster != "", "cluster", c.Cluster).
		WithIf(c.Quorum != client.Majority(n), "quorum", strconv.Itoa(c.Quorum)).
		WithIf(c.MaxTTL != membership.DefaultMaxTTL, "max-ttl", c.MaxTTL.String()).
		WithIf(c.PlainKeys, "plain-keys", "true").
		WithIf(c.BestEffort, "best-effort", "true")
	if c.CounterOnly {
		w.Variables = []cmdline.Setting{{Name: "REDLOCK_COUNTER_ONLY", Value: "true"}}
	}
	return w
}

// nodeTimeout returns how long to wait for one node in an attempt with this TTL. roundTrip is how
// long a quorum takes to answer. The default timeout grows with it, a configured one does not.
func (c *Config) nodeTimeout(ttl, roundTrip time.Duration) time.Duration {
	return client.NodeTimeout(c.NodeTimeout, ttl, roundTrip)
}

// drift returns how far clocks are allowed to drift apart.
func (c *Config) drift() monotime.Drift {
	return monotime.Drift{Rate: c.DriftRate, Floor: c.DriftFloor}
}
