package redlock

import (
	"context"
	"errors"
	"sync"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/fence"
	"example.com/redlock/internal/shared/report"
)

// Lease is a lock that is held. Each acquisition has its own. It is safe for concurrent use,
// and any goroutine may release it.
type Lease struct {
	locker *Locker
	name   string
	ctx    context.Context
	cancel context.CancelCauseFunc
	// held, owner and shared are set before Acquire returns the lease.
	held   backend.Lease
	owner  string
	shared bool
	// part is nil unless the lease was acquired within Compose.
	part *report.Part

	mu            sync.Mutex // guards what follows
	maxHold       *time.Timer
	ended         bool           // by Release, Handle or MaxHold: extensions are refused
	keeper        backend.Keeper // nil until the store is asked to keep the name
	unkept        bool           // EndMinHold was called
	beforeRelease func()
}

// newLease returns a lease that is not held yet, with the values of ctx and a
// life of its own.
func newLease(ctx context.Context, lk *Locker, name string) *Lease {
	l := &Lease{locker: lk, name: name}
	l.ctx, l.cancel = newHolding(ctx, lk, name)
	return l
}

// hold makes the lease held.
func (l *Lease) hold(held backend.Lease, maxHold time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.held = held
	if maxHold > 0 && l.ctx.Err() == nil { // it may be lost already
		l.maxHold = time.AfterFunc(maxHold, l.reachMaxHold)
	}
}

// Name returns the name that is held.
func (l *Lease) Name() string { return l.name }

// Owner returns the owner label that others see.
func (l *Lease) Owner() string { return l.owner }

// Context returns a context that is cancelled when the lease ends, before anybody else can
// hold the name. context.Cause returns the reason: ErrLost, ErrReleased, ErrMaxHold or ErrClosed.
// It has the values of the context given to Acquire, but does not end with that.
func (l *Lease) Context() context.Context { return l.ctx }

// Token returns the fencing token, for the guarded resource to check.
func (l *Lease) Token() fence.Token { return l.held.Token() }

// TokenByClock reports whether the order of the tokens may depend on the clock of a Redis node.
// That is so if a node that voted for this lease had lost its counters, too few others could
// restore them, and it went on from its own clock. Tokens from before the loss are smaller only
// if no clock was wrong by more than the length of the outage. Options.CounterOnly keeps such
// nodes out. The result is always true with Options.BestEffort, and always false on other stores.
func (l *Lease) TokenByClock() bool { return l.held.TokenByClock() }

// Deadline returns the end of the validity: the holder must not act after it. It carries a
// monotonic reading and moves with each extension.
func (l *Lease) Deadline() time.Time { return l.held.Deadline() }

// Do runs body under the lease and releases it, as Locker.Do does with the lease that it takes.
// Locker.Close waits for the body. If the lease has ended already, body does not run, and the
// error says why it has ended. Call Do once for a lease.
func (l *Lease) Do(ctx context.Context, body func(ctx context.Context, l *Lease) error) error {
	if ended := context.Cause(l.ctx); ended != nil {
		_ = l.Release(ctx) // nodes may still have the key, which expires anyway
		return ended
	}
	return l.locker.runBody(ctx, l, body)
}

// Extend makes the lease last for its TTL from now. Only leases with NoRenew need it.
//
// It fails with ErrLost if the lease had ended, or if a quorum no longer has it. It fails
// with ErrNoQuorum if too few nodes answered: then the lease is still held until Deadline,
// and Extend may be tried again.
func (l *Lease) Extend(ctx context.Context) error {
	l.mu.Lock()
	ended := l.ended
	l.mu.Unlock()
	if ended {
		return &QuorumError{Op: "extend", Name: l.name, Reasons: []error{context.Cause(l.ctx)}}
	}
	err := l.held.Extend(ctx)
	if ctx.Err() != nil { // err may have its cause, which may be the loss of another lease
		return err
	}
	return l.endIfLost(err)
}

// endIfLost returns err, and ends the context if err says that the lease is lost. The backend reports the loss
// too, but perhaps on another goroutine. A caller that has seen err must not find the context alive.
func (l *Lease) endIfLost(err error) error {
	if errors.Is(err, ErrLost) {
		l.lost(err)
	}
	return err
}

// Release releases the name and ends the context with ErrReleased. It returns nil once a
// quorum of nodes has confirmed; the other nodes are told in the background. It also works
// if ctx has ended, in bounded time: on a Redis Cluster that is down, up to Options.ConnectWait.
// Thousands of releases at once take longer, because they wait for each other.
// A repeated call returns the first result.
//
// The error is ErrLost if the lease had been lost before. If too few nodes confirmed it is
// a QuorumError with ErrNoQuorum, and MayBeHeld is true for it.
func (l *Lease) Release(ctx context.Context) error {
	l.mu.Lock()
	before := l.beforeRelease
	l.mu.Unlock()
	if before != nil {
		before()
	}
	l.end(ErrReleased)
	defer l.locker.forget(l)
	return l.held.Release(ctx)
}

// BeforeRelease makes Release call f once before it ends the lease. It is for code that passes the
// lease on, and still has to act under it. f replaces an earlier function, and must not call Release.
func (l *Lease) BeforeRelease(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.beforeRelease = sync.OnceFunc(f)
}

// Handle moves the lease out of this process. Renewal stops, and the context ends with
// ErrReleased. Until the TTL is over, one Locker.Resume, here or elsewhere, can take the
// lease over with the returned string. Keep that secret: it also serves to release the name.
// Release does nothing after Handle. On ZooKeeper Handle fails with ErrUnsupported.
func (l *Lease) Handle() (string, error) {
	handle, err := l.held.Handle()
	if err != nil {
		return "", l.endIfLost(err)
	}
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
	// Renewal ends first: a context that says ErrMaxHold must not belong to a
	// lease that is still being renewed.
	l.held.StopRenewal()
	l.end(ErrMaxHold)
}
