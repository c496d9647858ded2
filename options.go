package redlock

import (
	"cmp"
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/option"
)

// Options configures a [Locker] on any store. A nil pointer or the zero value selects all defaults.
// Setting a field marked "Redis only" causes [ErrUnsupported] on PostgreSQL, etcd and ZooKeeper.
type Options struct {
	// Namespace separates a set of locks from other sets in the same store. The default is
	// "redlock".
	//
	// On Redis it is the key prefix, and may have up to 64 printable bytes, excluding spaces and
	// braces. On other stores it may have up to 40 letters, digits, dots, dashes and underscores,
	// and must not start with a dot.
	Namespace string
	// Cluster (Redis only) is a name for the set of nodes, and is unrelated to Redis Cluster. By
	// default the name is derived from the addresses, so that a client with a different list is
	// refused. Set it if your clients reach the same nodes at different addresses.
	Cluster string
	// PlainKeys (Redis only) uses the lock's name as the key, as other Redlock libraries do, so
	// that their clients and this Locker exclude each other. It is not supported on a Redis
	// Cluster. Behind a proxy such as twemproxy, the Locker checks that all keys go to one server by
	// writing keys named NAMESPACE:nothing-*, which expire after 10 s.
	PlainKeys bool
	// TTL is how long a lease lasts without renewal, and therefore how long a crashed holder blocks
	// the lock (1.5 times as long on ZooKeeper). AcquireOptions.TTL overrides it. The default is
	// 10 s, or MaxTTL if that is shorter.
	TTL time.Duration
	// Owner is a human-readable label that shows who holds a lock. AcquireOptions.Owner overrides
	// it. The default is user@host:pid.
	Owner string
	// MaxTTL is the longest TTL that a lease may have. It cannot exceed 24 h.
	//
	// On Redis, all clients of the nodes must use the same value, because it determines the length
	// of a quarantine. The minimum is 2 s and the default is 30 s (but see BestEffort).
	//
	// On other stores it limits only this client, and the default is 24 h. ZooKeeper servers also
	// enforce their own limit.
	MaxTTL time.Duration
	// Quorum (Redis only) is the number of nodes that must agree. A majority is both the default
	// and the minimum. A quorum of q out of N nodes stays safe if up to 2q - N - 1 nodes lose
	// leases undetected.
	Quorum int
	// NodeTimeout is how long to wait for the answer to one request.
	//
	// On Redis the default is TTL/200, limited to between 20 ms and 250 ms, and it grows to as much
	// as 2 s if the nodes are slow. The wait never exceeds TTL/4, and a value above MaxTTL/4 causes
	// ErrBadOption.
	//
	// On other stores the default is TTL/4, limited to between 1 s and 5 s.
	NodeTimeout time.Duration
	// ConnectWait is how long Acquire and Resume keep trying while too few nodes answer or the
	// store is unavailable, and how long Init and Reconfigure wait for every node. The default is 10 s.
	// The last try may end a few seconds later.
	ConnectWait time.Duration
	// FailFast stops Init, and calls that acquire or resume a lease, from waiting for an outage or
	// a quarantine to end. They return ErrNoQuorum or ErrQuarantined as soon as it is known that no
	// lock can be granted. Acquire still waits for a holder, and leases are renewed and released
	// as usual.
	//
	// Because an unresponsive server looks like a slow server at first, the first calls still wait
	// for about 2 s on Redis, and for twice the NodeTimeout on other stores. See
	// docs/errors.md#failing-fast.
	FailFast bool
	// DriftRate is how much faster a server's clock may run than this machine's clock, as a
	// fraction below 0.5. Every lease's validity is shortened to allow for it. The default is 0.01.
	DriftRate float64
	// DriftFloor is a fixed time that is subtracted from every lease's validity, because servers
	// expire leases with limited precision. The default is 2 ms.
	DriftFloor time.Duration
	// CounterOnly (Redis only) ensures that the order of fencing tokens never depends on a node's
	// clock. It matters when a node has lost its token counters and too few other nodes can restore
	// them. By default the node continues counting from its clock, which Lease.TokenByClock
	// reports. With CounterOnly, the node does not vote until an operator forces it to (see
	// InitOptions).
	//
	// Set it on all clients of the nodes, because any client without it lets the node vote again.
	CounterOnly bool
	// BestEffort (Redis only) turns off the quarantine, which gives up some safety for
	// availability. It suits work that a second holder only wastes, such as filling a cache, and
	// data that is reached only through a gate (docs/redis.md#choosing-a-mode). The Locker needs no
	// Init. It also works on a server that refuses INFO, but is then less safe after a failover,
	// because it uses INFO to tell a new server from a reconnect.
	//
	// After a restart or a failover, running clients pause for a second (two behind Sentinel) so
	// that holders can reclaim their locks. Two clients may still hold the same lock: for up to a
	// TTL after a flush or an eviction, and for the whole of a partition that cuts a holder off
	// together with an old master. The cases are listed in
	// docs/redis.md#when-best-effort-allows-two-holders. Lease.TokenByClock is always true.
	//
	// Any TTL up to 24 h is allowed, unless MaxTTL is set or the nodes were initialised with a
	// MaxTTL. On uninitialised nodes, the Locker stores a note of its settings and of the longest TTL
	// that it uses. A later Init reads the note, and refuses a configuration under which this Locker
	// could no longer lock. Combining BestEffort with CounterOnly causes ErrBadOption.
	BestEffort bool
	// TLS configures the connections to all servers. By default the system's root certificates are
	// trusted, and no client certificate is sent.
	//
	// On Redis, etcd and ZooKeeper, the URLs must ask for TLS (rediss://, etcds://, zks://), or
	// setting this field causes ErrBadOption. Setting it for a pool or a client that you
	// opened yourself causes the same error.
	//
	// On PostgreSQL, the URL's sslmode applies by default. Without an sslmode, pgx verifies no
	// certificate and may use plain text. This field replaces the URL's TLS settings and rules out
	// plain text. Combining it with sslmode=disable causes ErrBadOption.
	//
	// If ServerName is set, every certificate is verified against that name instead of the URL's
	// host. GetClientCertificate and VerifyConnection are called for each new connection, and
	// VerifyConnection receives the name being verified.
	TLS *tls.Config
	// Dial (Redis only), if not nil, opens each connection to a server or sentinel, for example through
	// a tunnel. It is called from any goroutine, and must return when ctx is done. The connection must
	// support deadlines, and for a rediss:// URL the Locker runs TLS over it.
	//
	// The default dialer skips unresponsive addresses, and reuses the last addresses while DNS is down.
	// With Dial, resolving host names is up to you.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Authenticator, if not nil, supplies the credentials for each login, in place of those in the
	// URLs, which may then name a user without a password. [NewAuthenticator] makes one from a
	// function. Setting it for a pool or a client that you opened yourself causes ErrBadOption.
	Authenticator Authenticator
	// Logger receives messages for operators. The default is slog.Default().
	//
	// A call without OnWait that has waited for five seconds also logs the reason, once for each
	// lock. TryAcquire logs the reason as soon as it waits for the servers.
	//
	// A message that keeps recurring, as in an outage, is logged once, and then after a minute and at
	// growing intervals, with the attribute "repeats". Any remaining repeats are summarised later in one line,
	// whose "at" is the time of the last repeat. That line begins with "earlier:", unless it gives a node's state.
	Logger *slog.Logger
	// Observer, if not nil, is called for every event.
	Observer Observer
}

