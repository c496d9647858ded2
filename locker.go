package redlock

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/oneline"
	"example.com/redlock/internal/shared/option"
	"example.com/redlock/internal/shared/report"
	"example.com/redlock/internal/shared/wait"
)

// Locker takes leases from one store. It is safe for concurrent use, so a process needs
// only one for each store.
type Locker struct {
	backend backend.Backend
	ttl     time.Duration
	owner   string

	mu     sync.Mutex                         // guards leases and waits, which are nil once Close has begun
	leases map[*Lease]bool                    // true while a body of Do runs under it
	waits  map[*Lease]context.CancelCauseFunc // end the calls that are acquiring these leases
	bodies sync.WaitGroup
	calls  sync.WaitGroup // that may yield a lease
}

// New returns a Locker over a backend, which it then owns. Only TTL and Owner may be
// set in o. The other fields belong to the backend's own configuration, and are
// ErrBadOption here.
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
	ttl := cmp.Or(o.TTL, option.DefaultTTL(b.Limits()))
	if err := option.CheckTTL(ttl, b.Limits()); err != nil {
		return nil, err
	}
	if err := checkOwner(o.Owner); err != nil {
		return nil, err
	}
	lk := &Locker{backend: b, ttl: ttl, owner: o.Owner, leases: make(map[*Lease]bool), waits: make(map[*Lease]context.CancelCauseFunc)}
	if lk.owner == "" { // the look-up of the user may ask a server
		lk.owner = defaultOwner()
	}
	return lk, nil
}

// TTL returns the TTL of leases for which AcquireOptions sets none.
func (lk *Locker) TTL() time.Duration { return lk.ttl }

// Acquire takes the lease of name, and waits while others hold it. ctx bounds the wait only:
// the lease goes on when ctx ends. If no quorum of nodes answers, Acquire fails with
// ErrNoQuorum after Options.ConnectWait, or at once with Options.FailFast.
//
// After a failure a key may remain for the short time in which the attempt is undone (see MayBeHeld).
// On PostgreSQL, etcd and ZooKeeper Acquire fails with ErrLost if the store has dropped its place in
// the queue, and may be called again.
//
// Locks are not reentrant, and a shared lease cannot be turned into an exclusive one. With
// the context of a lease of the same name the call fails with ErrNested at once. With an
// unrelated context it blocks until the first lease ends.
func (lk *Locker) Acquire(ctx context.Context, name string, o *AcquireOptions) (*Lease, error) {
	return lk.acquire(ctx, name, o, false, nil)
}

// TryAcquire is like Acquire, but does not wait for holders. It fails with ErrHeld if a
// quorum of nodes says that somebody else holds the name, or if others keep some of the
// votes through several tries. Of several callers that try at the same moment, one wins.
//
// TryAcquire may still wait for the servers: for Options.ConnectWait during an outage, and for the whole
// quarantine of a Redis server that is new or has restarted, which is 45 s by default. It logs the
// reason as soon as it starts to wait, or passes it to o.OnWait. Set Options.FailFast to get the error
// at once, or bound the wait with ctx.
func (lk *Locker) TryAcquire(ctx context.Context, name string, o *AcquireOptions) (*Lease, error) {
	return lk.acquire(ctx, name, o, true, nil)
}

// acquire is Acquire or TryAcquire. part is nil except within Compose.
func (lk *Locker) acquire(ctx context.Context, name string, o *AcquireOptions, try bool, part *report.Part) (*Lease, error) {
	r, maxHold, err := lk.request(name, o, try)
	if err == nil {
		err = lk.checkNested(ctx, r)
	}
	if err != nil {
		return nil, err
	}
	l := newLease(ctx, lk, name)
	l.part = part
	l, err = lk.acquireNew(part.Context(ctx), l, r, maxHold)
	if err != nil || o.minHold() == 0 {
		return l, err
	}
	return lk.keepOne(ctx, l, r, o.MinHold)
}

// Resume takes over the lease that Lease.Handle moved out of this or another process, under
// a new token. While too few nodes answer, it tries again for up to Options.ConnectWait, unless
// Options.FailFast is set. o.Wait and o.MaxAttempts do not apply. The lease keeps its owner,
// unless o.Owner is set.
//
// A handle works once: a second Resume, or one after the lease has ended, fails with ErrLost.
// If too few nodes answered, or ctx ended first, the handle may be used up, and the name
// stays taken for up to a TTL (MayBeHeld).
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

