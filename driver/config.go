package driver

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"log/slog"
	"regexp"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/core"
	"example.com/redlock/internal/roster"
	"example.com/redlock/internal/tlshost"
)

// Config is redlock.Options for a Store, checked and with the defaults. Make it with Configure.
type Config struct {
	// Namespace has 1 to 40 letters, digits, dots, dashes and underscores, and no dot in front.
	Namespace string
	// MaxTTL is a day by default: no quarantine depends on it.
	MaxTTL time.Duration
	TLS    *tls.Config
	Logger *slog.Logger
	// MaxTries is how many tries of new callers are under way at most, 64 by default. Callers that
	// have a place in line get as many, and drops four times as many. Renewals pass them all. A store
	// may set it before New.
	MaxTries int

	ttl, nodeTimeout, connectWait time.Duration
	owner                         string
	drift                         core.Drift
	observer                      func(backend.Event)
}

const (
	longestTTL = 24 * time.Hour
	// defaultTries allows 3,200 tries a second at a round trip of 20 ms.
	defaultTries = 64
)

var namespaceForm = regexp.MustCompile(`^[\w-][\w.-]{0,39}$`)

// Configure checks o, which may be nil. The options of a quorum are ErrUnsupported: Cluster,
// PlainKeys, Quorum, CounterOnly and BestEffort.
func Configure(o *redlock.Options) (Config, error) {
	o = cmp.Or(o, &redlock.Options{})
	c := Config{
		Namespace: cmp.Or(o.Namespace, "redlock"), MaxTTL: cmp.Or(o.MaxTTL, longestTTL), TLS: o.TLS,
		Logger: cmp.Or(o.Logger, slog.Default()), ttl: o.TTL, owner: o.Owner, nodeTimeout: o.NodeTimeout,
		connectWait: cmp.Or(o.ConnectWait, 10*time.Second), observer: o.Observer,
		drift: core.Drift{Rate: cmp.Or(o.DriftRate, 0.01), Floor: cmp.Or(o.DriftFloor, 2*time.Millisecond)},
	}
	switch {
	case o.Cluster != "" || o.PlainKeys || o.Quorum != 0 || o.CounterOnly || o.BestEffort:
		return c, fmt.Errorf("redlock: %w: cluster, plain keys, quorum, counter only and best effort are for Redis", backend.ErrUnsupported)
	case !namespaceForm.MatchString(c.Namespace):
		return c, roster.BadOption("namespace %s is not 1 to 40 letters, digits, dots, dashes and underscores", roster.Quote(c.Namespace))
	case c.MaxTTL < 0 || c.MaxTTL > longestTTL:
		return c, roster.BadOption("max TTL %v is not between 0 and %v", c.MaxTTL, longestTTL)
	case min(c.nodeTimeout, c.connectWait, c.drift.Floor) < 0:
		return c, roster.BadOption("node timeout, connect wait or drift floor is negative")
	case !(c.drift.Rate >= 0 && c.drift.Rate < 0.5): // also refuses NaN
		return c, roster.BadOption("drift rate %v is not between 0 and 0.5", c.drift.Rate)
	}
	return c, nil
}

// TLSFor returns a copy of config, which may be nil, for the server at host:port. Its
// VerifyConnection is told the host also if that is an IP address.
func TLSFor(address string, config *tls.Config) *tls.Config { return tlshost.For(address, config) }

// timeout is how long one request of a lease with this TTL is waited for. From a TTL of 2 s on
// it leaves time for a second renewal, which may reach another member. Less than a second would
// give up on a store that only waits for its disk.
func (c *Config) timeout(ttl time.Duration) time.Duration {
	return cmp.Or(c.nodeTimeout, min(max(ttl/4, time.Second), 5*time.Second))
}
