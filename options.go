package redlock

import (
	"cmp"
	"crypto/tls"
	"log/slog"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/option"
)

// Options configures a Locker on any store. The zero value, or nil, means every default.
// A field that is marked "Redis only" is ErrUnsupported on PostgreSQL, etcd and ZooKeeper.
type Options struct {
	// Namespace separates one set of locks from others in the same store. Default "redlock".
	// On Redis it is the prefix of the keys: up to 64 printable bytes without spaces and braces.
	// On the other stores it has up to 40 letters, digits, dots, dashes and underscores, and no
	// dot in front.
	Namespace string
	// Cluster (Redis only) names the set of nodes. It has nothing to do with Redis Cluster. By
	// default the name is made from the addresses, so that clients with different lists are
	// refused. Set it where clients reach the same nodes under different addresses.
	Cluster string
	// PlainKeys (Redis only) uses the lock's name itself as the key, as other Redlock clients do.
	// This library and those clients then exclude each other. It does not work on a Redis Cluster.
	PlainKeys bool
	// TTL is how long a lease outlives a holder that died, unless AcquireOptions says
	// otherwise. Default 10 s, or MaxTTL if that is less. On ZooKeeper a dead holder blocks the
	// name for 1.5 times as long.
	TTL time.Duration
	// Owner labels leases for people, unless AcquireOptions says otherwise. Default user@host:pid.
	Owner string
	// MaxTTL is the longest TTL that may be asked for, 24 h at most.
	//
	// On Redis all clients of the nodes must have the same, because it sets the length of a
	// quarantine. It is 2 s at least, and 30 s by default (but see BestEffort).
	//
	// On the other stores it bounds only this client, and the default is 24 h. ZooKeeper's
	// servers also have a bound of their own.
	MaxTTL time.Duration
	// Quorum (Redis only) is how many nodes must agree. The default, and the least, is the
	// majority. With a quorum of q out of N, 2q - N - 1 nodes may forget leases unnoticed.
	Quorum int
	// NodeTimeout is how long to wait for the answer to one request.
	//
	// On Redis the default is TTL/200, within 20 ms to 250 ms, and grows up to 2 s if the nodes
	// need longer. The wait is never longer than TTL/4, and a value above MaxTTL/4 is ErrBadOption.
	//
	// On the other stores the default is TTL/4, within 1 s to 5 s.
	NodeTimeout time.Duration
	// ConnectWait is how long Acquire and Resume keep trying while too few nodes answer, or the
	// store is unavailable. Default 10 s.
	ConnectWait time.Duration
	// FailFast makes calls that acquire or resume a lease return ErrNoQuorum or ErrQuarantined as
	// soon as it is known that too few servers can vote, instead of waiting for the end of the outage
	// or the quarantine. Acquire still waits for a holder, and leases are renewed and released as usual.
	//
	// A silent server cannot be told from a slow one, so the first calls that meet it still wait: for
	// about 2 s on Redis, and for twice the NodeTimeout on the other stores. See docs/errors.md.
	FailFast bool
	// DriftRate is how much faster a server's clock may run than this machine's, as a fraction
	// below 0.5. It shortens the validity of every lease. Default 0.01.
	DriftRate float64
	// DriftFloor shortens the validity by a fixed time, for the granularity with which a server
	// expires leases. Default 2 ms.
	DriftFloor time.Duration
	// CounterOnly (Redis only) never lets the order of tokens depend on a node's clock. It
	// matters when a node has lost its token counters, and too few others can restore them. With
	// CounterOnly that node stays out until an operator forces it in. Without it the node goes on
	// from its clock, and Lease.TokenByClock reports that. Set it for all clients of the nodes:
	// a client without it lets the node in.
	CounterOnly bool
	// BestEffort (Redis only) does without the quarantine. It suits locks that only save work,
	// caches, and tests. It needs no Init and sends no INFO.
	//
	// After a restart or a failover, holders reclaim their locks while running clients pause for a
	// second (two behind Sentinel). Two may still hold a lock for up to a TTL, for example after a flush
	// or an eviction: docs/redis.md lists the cases. Lease.TokenByClock is always true.
	//
	// Any TTL up to a day is allowed, unless MaxTTL is set or the nodes were declared with one.
	// BestEffort together with CounterOnly is ErrBadOption.
	BestEffort bool
	// TLS configures the connections to all servers. By default the system's roots are trusted,
	// and no client certificate is sent. On PostgreSQL the default is the URL's sslmode instead.
	// Without one, pgx checks no certificate and may use plain text.
	//
	// On Redis, etcd and ZooKeeper the URLs must ask for TLS (rediss://, etcds://, zks://), or
	// the field is ErrBadOption. On PostgreSQL it replaces the URL's TLS settings, and rules out
	// plain text. It is ErrBadOption with sslmode=disable, and with nodes, a pool or a client that
	// the caller has opened.
	//
	// If ServerName is set, every certificate is checked for that name instead of the URL's host.
	// GetClientCertificate is called for each new connection. So is VerifyConnection, with the
	// name that is checked.
	TLS *tls.Config
	// Logger gets the messages for operators. A call without OnWait that has waited for five
	// seconds also logs why, once for each name. TryAcquire does so as soon as it waits for the
	// servers. Default slog.Default().
	Logger *slog.Logger
	// Observer is called for every event. Default none.
	Observer Observer
}

