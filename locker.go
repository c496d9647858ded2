package redlock

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/option"
	"example.com/redlock/internal/shared/overload"
	"example.com/redlock/internal/shared/report"
)

// Locker acquires locks in one store and renews their leases. It is safe for concurrent use, so a
// process needs only one Locker for each store. Call [Locker.Close] when you no longer need it.
type Locker struct {
	backend  backend.Backend
	ttl      time.Duration
	owner    string
	logger   *slog.Logger
	overload *overload.Rule

	mu      sync.Mutex                         // guards the maps; leases and waits are nil once Close has begun
	leases  map[*Lease]bool                    // those that Close has to end
	waits   map[*Lease]context.CancelCauseFunc // end the calls that are acquiring these leases
	running map[*Lease]*holding                // a body of Do runs under each, and has this in its context
	bodies  sync.WaitGroup                     // of Do, with their releases
	calls   sync.WaitGroup                     // that may yield a lease
}

// New returns a Locker that uses b and takes ownership of it. Most programs call [Open] instead.
// Only TTL and Owner may be set in o. Any other field causes [ErrBadOption], because it belongs in
// the backend's own configuration.
func New(b backend.Backend, o *Options) (*Locker, error) {
	if o == nil {
		o = &Options{}
	}
	if o.Logger != nil || o.Observer != nil || o.hasBackendField() {
		return nil, backend.BadOption("New takes only TTL and Owner: the other options belong to the backend")
	}
	return newLocker(b, o)
}

// hasBackendField reports whether a field that configures a quorum is set.
func (o Options) hasBackendField() bool {
	return o.Namespace != "" || o.Cluster != "" || o.PlainKeys || o.MaxTTL != 0 || o.Quorum != 0 || o.FailFast ||
		o.NodeTimeout != 0 || o.ConnectWait != 0 || o.DriftRate != 0 || o.DriftFloor != 0 || o.CounterOnly || o.BestEffort || o.TLS != nil
}

func newLocker(b backend.Backend, o *Options) (*Locker, error) {
	ttl := option.RoundTTL(cmp.Or(o.TTL, option.DefaultTTL(b.Limits())))
	if err := option.CheckTTL(ttl, b.Limits()); err != nil {
		return nil, err
	}
	if err := checkOwner(o.Owner); err != nil {
		return nil, err
	}
	reporter := reporterOf(b)
	lk := &Locker{
		backend: b, ttl: ttl, owner: o.Owner, logger: reporter.Logger, overload: overload.New(reporter, outageCheckOf(b)),
		leases: make(map[*Lease]bool), waits: make(map[*Lease]context.CancelCauseFunc), running: make(map[*Lease]*holding),
	}
	if lk.owner == "" { // the look-up of the user may ask a server
		lk.owner = defaultOwner()
	}
	return lk, nil
}

// reporterOf returns the Reporter of b. A backend of the user's own gets one with the default Logger.
func reporterOf(b backend.Backend) *report.Reporter {
	if b, ok := b.(reporting); ok {
		reporter, _ := b.Reporter()
		return reporter
	}
	return report.New(nil, nil)
}

// TTL returns the default TTL, which applies when [AcquireOptions.TTL] is not set.
func (lk *Locker) TTL() time.Duration { return lk.ttl }

// Acquire acquires the named lock, and waits while other clients hold it. ctx limits only the wait,
// so cancelling ctx later does not end the lease. A nil o selects the default options. Acquire
// returns within 50 ms of the deadline of ctx, and finishes any clean-up in the background.
//
// If too few nodes answer, Acquire returns [ErrNoQuorum] after [Options.ConnectWait], or
// immediately with [Options.FailFast]. If ctx ends first, the error matches ErrNoQuorum as well as
// the context's error, provided that the outage is known by then. After a failure, a key may briefly
// remain in the store while the attempt is undone (see [MayBeHeld]). On PostgreSQL, etcd and
// ZooKeeper, Acquire returns [ErrLost] if the store has dropped the caller's place in the queue, and
// you can then call it again.
//
// Waiters are served in order of arrival. The exception is an overloaded lock, on which callers keep
// reaching the deadlines of their contexts: among callers with a deadline, the one with the most
// time left then goes first (see docs/promises.md#overloaded-locks).
//
// Locks are not reentrant, and a shared lease cannot be upgraded to an exclusive lease. If ctx
// belongs to a lease on the same lock, Acquire immediately returns [ErrNested]. With an unrelated
// context, it blocks until the first lease ends.
func (lk *Locker) Acquire(ctx context.Context, name string, o *AcquireOptions) (*Lease, error) {
	return lk.acquire(ctx, name, o, false, nil)
}

