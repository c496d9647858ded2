package driver

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/shared/cmdline"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/login"
	"example.com/redlock/internal/shared/oneline"
	"example.com/redlock/internal/shared/option"
)

// Config is a validated [redlock.Options] with the defaults filled in. Create it with [Configure].
type Config struct {
	// Namespace has 1 to 40 letters, digits, dots, dashes and underscores, and no dot in front.
	Namespace string
	// MaxTTL is the longest allowed TTL. It defaults to a day.
	MaxTTL time.Duration
	// TTL is Options.TTL, and 0 for the default.
	TTL    time.Duration
	TLS    *tls.Config
	Logger *slog.Logger
	// Authenticator may be nil. A store either uses it through [Config.LogIn], or returns ErrBadOption if it is set.
	// The Backend closes it.
	Authenticator backend.Authenticator
	// MaxTries limits how many first tries run at once, and defaults to 64. The same limit applies separately
	// to retries after an outage, to Inspect and Break together, and to List. Waiters' tries and releases each
	// have four times the limit, and renewals are unlimited. A store may set MaxTries before it calls New.
	MaxTries int
	// Kind names the store in errors, as in "PostgreSQL". A store may set it before New.
	Kind string
	// Commands writes the redlock commands that a store suggests.
	Commands cmdline.Writer

	// common has the timeouts and the clock drift, which both engines resolve alike.
	common option.Common
	logins *login.Caller
	// The rest are Options.Owner, FailFast and Observer, without defaults.
	owner    string
	failFast bool
	observer func(backend.Event)
}

// defaultMaxTries allows 3,200 tries a second at a round trip of 20 ms.
const defaultMaxTries = 64

var namespacePattern = regexp.MustCompile(`^[\w-][\w.-]{0,39}$`)

// Configure validates o, which may be nil, and fills in the defaults. It returns ErrUnsupported for the
// options that only Redis supports: Cluster, PlainKeys, Quorum, CounterOnly, BestEffort and Dial.
func Configure(o *redlock.Options) (Config, error) {
	o = cmp.Or(o, &redlock.Options{})
	common, err := option.Common{
		Namespace:   o.Namespace,
		NodeTimeout: o.NodeTimeout,
		ConnectWait: o.ConnectWait,
		Drift:       monotime.Drift{Rate: o.DriftRate, Floor: o.DriftFloor},
	}.Resolve()
	c := Config{
		Namespace: common.Namespace,
		MaxTTL:    option.RoundTTL(cmp.Or(o.MaxTTL, option.LongestTTL)),
		TTL:       option.RoundTTL(o.TTL),
		TLS:       o.TLS,
		Logger:    cmp.Or(o.Logger, slog.Default()),
		MaxTries:  defaultMaxTries,
		Kind:      "the store",
		common:    common,
		logins:    new(login.Caller),
		Commands:  cmdline.Writer{}.InNamespace(option.OwnNamespace(common.Namespace)),
		owner:     o.Owner,
		failFast:  o.FailFast,
		observer:  o.Observer,

		Authenticator: o.Authenticator,
	}
	switch name := redisOption(o); {
	case name != "":
		return c, fmt.Errorf("redlock: %w: the option %s is for Redis only", lockerr.ErrUnsupported, name)
	case !namespacePattern.MatchString(c.Namespace):
		return c, lockerr.BadOption("namespace %s is not 1 to 40 letters, digits, dots, dashes and underscores", oneline.Quote(c.Namespace))
	case c.MaxTTL < 0 || c.MaxTTL > option.LongestTTL:
		return c, lockerr.BadOption("max TTL %v is not between 0 and %v", c.MaxTTL, option.LongestTTL)
	}
	return c, cmp.Or(err, login.Check(c.Authenticator))
}

// redisOption names the first option in o that only Redis supports. It returns "" if none is set.
func redisOption(o *redlock.Options) string {
	switch {
	case o.Cluster != "":
		return "cluster"
	case o.PlainKeys:
		return "plain keys"
	case o.Quorum != 0:
		return "quorum"
	case o.CounterOnly:
		return "counter only"
	case o.BestEffort:
		return "best effort"
	case o.Dial != nil:
		return "dial"
	}
	return ""
}

// LogIn calls try with the credentials of the Authenticator, or with l.Credentials if there is none. isRefusal
// reports whether an error of try means that the server has refused them. LogIn returns nil once a try has
// succeeded. Otherwise it returns the error of a try unchanged, or an outage if the Authenticator has failed.
// For up to two seconds after such a failure or a refusal, it repeats that error without asking again.
//
// The Authenticator may take ten seconds, so put a shorter timeout inside try, and not on ctx.
func (c Config) LogIn(ctx context.Context, l backend.Login, isRefusal func(error) bool, try func(backend.Credentials) error) error {
	ctx = login.WithConnectWait(ctx, c.common.ConnectWait)
	return cmp.Or(c.logins, new(login.Caller)).Run(ctx, c.Authenticator, l, try, isRefusal, func(err error) error {
		if err == login.ErrStalled {
			return err
		}
		return errors.New(err.Error()) // the Authenticator's error may wrap one that seems to come from the store
	})
}

// requestTimeout returns the timeout of one request for a lease with this TTL. It is NodeTimeout if
// that is set, and otherwise a quarter of the TTL, within 1 to 5 s. From a TTL of 2 s on, that leaves
// time for a second renewal, which may reach another member of the cluster. Less than a second would
// give up on a store that only waits for its disk.
func (c *Config) requestTimeout(ttl time.Duration) time.Duration {
	return cmp.Or(c.common.NodeTimeout, min(max(ttl/4, time.Second), 5*time.Second))
}
