package driver

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/fence"
	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/monotime/hostclock"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/report"
)

// leaseState is where a lease is in its life cycle. This file makes every transition:
//
//	from            to             by          when
//	leaseAcquiring  leaseHeld      becomeHeld  the attempt has won
//	leaseHeld       leaseLost      loseLocked  the validity has passed, or the store answers ErrLost
//	leaseHeld       leaseReleased  endIfHeld   the holder calls Release
//	leaseHeld       leaseMoved     endIfHeld   the holder calls Handle
//
// The last three states are final. The lease of a failed attempt never leaves leaseAcquiring.
type leaseState uint8

const (
	leaseAcquiring leaseState = iota // only the attempt uses the lease
	leaseHeld                        // the caller has it, and the timer renews it: see renew.go
	leaseLost                        // its claim is released at expiry, or by an earlier Release
	leaseReleased                    // its claim is released at once: see release.go
	leaseMoved                       // it stays in the store for a takeover: see handle.go
)

// lease implements contract.Lease over one Claim. It has a timer, but no goroutine of its own.
// A method whose name ends in Locked must be called with mu held.
type lease struct {
	backend *Backend
	request contract.Request
	claim   monitoredClaim
	// token is 0 until the claim wins. It does not change once the lease is held.
	token fence.Token
	// trace reports the end of the lease. It is nil if no Observer is to see the lease.
	trace *report.Trace
	// woken holds a signal from the claim's wake until a Try or a Renew answers it.
	woken chan struct{}
	// claimLock lets one method of claim run at a time. It is a channel, so that a context can end
	// the wait for it. It is locked before mu.
	claimLock chan struct{}

	// releaseOnce picks the first Release, and the others wait for releasing. A wait inside the Once
	// would stop the clock of testing/synctest.
	releaseOnce sync.Once
	releasing   sync.WaitGroup
	// releaseErr is the result of the first Release. It does not change once releasing is done.
	releaseErr error

	// The fields of this group are written under mu, and Validity reads them without it.
	// alarm shows whether a suspension has delayed timer.
	alarm atomic.Pointer[hostclock.Alarm]
	// deadline is a copy of validUntil, and loss is a copy of endErr in leaseLost.
	deadline atomic.Int64
	loss     atomic.Pointer[error]
	// lastFailure is a copy of extendErr, already reworded, because rewordTimeout takes a mutex.
	lastFailure atomic.Pointer[error]

	// mu guards the fields below. In leaseAcquiring the attempt sets the three instants without it.
	mu    sync.Mutex
	state leaseState
	// endErr is nil until the state is final. Then it is an ErrLost or ErrReleased.
	endErr error
	// timer runs onTimer in leaseHeld, and the release of the claim in leaseLost.
	timer *time.Timer

	// expiry is the earliest instant at which the store may grant the lock to another claim,
	// if its clock runs like ours.
	expiry monotime.Instant
	// validUntil is expiry less the margin for clock drift. The holder may act until then.
	validUntil monotime.Instant
	// renewAt is when the next renewal is due.
	renewAt monotime.Instant

	// noRenew turns the renewal off. Only the holder's calls of Extend move the expiry then.
	noRenew bool
	// renewalFailed is set if the timer's last renewal has failed, and no extension has succeeded since.
	renewalFailed bool
	// cancelRenewal cancels the timer's renewal in flight. It is nil if there is none.
	cancelRenewal func()
	// extendErr is the result of the last extension. It explains an expiry.
	extendErr error
}

// newLease returns a lease in leaseAcquiring, with a new claim for r.
func (b *Backend) newLease(r contract.Request, newClaim claimFunc) *lease {
	l := &lease{
		backend:   b,
		request:   r,
		state:     leaseAcquiring,
		noRenew:   r.NoRenew,
		woken:     make(chan struct{}, 1),
		claimLock: make(chan struct{}, 1),
	}
	l.claim = b.monitor(newClaim(r, l.wake))
	return l
}

// becomeHeld moves a lease that was won to leaseHeld, and starts its timer.
func (l *lease) becomeHeld() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.state = leaseHeld
	l.timer = time.AfterFunc(report.WatchEvery, l.onTimer)
	l.resetTimerLocked()
}

// checkHeld is checkHeldLocked for a caller that does not hold mu.
func (l *lease) checkHeld() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.checkHeldLocked()
}

// checkHeldLocked returns nil if the lease is still held, and otherwise the reason why it is not.
// A lease whose validity has passed is lost here, so that nothing depends on a punctual timer.
func (l *lease) checkHeldLocked() error {
	if l.state == leaseHeld && l.backend.now() >= l.validUntil {
		suspension := l.backend.clock.Suspension(l.alarm.Load(), l.request.TTL)
		l.loseLocked(expiredError(suspension, rewordTimeout(l.extendErr, l.backend.cfg.logins)))
	}
	return l.endErr
}