// TryAcquire is like [Locker.Acquire], but does not wait for the lock to be released. It returns
// [ErrHeld] if a quorum reports that another client holds the lock, or if other clients keep some
// of the votes over several attempts. When several clients try for a free lock at the same moment,
// one of them succeeds.
//
// TryAcquire may still wait for the servers. It waits for up to [Options.ConnectWait] during an
// outage, and for the whole quarantine (45 s by default) of a Redis server that is new or has
// restarted. As soon as it starts to wait, it logs the reason or passes it to o.OnWait. Set
// [Options.FailFast] to get an error immediately, or limit the wait with ctx.
func (lk *Locker) TryAcquire(ctx context.Context, name string, o *AcquireOptions) (*Lease, error) {
	return lk.acquire(ctx, name, o, true, nil)
}

// acquire is Acquire or TryAcquire. part is nil except within Compose.
func (lk *Locker) acquire(ctx context.Context, name string, o *AcquireOptions, try bool, part *part) (*Lease, error) {
	r, maxHold, err := lk.request(name, o, try)
	if err == nil {
		err = lk.checkNested(ctx, r)
	}
	if err != nil {
		return nil, err
	}
	l := newLease(ctx, lk, name)
	if part != nil {
		l.part = part
		ctx = part.Context(ctx)
	}
	l, err = lk.acquireNew(ctx, l, r, maxHold, l.followOverloadRule(ctx, r))
	if err != nil || o.minHold() == 0 {
		return l, err
	}
	return lk.keepOne(ctx, l, r, o.MinHold)
}

// Resume takes over a lease that [Lease.Handle] detached from this or another process. The lease
// gets a new fencing token, and keeps its owner label unless o.Owner is set. While too few nodes
// answer, Resume retries for up to [Options.ConnectWait], unless [Options.FailFast] is set. It
// ignores o.Wait and o.MaxAttempts.
//
// A handle works only once, so Resume returns [ErrLost] if the handle was already used or the lease
// has ended. If Resume fails because too few nodes answered or ctx was done, the handle may be used
// up, and the lock stays held for up to one TTL (see [MayBeHeld]).
func (lk *Locker) Resume(ctx context.Context, handle string, o *AcquireOptions) (*Lease, error) {
	h, err := backend.DecodeHandle(handle)
	if err != nil {
		return nil, err
	}
	if o.minHold() != 0 {
		return nil, fmt.Errorf("redlock: %w: min hold for Resume: the minimum hold of the first acquisition still applies", ErrUnsupported)
	}
	resumed := *cmp.Or(o, &AcquireOptions{})
	resumed.Owner = cmp.Or(resumed.Owner, h.Owner)
	r, maxHold, err := lk.request(h.Name, &resumed, true)
	if err != nil {
		return nil, err
	}
	l := newLease(ctx, lk, h.Name)
	l.shared = h.Shared
	l.owner = r.Owner
	r.Lost = l.lost
	return lk.acquireWith(ctx, l, maxHold, func(ctx context.Context) (backend.Lease, error) {
		return lk.backend.Resume(ctx, withOwner(handle, ""), r)
	})
}

// ReleaseHandle releases a lease that [Lease.Handle] detached from this or another process, even if
// the lease has since been broken with [Locker.Break]. The handle cannot be used again.
//
// If the lease had already ended, ReleaseHandle returns [ErrLost]. If too few nodes confirmed, it
// returns [ErrNoQuorum], for which [MayBeHeld] is true.
func (lk *Locker) ReleaseHandle(ctx context.Context, handle string) error {
	if lk.isClosed() {
		return ErrClosed
	}
	return lk.backend.ReleaseHandle(ctx, withOwner(handle, ""))
}

// acquireNew acquires a new lease for r from the backend, and makes l hold it. It tells caller, which may
// be nil, how the wait ended.
func (lk *Locker) acquireNew(ctx context.Context, l *Lease, r backend.Request, maxHold time.Duration,
	caller *overload.Caller) (*Lease, error) {
	l.owner = r.Owner
	l.shared = r.Mode == Shared
	r.Lost = l.lost
	return lk.acquireWith(ctx, l, maxHold, func(ctx context.Context) (backend.Lease, error) {
		held, err := lk.acquireInTurn(ctx, l, r)
		caller.WaitEnded(err)
		return held, err
	})
}

// acquireWith runs call, which is an Acquire or a Resume of the backend. It makes l hold the result, and registers l
// for Close.
func (lk *Locker) acquireWith(ctx context.Context, l *Lease, maxHold time.Duration,
	call func(context.Context) (backend.Lease, error)) (*Lease, error) {
	waitCtx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	if lk.trackCall() {
		defer lk.calls.Done()
	}
	lk.cancelAtClose(l, cancel)
	defer lk.forgetWait(l)

	held, err := call(waitCtx)
	if err != nil {
		l.cancel(err)
		return nil, err
	}
	l.hold(held, maxHold)
	if !lk.remember(l) {
		err := l.Release(ctx)
		return nil, &QuorumError{Op: "acquire", Name: l.name, Reasons: []error{ErrClosed}, MayRemain: MayBeHeld(err)}
	}
	return l, nil
}

// isClosed reports whether Close has started.
func (lk *Locker) isClosed() bool {
	lk.mu.Lock()
	defer lk.mu.Unlock()
	return lk.leases == nil
}