// Mode selects whether a lease is [Exclusive] or [Shared]. It is an alias of [backend.Mode].
type Mode = backend.Mode

// An Exclusive lease, the default, excludes all other leases on the lock. Shared leases can be held
// together, and exclude only exclusive leases.
const (
	Exclusive = backend.Exclusive
	Shared    = backend.Shared
)

// NoWait is a value for [AcquireOptions.Wait] that makes the call return [ErrHeld] instead of
// waiting for a holder. Like [Locker.TryAcquire], the call may still wait for the servers.
const NoWait time.Duration = -1

// AcquireOptions configures one acquisition. A nil pointer or the zero value selects all defaults.
type AcquireOptions struct {
	// TTL is how long this lease lasts without renewal. It is rounded up to whole milliseconds, and
	// cannot exceed Options.MaxTTL. The minimum is 20 ms on Redis and PostgreSQL, 2 s on etcd, and
	// 1 s on ZooKeeper. The default is Options.TTL.
	TTL time.Duration
	// Mode is Exclusive (the default) or Shared.
	Mode Mode
	// Owner is a human-readable label for the holder, with at most 128 bytes of printable UTF-8.
	// The default is Options.Owner, except that Resume keeps the lease's previous label.
	Owner string
	// Wait limits how long the call waits for other holders and for nodes that cannot vote yet. It
	// is a duration or NoWait. If it is 0, Acquire waits until ctx is done, and TryAcquire does not
	// wait for holders.
	//
	// On Redis, even a very short wait lasts until the nodes have answered or timed out, and for up
	// to a second while clients compete for a free lock. Only ctx ends a call immediately.
	Wait time.Duration
	// MaxAttempts limits the number of attempts. The default, 0, means no limit.
	MaxAttempts int
	// MaxHold limits how long the lease lasts in total, including renewals. At the limit, renewal
	// stops and the lease's context is cancelled with ErrMaxHold. The lease is not released while a
	// function passed to Do is still running.
	//
	// Zero, the default, or a negative value means no limit.
	MaxHold time.Duration
	// MinHold sets a minimum hold of up to a week. The store keeps the lock for this long after the
	// acquisition, even if the lease is released or lost, or the process crashes. During that time
	// all callers are refused, including callers in this process. Once the lease has ended, their
	// error is a KeptError.
	//
	// Locker.Break and Lease.EndMinHold end the hold early. If Acquire fails and MayBeHeld is true,
	// the hold may still have taken effect.
	//
	// MinHold causes ErrUnsupported for a shared lease, for Resume, and where Limits.MaxKeep is 0,
	// which is the case with PlainKeys and on ZooKeeper.
	MinHold time.Duration
	// NoRenew turns off automatic renewal, so that the lease expires after its TTL unless Extend is
	// called.
	NoRenew bool
	// MinValidity is how much of the TTL must be left when Acquire returns. The default is TTL/2.
	MinValidity time.Duration
	// OnWait reports progress while Acquire waits, and must not block. It is called before each
	// back-off between attempts. In the queue, it is called about once a second and when the
	// position changes.
	OnWait func(Wait)
}

