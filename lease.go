package redlock

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"example.com/redlock/fence"
	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/wait"
)

// Lease is one client's time-limited hold on a lock. Each acquisition returns a new Lease. It is
// safe for concurrent use, and any goroutine may release it.
//
// A nil or zero Lease is not usable, and its methods may panic, except for Release and Do on nil. If a mock
// in your tests has to return a Lease, get one from [example.com/redlock/locktest.NewLease].
type Lease struct {
	locker *Locker
	name   string
	ctx    *leaseContext
	// cancel ends ctx, except for a member of a set that is not attached.
	cancel context.CancelCauseFunc
	// held, owner and shared are set before Acquire returns the lease.
	held   contract.Lease
	owner  string
	shared bool
	// call is the request that acquired the lease. It is zero after Resume.
	call call

	mu            sync.Mutex // guards what follows
	maxHold       *time.Timer
	ended         bool          // set by Release, Handle or MaxHold; Extend then fails
	unkept        bool          // EndMinHold was called
	keepDone      chan struct{} // nil until a minimum hold is requested, and closed when that request has ended
	beforeRelease func()
	workEnded     bool  // the holder has called Release or Handle, or the body of Do has returned
	workLoss      error // the ErrLost of a lease that had not lasted until then
}

// newLease returns a lease that is not held yet. Its context inherits the values of ctx, but not
// its cancellation.
func newLease(ctx context.Context, lk *Locker, name string) *Lease {
	c := newHolding(ctx, lk, name)
	return &Lease{locker: lk, name: name, ctx: c, cancel: c.end}
}

// hold attaches the backend's lease to l, and starts the MaxHold timer.
func (l *Lease) hold(held contract.Lease, maxHold time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.held = held
	if maxHold > 0 && l.ctx.Err() == nil { // it may be lost already
		l.maxHold = time.AfterFunc(maxHold, l.reachMaxHold)
	}
}

// Name returns the name of the lock.
func (l *Lease) Name() string { return l.name }

// Owner returns the owner label that other clients see.
func (l *Lease) Owner() string { return l.owner }

// Context returns a context that is cancelled when the lease ends, before another client can
// acquire the lock. [context.Cause] returns the reason: [ErrLost], [ErrReleased], [ErrMaxHold] or
// [ErrClosed]. The context inherits the values of the context passed to Acquire, but not its
// deadline or cancellation, so run work with [Lease.Do], whose context has both.
//
// The Err and Done methods of this context and of Do's context check the lease's deadline themselves, so
// they are right even if the process is too busy to run its timers. A context that you derive with WithCancel
// or WithTimeout cannot do that, and neither can a channel that you have saved. Both end only when a timer runs
// or some goroutine checks Redlock's context. Work that keeps the processors busy should therefore check
// Redlock's context directly.
func (l *Lease) Context() context.Context { return l.ctx }

// Token returns the lease's fencing token. Send it to the protected resource, so that the resource
// can reject requests from an earlier holder.
func (l *Lease) Token() fence.Token { return l.held.Token() }

// TokenByClock reports whether the order of fencing tokens may depend on the clock of a Redis node.
// It is always true with [Options.BestEffort], and always false on other stores.
//
// When a node loses its token counters and too few other nodes can restore them, the node continues
// counting from its own clock. TokenByClock is true if such a node voted for this lease. Tokens
// from before the loss are then smaller only if no clock was wrong by more than the length of the
// outage. [Options.CounterOnly] prevents such nodes from voting.
func (l *Lease) TokenByClock() bool { return l.held.TokenByClock() }

// Deadline returns the time after which the lease is no longer valid and the holder must not act.
// The deadline has a monotonic clock reading, and moves forward with each renewal.
func (l *Lease) Deadline() time.Time { return l.held.Deadline() }

// Extend renews the lease, so that it lasts for its TTL from now. You only need to call it if you
// set [AcquireOptions.NoRenew].
//
// If the lease has already ended, or a quorum no longer has it, Extend returns [ErrLost]. If too
// few nodes answered, it returns [ErrNoQuorum]. In that case the lease is still valid until
// [Lease.Deadline], and you can try again.
func (l *Lease) Extend(ctx context.Context) error {
	l.mu.Lock()
	ended := l.ended
	l.mu.Unlock()
	if ended {
		return &QuorumError{Op: "extend", Name: l.name, Reasons: []error{context.Cause(l.ctx)}}
	}
	err := l.held.Extend(ctx)
	if ctx.Err() != nil { // err may wrap the cause of ctx, which may be the loss of another lease
		return err
	}
	return l.endIfLost(err)
}