// trackCall registers a call that Close must wait for. It returns false once Close has started.
func (lk *Locker) trackCall() bool {
	lk.mu.Lock()
	defer lk.mu.Unlock()
	if lk.leases != nil {
		lk.calls.Add(1)
	}
	return lk.leases != nil
}

// cancelAtClose makes Close cancel the wait for l, until forgetWait. If Close has started, it cancels
// at once: Close would not wait for a lease that the call wins.
func (lk *Locker) cancelAtClose(l *Lease, cancel context.CancelCauseFunc) {
	lk.mu.Lock()
	defer lk.mu.Unlock()
	if lk.waits == nil {
		cancel(ErrClosed)
		return
	}
	lk.waits[l] = cancel
}

func (lk *Locker) forgetWait(l *Lease) {
	lk.mu.Lock()
	defer lk.mu.Unlock()
	delete(lk.waits, l)
}

// remember keeps l for Close, unless the Locker is closed.
func (lk *Locker) remember(l *Lease) bool {
	lk.mu.Lock()
	defer lk.mu.Unlock()
	if lk.leases == nil {
		return false
	}
	if l.ctx.Err() == nil {
		lk.leases[l] = true
	}
	return true
}

// forget is called once l is no longer held in the store, as far as this process is concerned.
func (lk *Locker) forget(l *Lease) {
	l.turn.Leave()
	lk.mu.Lock()
	defer lk.mu.Unlock()
	delete(lk.leases, l)
}

// Status describes a lock's holder and its queue, as returned by [Locker.Inspect] and
// [Locker.List].
//
// It is an alias of [backend.Status], which has these fields:
//
//	Name      string        // the name of the lock
//	Held      bool          // one holder has a quorum
//	Partial   bool          // some nodes have the lock, but no holder has a quorum
//	Foreign   bool          // the holder does not use this library
//	Broken    bool          // the lease can no longer be renewed
//	Kept      bool          // only a minimum hold remains
//	Owner     string        // the holder's owner label
//	Readers   int           // the number of shared holders
//	Token     fence.Token   // the holder's fencing token, or 0 if unknown
//	Since     time.Time     // roughly when the lock was acquired, if known
//	Remaining time.Duration // the time until the lock is free unless renewed; -1 for never
//	NoTTL     bool          // the key never expires on some node
//	Line      []Waiter      // the first waiters in the queue (Inspect only)
//	Waiting   int           // the length of the queue (Inspect only)
//	Votes     []Vote        // each node's answer
type Status = backend.Status

// Waiter describes a client in a lock's queue.
//
// It is an alias of [backend.Waiter], which has these fields:
//
//	Owner string    // the client's owner label
//	Mode  Mode      // Exclusive or Shared
//	Since time.Time // roughly when the wait began, if known
type Waiter = backend.Waiter

// Inspect returns the holder and the queue of the named lock, as far as a quorum of nodes can tell.
//
// On Redis, a Locker that only inspects stores nothing until it has found its own configuration on a node.
// From then on it starts and ends quarantines like any other client, unless it finds a different one.
func (lk *Locker) Inspect(ctx context.Context, name string) (Status, error) {
	if err := lk.checkNameOpen(name); err != nil {
		return Status{}, err
	}
	return lk.backend.Inspect(ctx, name)
}

// List returns the [Status] of each lock whose name matches pattern, sorted by name and without the
// queue. Free locks are omitted. A lease that is on too few nodes to be held is marked Partial, and
// a key that never expires is marked NoTTL.
//
// The pattern is a Redis-style glob, such as "invoice/*". A * matches any number of bytes, ?
// matches one byte, and [abc], [a-z] and [^a-z] match one byte from a class. A backslash escapes
// the next byte. An empty pattern matches all names.
//
// On Redis, List scans all keys one page at a time, so that it does not block other clients. With
// millions of keys the scan takes seconds, and you can limit it with ctx. Locks that are acquired
// or released during the scan may or may not be listed. Status.Votes shows which nodes did not
// answer. If too few answered, List returns what it found together with [ErrNoQuorum].
func (lk *Locker) List(ctx context.Context, pattern string) ([]Status, error) {
	if lk.isClosed() {
		return nil, ErrClosed
	}
	return lk.backend.List(ctx, pattern)
}

// BreakOptions configures [Locker.Break].
type BreakOptions struct {
	// Now frees the lock immediately, even though the holder may still be working.
	Now bool
}

// Break prevents the holder of the named lock from renewing its lease. The lock becomes free no
// later than the holder's deadline, and the holder learns of the loss in time. Any minimum hold
// ends immediately. On Redis, Break returns [ErrHeld] if the lease changes hands during the call.
func (lk *Locker) Break(ctx context.Context, name string, o *BreakOptions) error {
	if err := lk.checkNameOpen(name); err != nil {
		return err
	}
	return lk.backend.Break(ctx, name, o != nil && o.Now)
}

func (lk *Locker) checkNameOpen(name string) error {
	if lk.isClosed() {
		return ErrClosed
	}
	return lk.backend.CheckName(name)
}