// Wait tells [AcquireOptions.OnWait] why a call is waiting.
//
// It is an alias of [backend.Wait], which has these fields:
//
//	Attempts    int           // the number of attempts so far
//	Position    int           // the number of waiters ahead, or -1 if not in the queue
//	Owner       string        // the holder's owner label, if known
//	Readers     int           // the number of shared holders
//	Kept        bool          // only a minimum hold remains
//	Disputed    bool          // it is expired or deleted on the server, but a client's clock shows time left
//	Remaining   time.Duration // the rest of the holder's lease or minimum hold; 0 if unknown
//	Quarantined []string      // the nodes that are in quarantine
//	Err         error         // the error of the last attempt
type Wait = backend.Wait

// request validates o, and returns the request for the backend and the effective MaxHold. If try is set, a
// Wait of zero means NoWait.
func (lk *Locker) request(name string, o *AcquireOptions, try bool) (contract.Request, time.Duration, error) {
	if o == nil {
		o = &AcquireOptions{}
	}
	r := contract.Request{
		Name: name, Mode: o.Mode, Owner: cmp.Or(o.Owner, lk.owner),
		TTL: option.RoundTTL(cmp.Or(o.TTL, lk.ttl)), MinValidity: o.MinValidity,
		MaxAttempts: o.MaxAttempts, NoRenew: o.NoRenew, OnWait: o.OnWait,
		NoWait: o.Wait == NoWait || (o.Wait == 0 && try), Wait: max(o.Wait, 0),
	}
	return r, o.MaxHold, lk.checkRequest(r, o)
}

func (lk *Locker) checkRequest(r contract.Request, o *AcquireOptions) error {
	if err := lk.backend.CheckName(r.Name); err != nil {
		return err
	}
	if err := option.CheckTTL(r.TTL, lk.backend.Limits()); err != nil {
		return err
	}
	if err := checkOwner(r.Owner); err != nil {
		return err
	}
	switch {
	case r.Mode != Exclusive && r.Mode != Shared:
		return lockerr.BadOption("mode %d", r.Mode)
	case o.Wait < 0 && o.Wait != NoWait:
		return lockerr.BadOption("wait %v is negative", o.Wait)
	case o.MaxAttempts < 0:
		return lockerr.BadOption("%d attempts", o.MaxAttempts)
	case r.MinValidity < 0 || r.MinValidity >= r.TTL:
		return lockerr.BadOption("min validity %v is not between 0 and the TTL of %v", r.MinValidity, r.TTL)
	}
	return checkMinHold(o, lk.Limits())
}
