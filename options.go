package redlock

import (
	"cmp"
	"crypto/tls"
	"log/slog"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/option"
)

// Options configures a Locker. The zero value, or nil, means every default. Cluster, PlainKeys,
// Quorum, CounterOnly and BestEffort are for Redis, and ErrUnsupported on other stores.
type Options struct {
	// Namespace is the prefix of all keys. Default "redlock". On Redis it has up to 64 printable
	// bytes without spaces and braces. Elsewhere it has up to 40 letters, digits, dots, dashes and underscores.
	Namespace string
	// Cluster names the set of nodes. By default the name is made from their addresses, so
	// that clients with different lists are refused. Set it where clients reach the same
	// nodes under different addresses.
	Cluster string
	// PlainKeys uses the lock's name itself as the key, as Redlock clients in other
	// languages do.
	PlainKeys bool
	// TTL is how long a lease outlives a holder that died, unless AcquireOptions says
	// otherwise. Default 10 s.
	TTL time.Duration
	// Owner labels leases for people, unless AcquireOptions says otherwise. Default user@host:pid.
	Owner string
	// MaxTTL is the longest TTL that any client of these nodes may use: 2 s to 24 h, and the
	// same for all clients. Default 30 s. On PostgreSQL, etcd and ZooKeeper it bounds only this
	// client, and the default is 24 h.
	MaxTTL time.Duration
	// Quorum is how many nodes must agree. The default, and the least, is the majority. With a
	// quorum of q, 2q - N - 1 nodes may forget leases unnoticed.
	Quorum int
	// NodeTimeout is how long to wait for one node's answer, at most TTL/4. The default is
	// TTL/200, but 20 ms at least. It grows if the nodes need longer. On PostgreSQL, etcd and
	// ZooKeeper it bounds one request, and the default is TTL/4, but 1 s to 5 s.
	NodeTimeout time.Duration
	// ConnectWait is how long Acquire and Resume try while no quorum answers. Default 10 s.
	ConnectWait time.Duration
	// DriftRate is how much faster a node's clock may run than this machine's, as a fraction.
	// It shortens the validity of every lease. Default 0.01.
	DriftRate float64
	// DriftFloor shortens the validity, too. Default 2 ms, which the Redis documentation
	// takes for the granularity of expiry.
	DriftFloor time.Duration
	// CounterOnly never lets the order of tokens depend on a node's clock. If a node has lost
	// its token counters, and too few others can tell it where to go on, it stays out for
	// good. Otherwise it goes on from its clock, and Lease.TokenByClock says so. Set it for
	// all clients of the nodes: one without it lets the node in.
	CounterOnly bool
	// BestEffort is the plain algorithm of the Redis documentation, for locks that only save work,
	// for caches, and for tests. It needs no Init and sends no INFO. A server that is new, restarted,
	// flushed, promoted or evicting votes at once, so two may hold a lock for up to a TTL after it
	// has lost keys. Lease.TokenByClock is always true. Any TTL up to a day will do, unless MaxTTL
	// is set or the nodes were declared with one. It excludes CounterOnly.
	BestEffort bool
	// TLS applies to all nodes, whose URLs must be rediss:// then: any other is an
	// ErrBadOption. If ServerName is set, every node's certificate is checked for that name
	// instead of the URL's host. GetClientCertificate is called for each new connection, and
	// so is VerifyConnection, with the name that is checked for. By default the system's
	// roots count, and no client certificate is sent.
	TLS *tls.Config
	// Logger gets what an operator should know: also, once for each name, what a call waits for
	// that has waited for five seconds and has no OnWait. Default slog.Default().
	Logger *slog.Logger
	// Observer is told every event. Default none.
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
const NoWait time.Duration = -1

// AcquireOptions says how one lease is taken. The zero value, or nil, means
// every default.
type AcquireOptions struct {
	// TTL of this lease. Whole milliseconds, 20 ms to Options.MaxTTL. Default
	// Options.TTL.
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
	// MaxAttempts bounds the tries. 0 for no bound.
	MaxAttempts int
	// MaxHold bounds the whole life of the lease. When it is over, the lease's context
	// ends with ErrMaxHold, and renewal stops. Nothing is released while a body of Do still
	// runs. Default 24 h: a leader that is to stay for longer needs a larger bound, or a
	// negative one, which is none.
	MaxHold time.Duration
	// MinHold has the store keep the name for so long from the acquisition on, up to a week,
	// even if the lease is released or lost, or the process dies. Until then every caller is
	// refused, in this process too, with a KeptError once the lease has ended. Locker.Break and
	// Lease.EndMinHold free the name earlier. If Acquire fails, and MayBeHeld is true, the name
	// may be kept all the same.
	//
	// It is ErrUnsupported for a shared lease, for Resume, and where Limits.MaxKeep is 0, as
	// with PlainKeys.
	MinHold time.Duration
	// NoRenew leaves the lease to end after its TTL unless Extend is called.
	NoRenew bool
	// MinValidity is how much of the TTL must be left when Acquire returns. Default TTL/2.
	MinValidity time.Duration
	// OnWait is called while Acquire waits: before each pause, and in line about once a second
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