// ReleaseHandle releases the lease that Lease.Handle moved out of this or another process,
// even if it has been broken since. It fails with ErrLost if the lease had ended. It fails
// with ErrNoQuorum, for which MayBeHeld is true, if too few nodes confirmed. The handle
// cannot be used again.
func (lk *Locker) ReleaseHandle(ctx context.Context, handle string) error {
	if lk.isClosed() {
		return ErrClosed
	}
	return lk.backend.ReleaseHandle(ctx, withOwner(handle, ""))
}

// acquireNew acquires a new lease for r from the backend, and makes l hold it.
func (lk *Locker) acquireNew(ctx context.Context, l *Lease, r backend.Request, maxHold time.Duration) (*Lease, error) {
	l.owner = r.Owner
	l.shared = r.Mode == Shared
	r.Lost = l.lost
	return lk.acquireWith(ctx, l, maxHold, func(ctx context.Context) (backend.Lease, error) {
		return lk.backend.Acquire(ctx, r)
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
		lk.leases[l] = false
	}
	return true
}

func (lk *Locker) forget(l *Lease) {
	lk.mu.Lock()
	defer lk.mu.Unlock()
	delete(lk.leases, l)
}

// Do takes the lease of name, runs body under it and releases it, also when
// body panics. The body's context is a child of ctx and of the lease: it is
// cancelled, with the cause, when the lease ends. Do returns the error of body,
// joined with ErrLost or ErrMaxHold if the lease did not last as long as the
// body, and with the error of the release if there was one.
//
// After AcquireOptions.MaxHold, a day by default, the lease ends even without a fault. A
// leader that is to stay for longer sets it to a negative duration.
func (lk *Locker) Do(ctx context.Context, name string, o *AcquireOptions,
	body func(ctx context.Context, l *Lease) error) error {
	l, err := lk.Acquire(ctx, name, o)
	if err != nil {
		return err
	}
	return lk.runBody(ctx, l, body)
}

// runBody runs body under l, and releases l.
func (lk *Locker) runBody(ctx context.Context, l *Lease, body func(context.Context, *Lease) error) (err error) {
	if !lk.trackBody(l) {
		return oneline.Join(ErrClosed, l.EndMinHold(context.WithoutCancel(ctx)), l.Release(ctx))
	}
	defer lk.bodies.Done()
	bodyCtx, cancel := context.WithCancelCause(withHolding(ctx, holdingOf(l.ctx)))
	defer cancel(nil)
	stop := context.AfterFunc(l.ctx, func() { cancel(context.Cause(l.ctx)) })
	defer stop()
	defer func() {
		ended := context.Cause(l.ctx)
		if errors.Is(ended, ErrReleased) || errors.Is(ended, ErrClosed) {
			ended = nil // the body's own doing, or an orderly shutdown
		}
		released := l.Release(ctx)
		if errors.Is(ended, ErrLost) && errors.Is(released, ErrLost) {
			released = nil // said already
		}
		if ended != nil || released != nil {
			err = oneline.Join(err, ended, released)
		}
	}()
	return body(bodyCtx, l)
}

// trackBody records that a body of Do runs under l. It returns false once Close has started.
func (lk *Locker) trackBody(l *Lease) bool {
	lk.mu.Lock()
	defer lk.mu.Unlock()
	if lk.leases == nil {
		return false
	}
	if _, held := lk.leases[l]; held {
		lk.leases[l] = true
	}
	lk.bodies.Add(1)
	return true
}

// Status says who holds a name, and who waits for it.
type Status = backend.Status

// Waiter is a caller that waits for a name.
type Waiter = backend.Waiter

// Inspect says who holds name, and who waits for it, as far as a quorum of nodes can tell.
func (lk *Locker) Inspect(ctx context.Context, name string) (Status, error) {
	if err := lk.checkNameOpen(name); err != nil {
		return Status{}, err
	}
	return lk.backend.Inspect(ctx, name)
}

// List says who holds the names that match pattern, sorted by name. It returns the Status of each,
// without the waiters. Names that nobody holds are left out. A lease on too few nodes to be
// held is listed as Partial, and a key that never expires as NoTTL.
//
// pattern is a glob over the bytes of a name, as in Redis. * stands for any number of bytes, ?
// for one, and [abc], [a-z] and [^a-z] for one of a class. A backslash escapes
// the next byte. An empty pattern matches all names.
//
// Redis nodes look through all their keys, a page at a time, so that other clients need not
// wait. With millions of keys this takes seconds; ctx bounds it. Names that are taken or
// released meanwhile may be listed or not. Votes shows nodes that do not answer. If too many
// do not, the error is ErrNoQuorum, and what was found is returned with it.
func (lk *Locker) List(ctx context.Context, pattern string) ([]Status, error) {
	if lk.isClosed() {
		return nil, ErrClosed
	}
	return lk.backend.List(ctx, pattern)
}

// BreakOptions says how to break a lease.
type BreakOptions struct {
	// Now frees the name at once. The holder may still be at work.
	Now bool
}

// Break refuses the holder of name any further extension. The name is free at the holder's
// deadline at the latest, and the holder learns of it in time. A minimum hold ends at once.
// On Redis it fails with ErrHeld if the lease changes hands during the call.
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

// Close ends the contexts of all leases with ErrClosed, waits for the bodies of Do, releases
// all leases and closes the connections.
//
// ctx bounds it, except that the releases always have a second: at a shutdown ctx has often
// ended already. If ctx ends while bodies still run, their leases are not released but end
// with their TTL, and Close returns the error of ctx.
func (lk *Locker) Close(ctx context.Context) error {
	lk.mu.Lock()
	running, waits := lk.leases, lk.waits
	lk.leases = nil
	lk.waits = nil
	lk.mu.Unlock()
	for _, cancel := range waits {
		cancel(ErrClosed)
	}
	for l := range running {
		l.end(ErrClosed)
	}
	var waited error
	if !wait.Group(ctx, &lk.bodies) {
		waited = fmt.Errorf("redlock: close: functions passed to Do are still running: %w", ctx.Err())
	}
	ctx, cancel := atLeast(ctx, closeGrace)
	defer cancel()
	released := lk.releaseAll(ctx, running, waited == nil)
	lk.awaitCalls()
	return oneline.Join(waited, released, lk.backend.Close(ctx))
}

// awaitCalls lets calls that have just won a lease release it. One that is stuck in the
// caller's own OnWait, or has called Close from there, is not waited for any longer.
func (lk *Locker) awaitCalls() {
	ctx, cancel := context.WithTimeout(context.Background(), closeGrace)
	defer cancel()
	wait.Group(ctx, &lk.calls)
}

// closeGrace is how long Close has for its releases although its ctx has ended:
// what ended it is often what ends the process.
const closeGrace = time.Second

// atLeast returns a context that ends with ctx, but not before d has passed.
func atLeast(ctx context.Context, d time.Duration) (context.Context, func()) {
	out, cancel := context.WithCancel(context.WithoutCancel(ctx))
	timer := time.AfterFunc(d, func() { context.AfterFunc(ctx, cancel) })
	return out, func() {
		timer.Stop()
		cancel()
	}
}

// closeWorkers bounds how many releases Close waits for in parallel. It is
// large: when no node answers, each takes until it is given up.
const closeWorkers = 1024

// releaseAll releases what no body runs under, up to ctx.
func (lk *Locker) releaseAll(ctx context.Context, running map[*Lease]bool, bodiesDone bool) error {
	work := make(chan *Lease, len(running))
	for l, body := range running {
		if body && !bodiesDone {
			l.held.StopRenewal()
			continue
		}
		work <- l
	}
	close(work)
	errs := make(chan error, len(work)+1)
	var wg sync.WaitGroup
	for range min(closeWorkers, len(work)) {
		wg.Go(func() {
			for l := range work {
				if ctx.Err() != nil {
					l.held.StopRenewal()
					continue
				}
				if err := l.Release(ctx); err != nil && !errors.Is(err, ErrLost) {
					errs <- err
				}
			}
		})
	}
	if !wait.Group(ctx, &wg) {
		errs <- fmt.Errorf("redlock: close: releases are still in progress: %w", ctx.Err())
	}
	var all []error
	for {
		select {
		case err := <-errs:
			all = append(all, err)
		default:
			return oneline.Join(all...)
		}
	}
}