// endIfLost returns err, and ends the context if err says that the lease is lost. The backend reports the loss
// too, but perhaps on another goroutine. The context must already be cancelled when the caller sees err.
func (l *Lease) endIfLost(err error) error {
	if errors.Is(err, ErrLost) {
		l.lost(err)
	}
	return err
}

// Release releases the lock and cancels the lease's context with [ErrReleased]. It returns nil as
// soon as a quorum has confirmed the release, and informs the remaining nodes in the background.
// Calling it again returns the first result.
//
// Release works even if ctx is done, and takes a bounded time, which is up to [Options.ConnectWait]
// on a Redis Cluster that is down. Thousands of concurrent releases take longer, because they wait
// for each other.
//
// If the lease had already been lost, Release returns [ErrLost]. If too few nodes confirmed, it
// returns a [*QuorumError] that matches [ErrNoQuorum], and for which [MayBeHeld] is true. If l is
// nil, as after a failed Acquire, it returns [ErrBadOption].
func (l *Lease) Release(ctx context.Context) error {
	if l == nil {
		return errNilLease
	}
	l.stop(ctx)
	defer l.locker.forget(l)
	return l.held.Release(ctx)
}

// releaseUntil sends the release of a lease that was stopped, and waits for the result until giveUp is closed. Unless
// done is true, the caller must still call Release.
func (l *Lease) releaseUntil(giveUp <-chan struct{}) (done bool, err error) {
	done = true // if the Observer panics
	defer func() {
		if done {
			l.locker.forget(l)
		}
	}()
	return l.held.ReleaseUntil(giveUp)
}

var errNilLease = lockerr.BadOption("the lease or set is nil: no lock was acquired")

// releaseOnTime is Release for a call that has failed, and must not outlast the deadline of ctx.
func (l *Lease) releaseOnTime(ctx context.Context) error {
	l.stop(ctx)
	return wait.WriteOnTime(ctx, "release", l.name, func() error { return l.Release(ctx) })
}

// stop is the part of Release that concerns only this process. It is idempotent.
func (l *Lease) stop(ctx context.Context) {
	loss := l.endWork(l.locker.clock.Peek())
	l.mu.Lock()
	before := l.beforeRelease
	l.mu.Unlock()
	l.call.releaseBegins(ctx)
	if before != nil {
		before()
	}
	l.end(cmp.Or(loss, ErrReleased))
}

// endWork records that the work under the lease has ended at now, unless it did earlier. It returns lossDuringWork.
func (l *Lease) endWork(now monotime.Instant) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.workEnded {
		l.workEnded = true
		_, l.workLoss = l.held.Validity(now)
	}
	return l.workLoss
}

// lossDuringWork returns an ErrLost if the work has ended, and the lease had been lost or had expired by then.
func (l *Lease) lossDuringWork() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.workLoss
}

func (l *Lease) workHasEnded() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.workEnded
}

// BeforeRelease registers f, which [Lease.Release] calls once before it ends the lease. Use it when
// you pass a lease to other code, but still have something to do while the lock is held. A later
// call replaces f, which may be nil. The function must not call Release.
func (l *Lease) BeforeRelease(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.beforeRelease = nil
	if f != nil {
		l.beforeRelease = sync.OnceFunc(f)
	}
}

// Handle detaches the lease from this process and returns a handle, a string with which any process
// can take over the lease by calling [Locker.Resume]. The handle works once, and only until the TTL
// runs out. Keep it secret, because it can also be used to release the lock.
//
// Handle stops renewal and cancels the lease's context with [ErrReleased]. A later Release does
// nothing. On ZooKeeper, Handle returns [ErrUnsupported].
func (l *Lease) Handle() (string, error) {
	handle, err := l.held.Handle()
	if err != nil {
		return "", l.endIfLost(err)
	}
	l.endWork(l.locker.clock.Peek())
	l.end(ErrReleased)
	l.locker.forget(l)
	return withOwner(handle, l.owner), nil
}

// end cancels the context because of cause and refuses further extensions.
func (l *Lease) end(cause error) {
	l.mu.Lock()
	l.ended = true
	if l.maxHold != nil {
		l.maxHold.Stop()
	}
	l.mu.Unlock()
	l.cancel(cause)
}

// lost is called by the backend when the lease has ended by itself.
func (l *Lease) lost(err error) {
	l.mu.Lock()
	if l.maxHold != nil {
		l.maxHold.Stop()
	}
	l.mu.Unlock()
	l.cancel(err)
	l.locker.forget(l)
}

func (l *Lease) reachMaxHold() {
	// Stop renewal first, so that the lease is no longer being renewed once its
	// context reports ErrMaxHold.
	l.held.StopRenewal()
	l.end(ErrMaxHold)
	l.call.endTurn()
}
