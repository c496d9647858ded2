package driver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/wait"
)

// errWonTooLate means that the store granted the lock, but less than MinValidity was left of it.
// It counts as an outage, so the attempt tries again.
var errWonTooLate = errors.New("too little of the TTL was left")

// try asks the store for the lock once, and leaves the result in a.turn and a.err. queueCtx bounds
// the wait in the limiter. The request itself is cancelled a grace period after waitCtx ends. If the
// deadline of the caller's ctx passes first, try returns false and leaves the request in flight.
func (a *attempt) try(ctx, queueCtx, waitCtx context.Context) (ended bool) {
	start := time.Now()
	timeout := a.lease.requestTimeout()
	if a.inOutage() {
		// After an outage all callers retry at once, even past the deadline. Their queue is no part of the outage.
		left := max(time.Until(a.outageDeadline()), timeout)
		connectWait := a.backend.health.withTimeout(queueCtx, left)
		defer connectWait.stop()
		queueCtx = connectWait
		// The request may have to connect and log in first, so it gets up to twice the time.
		if !a.backend.cfg.failFast {
			timeout = min(left, 2*timeout)
		}
	}

	a.tries++
	a.tryStart = start
	pending := &pendingTry{start: start, turn: a.turn}
	a.sending.Add(1)
	err, ended := wait.OnTime(ctx, func() error {
		defer a.sending.Done()
		return a.backend.limiter.run(queueCtx, a.tryClass(), timeout, func() error { return a.sendWithTimeout(waitCtx, timeout, pending) })
	})
	if !ended {
		if a.err == nil && pending.mostlyQueued() {
			a.err = rejectedError{lockerr.ErrOverloaded}
		}
		return false
	}

	overloaded := err == errQueueTimeout
	abandoned := pending.cancelled || overloaded || err == errQueueStalled
	switch {
	case abandoned && isOutage(err) && a.err != nil:
		// We gave this try up ourselves, so it says nothing about the store. The caller is better
		// served by the result of the try before, which stays in a.err.
	case overloaded:
		a.err = rejectedError{lockerr.ErrOverloaded}
	default:
		a.turn = pending.turn
		a.err = err
	}
	a.updateOutage(start, timeout)
	a.emitFailedTry(start)
	return true
}

// pendingTry is the state of one try. The try may outlast its caller, so it writes here and not to
// a.turn or a.err. Until it has ended, the caller may only call mostlyQueued.
type pendingTry struct {
	start time.Time
	turn  Turn
	// cancelled is set if the grace period ended before the request did.
	cancelled bool
	// timeout is nil while the try waits in the limiter.
	timeout atomic.Pointer[storeTimeout]
}

// mostlyQueued reports whether the request has left the limiter, and has since mostly waited in other queues.
func (p *pendingTry) mostlyQueued() bool {
	t := p.timeout.Load()
	return t != nil && t.mostlyQueued()
}

// sendWithTimeout is the part of try that runs once the limiter has let it through.
func (a *attempt) sendWithTimeout(waitCtx context.Context, timeout time.Duration, pending *pendingTry) error {
	// A try that takes the slot of one that has timed out must not wait for the silent store all over again. With
	// little time left it is not sent, or every queued try would be sent for a moment, and would have to be undone.
	h := a.backend.health
	stalled := h.stalledSince(pending.start)
	if stalled > timeout/2 {
		return unsentError{cmp.Or(h.currentFailure(), context.DeadlineExceeded)}
	}
	ctx, cancel := withGracePeriod(waitCtx)
	defer cancel()
	t := h.withTimeout(ctx, timeout-stalled)
	defer t.stop()
	pending.timeout.Store(t)
	err := t.blame(a.sendTry(t, &pending.turn))
	pending.cancelled = ctx.Err() != nil
	return err
}

// tryClass returns the limiter's class for the next try. A new caller that has met an outage moves
// to classRetry, so that names whose requests hang cannot use up the slots of classNew.
func (a *attempt) tryClass() requestClass {
	if a.class == classNew && a.inOutage() {
		return classRetry
	}
	return a.class
}