// loseLocked moves a held lease to leaseLost, and informs the Observer and the holder.
func (l *lease) loseLocked(cause error) {
	err := l.backend.opError(context.Background(), "hold", l.request.Name, cause)
	l.endLocked(leaseLost, err)
	l.loss.Store(new(l.endErr))
	l.trace.Lost(l.lossReasonLocked(cause), err)

	// If an outage has let the lease expire, the release waits for the store like any retry.
	inOutage := errors.Is(cause, errExpired) && isOutage(l.extendErr)
	// The claim is not released before its expiry, because the holder may still be acting.
	untilExpiry := l.expiry.Sub(l.backend.now())
	l.timer = time.AfterFunc(untilExpiry, func() { l.releaseLost(inOutage) })

	if l.request.Lost != nil {
		go l.request.Lost(err) // on its own goroutine: it may use the lease, and we hold mu
	}
}

// lossReasonLocked says in a word why the lease is lost because of cause.
func (l *lease) lossReasonLocked(cause error) backend.LossReason {
	if !errors.Is(cause, errExpired) {
		return backend.LossRemoved
	}
	return report.Expiry(l.backend.closing.Err() != nil, l.noRenew)
}

// endIfHeld moves a held lease to final, which is leaseReleased or leaseMoved, and sends nothing.
// It returns the state that it has found. If that is not leaseHeld, err says why the lease has ended.
func (l *lease) endIfHeld(final leaseState) (found leaseState, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.checkHeldLocked(); err != nil {
		return l.state, err
	}
	l.endLocked(final, lockerr.ErrReleased)
	return leaseHeld, nil
}

// endLocked moves a held lease to a final state, and stops its renewal. Later calls get err.
func (l *lease) endLocked(final leaseState, err error) {
	l.state = final
	l.endErr = err
	l.timer.Stop()
	if l.cancelRenewal != nil {
		// A renewal in flight has claimLock. If it hangs, it must not hold up the release for long.
		time.AfterFunc(gracePeriod, l.cancelRenewal)
	}
}

// recordGrant records that the store has granted the lock for lasts, in answer to a request that
// was sent at sent. The time counts from the send. The store starts to count later, so the holder's
// validity ends before the store's lease. The caller holds mu, or the lease is in leaseAcquiring.
func (l *lease) recordGrant(sent monotime.Instant, lasts time.Duration) {
	lasts = min(lasts, l.request.TTL)
	l.expiry = max(l.expiry, sent.Add(lasts))
	l.validUntil = l.expiry.Add(-l.driftMargin())
	l.deadline.Store(int64(l.validUntil))
	l.renewAt = sent.Add(renewAfter(lasts))
}

// driftMargin returns the part of the TTL that is set aside, because the store's clock may run faster than ours.
func (l *lease) driftMargin() time.Duration {
	return l.backend.cfg.common.Drift.Margin(l.request.TTL)
}

// hasMinValidity reports whether enough is left of a lease in leaseAcquiring to return it to the caller.
func (l *lease) hasMinValidity() bool {
	return l.validUntil.Sub(l.backend.now()) >= l.request.MinValidity
}

// requestTimeout returns the timeout of one request for this lease.
func (l *lease) requestTimeout() time.Duration { return l.backend.cfg.requestTimeout(l.request.TTL) }

// emit reports an event of this lease to the Observer, if that is to see the lease.
func (l *lease) emit(kind backend.EventKind, took time.Duration, err error) {
	l.trace.Event(backend.Event{Kind: kind, Token: l.token, Took: took, Err: err})
}

// Token implements contract.Lease.
func (l *lease) Token() fence.Token { return l.token }

// TokenByClock implements contract.Lease. Only a token of Redis nodes can depend on a clock in that way.
func (l *lease) TokenByClock() bool { return false }

// LastLoss implements contract.Lease. Only Redis nodes record their losses.
func (l *lease) LastLoss() time.Time { return time.Time{} }

// Deadline implements contract.Lease.
func (l *lease) Deadline() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.backend.now() // notices a suspension of the machine, which brings the deadline forward
	return l.backend.clock.Time(l.validUntil)
}

// Validity implements contract.Lease.
func (l *lease) Validity(now monotime.Instant) (until monotime.Instant, loss error) {
	until = monotime.Instant(l.deadline.Load())
	if lost := l.loss.Load(); lost != nil {
		return until, *lost
	}
	if now < until {
		return until, nil
	}
	b := l.backend
	why := expiredError(b.clock.Suspension(l.alarm.Load(), l.request.TTL), *cmp.Or(l.lastFailure.Load(), new(error)))
	return until, &backend.QuorumError{Op: "hold", Name: l.request.Name, Need: 1, Store: b.cfg.Kind, Reasons: []error{why}}
}