// Mode says whether a lease excludes all others, or is shared.
type Mode = backend.Mode

// The modes.
const (
	Exclusive = backend.Exclusive
	Shared    = backend.Shared
)

// NoWait, as AcquireOptions.Wait, means to fail with ErrHeld instead of waiting for a holder.
// The call may still wait for the servers, as Locker.TryAcquire does.
const NoWait time.Duration = -1

// AcquireOptions says how one lease is taken. The zero value, or nil, means
// every default.
type AcquireOptions struct {
	// TTL is that of this lease, in whole milliseconds up to Options.MaxTTL. The least is 20 ms on
	// Redis and PostgreSQL, 2 s on etcd, and 1 s on ZooKeeper. Default Options.TTL.
	TTL time.Duration
	// Mode is Exclusive or Shared.
	Mode Mode
	// Owner labels the lease for people: at most 128 bytes of printable UTF-8. The default is
	// Options.Owner, and for Resume the owner that the lease had.
	Owner string
	// Wait bounds the wait for other holders, and for nodes that do not vote yet. It is a
	// duration or NoWait. With 0 Acquire waits until ctx ends, and TryAcquire does not wait
	// for holders. On Redis a short wait lasts until the nodes have answered or timed out, and up
	// to a second while rivals compete for a free name. Only ctx ends a call at once.
	Wait time.Duration
	// MaxAttempts bounds the number of tries. The default, 0, is no bound.
	MaxAttempts int
	// MaxHold bounds the whole life of the lease. When it is over, the lease's context
	// ends with ErrMaxHold, and renewal stops. Nothing is released while a body of Do still
	// runs. Default 24 h: a leader that is to stay for longer needs a larger bound, or a
	// negative one, which is none.
	MaxHold time.Duration
	// MinHold makes the store keep the name for so long after the acquisition, up to a week,
	// even if the lease is released or lost, or the process dies. Until then every caller is
	// refused, in this process too, with a KeptError once the lease has ended. Locker.Break and
	// Lease.EndMinHold free the name earlier. If Acquire fails, and MayBeHeld is true, the name
	// may be kept all the same.
	//
	// It is ErrUnsupported for a shared lease, for Resume, and where Limits.MaxKeep is 0:
	// with PlainKeys, and on ZooKeeper.
	MinHold time.Duration
	// NoRenew lets the lease expire after its TTL unless Extend is called.
	NoRenew bool
	// MinValidity is how much of the TTL must be left when Acquire returns. Default TTL/2.
	MinValidity time.Duration
	// OnWait is called while Acquire waits: before each pause, and in the queue about once a second
	// and when the position changes. It must not block.
	OnWait func(Wait)
}

// Wait says what a waiting Acquire waits for.
type Wait = backend.Wait

const defaultMaxHold = 24 * time.Hour

// request checks o and turns it into what a backend is asked. try is what the
// call means by a Wait of zero.
func (lk *Locker) request(name string, o *AcquireOptions, try bool) (backend.Request, time.Duration, error) {
	if o == nil {
		o = &AcquireOptions{}
	}
	r := backend.Request{
		Name: name, Mode: o.Mode, TTL: o.TTL, MinValidity: o.MinValidity, Owner: cmp.Or(o.Owner, lk.owner),
		MaxAttempts: o.MaxAttempts, NoRenew: o.NoRenew, OnWait: o.OnWait,
		NoWait: o.Wait == NoWait || (o.Wait == 0 && try), Wait: max(o.Wait, 0),
	}
	if r.TTL == 0 {
		r.TTL = lk.ttl
	}
	maxHold := o.MaxHold
	if maxHold == 0 {
		maxHold = defaultMaxHold
	}
	return r, maxHold, lk.checkRequest(r, o)
}

func (lk *Locker) checkRequest(r backend.Request, o *AcquireOptions) error {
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
		return backend.BadOption("mode %d", r.Mode)
	case o.Wait < 0 && o.Wait != NoWait:
		return backend.BadOption("wait %v is negative", o.Wait)
	case o.MaxAttempts < 0:
		return backend.BadOption("%d attempts", o.MaxAttempts)
	case r.MinValidity < 0 || r.MinValidity >= r.TTL:
		return backend.BadOption("min validity %v is not between 0 and the TTL of %v", r.MinValidity, r.TTL)
	}
	return checkMinHold(o, lk.Limits())
}