// updateOutage starts, continues or ends the attempt's outage, according to a.err. The try that
// set a.err began at start, and its request had the given timeout.
func (a *attempt) updateOutage(start time.Time, timeout time.Duration) {
	if !isOutage(a.err) {
		a.failures = 0
		return
	}
	a.failures++
	if a.failures == 1 {
		a.firstFailure = time.Now()
		// The outage is dated back, but only by time in which the store did not answer. Time in the
		// queue behind other callers does not count, nor does time in which this process was stopped.
		unanswered := min(time.Since(start), a.backend.health.downFor()+timeout)
		a.outageStart = time.Now().Add(-unanswered)
	}
}

// emitFailedTry reports a failed try to the Observer, if it was the first or has met an outage.
// The later tries of a waiter only renew its place, and are not reported. Nor is a takeover.
func (a *attempt) emitFailedTry(start time.Time) {
	if a.err == nil || a.isResume || !a.backend.report.Observed() {
		return
	}
	if a.tries == 1 || a.inOutage() {
		a.lease.emit(backend.EventAttemptLost, time.Since(start), a.currentError(context.Background()))
	}
}

// sendTry calls Claim.Try, and stores its result in answer. It returns nil if the claim has won with at
// least MinValidity left, and an ErrHeld if the claim has to wait.
func (a *attempt) sendTry(ctx context.Context, answer *Turn) error {
	l := a.lease
	if l.token != 0 {
		// An earlier try has won, but too late, and its extension has failed.
		return a.extendLateWin(ctx)
	}
	sent := a.backend.now()
	if !a.claimSent {
		a.claimSent, a.placeRenewed = true, sent
	}
	turn, err := l.claim.Try(ctx)
	*answer = turn
	if errors.Is(err, lockerr.ErrLost) && !a.isResume && a.placeMayHaveExpired() {
		a.startOver()
		return a.sendTry(ctx, answer)
	}
	if err == nil || pauseOf(err) != nil {
		a.placeRenewed = sent
	}
	if errors.Is(err, lockerr.ErrOverloaded) {
		return rejectedError{err}
	}
	if err != nil {
		return err
	}
	a.backend.forgetOutage()
	if turn.Token == 0 {
		a.class = classWaiter
		return heldError(turn.Wait)
	}

	a.class = classUnlimited
	l.token = turn.Token
	l.recordGrant(sent, turn.Lasts)
	if !l.hasMinValidity() {
		return a.extendLateWin(ctx)
	}
	return nil
}

// placeMayHaveExpired reports whether the claim has gone unrenewed for about a TTL, by a store whose clock may be
// faster than ours. Its caller may then queue again, like any new caller. A place that ends sooner shows a fault, such
// as lost data, which may have ended the holder's lease too. That caller gets the error.
func (a *attempt) placeMayHaveExpired() bool {
	return a.backend.now().Sub(a.placeRenewed) >= a.request.TTL-a.request.TTL/10
}

// startOver replaces a claim that has ended before the caller had a lease.
func (a *attempt) startOver() {
	_ = a.lease.releaseClaimWithin(gracePeriod)
	a.startClaim()
	a.class = classNew
}

// extendLateWin extends a lease that was won with less than MinValidity left. That happens if the
// answer was slow, or if the lease is bound to a session that was last renewed a while ago.
// It returns nil if enough is left afterwards.
func (a *attempt) extendLateWin(ctx context.Context) error {
	l := a.lease
	r := &l.request
	sent := a.backend.now()
	lasts, err := l.claim.Renew(ctx)
	if errors.Is(err, lockerr.ErrLost) && !a.isResume {
		a.startOver()
		return errWonTooLate
	}
	if err != nil {
		return err
	}
	if lasts-l.driftMargin() < r.MinValidity {
		// Even an instant answer would leave too little, so another try cannot help.
		return fmt.Errorf("%w: the store grants only %v of the TTL of %v", lockerr.ErrBadOption, lasts, r.TTL)
	}
	l.recordGrant(sent, lasts)
	if !l.hasMinValidity() {
		return errWonTooLate
	}
	return nil
}
