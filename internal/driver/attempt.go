package driver

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/option"
	"example.com/redlock/internal/shared/report"
	"example.com/redlock/internal/shared/wait"
)

// phase is what an attempt does next. attempt.run makes every transition:
//
//	from          to            when
//	phaseTrying   phaseWon      the store granted the lock, and the caller still wants it
//	phaseTrying   phaseWaiting  the lock is held and the caller may wait, or locks are paused and FailFast is off
//	phaseTrying   phaseOutage   the store gave no usable answer, and neither ConnectWait nor FailFast ends the call
//	phaseTrying   phaseFailed   in every other case, and if the try outlasts the caller's deadline
//	phaseWaiting  phaseTrying   the claim was woken, or the next try is due
//	phaseWaiting  phaseFailed   the caller's ctx or Wait ended, or EndWaits was called
//	phaseOutage   phaseTrying   the back-off is over, and health.awaitRetry lets the attempt retry
//	phaseOutage   phaseFailed   as from phaseWaiting, or the store is still down at the first probe after ConnectWait
type phase int

const (
	phaseTrying  phase = iota // sends one try: see try.go
	phaseWaiting              // waits in the queue for its turn: see wait.go
	phaseOutage               // waits for the store to come back: see wait.go
	phaseWon                  // final: the caller gets the lease
	phaseFailed               // final: the claim is undone, and the caller gets an error
)

// attempt is one call of Acquire or Resume, from its first try until it wins or fails.
// Only the caller's goroutine uses it, except for obstacle, and for what a request in flight changes.
type attempt struct {
	backend *Backend
	// op names the call in errors: "acquire" or "resume".
	op string
	// isResume is set for a takeover of the lease of a handle.
	isResume bool
	// quiet hides the attempt and its lease from the Observer. Doctor sets it.
	quiet bool
	// trace reports the end of the lease. It is nil if the attempt is quiet, or there is no Observer.
	trace *report.Trace
	// newClaim is Store.Claim, or Mover.Adopt for a takeover.
	newClaim claimFunc
	// request is also in lease, but a try in flight may replace that.
	request contract.Request
	start   time.Time

	// sending counts the try in flight, which changes the next four fields. It may outlast a caller
	// that has a deadline.
	sending sync.WaitGroup
	// lease has the claim. It is replaced if the claim expires before the caller gets it.
	lease *lease
	// claimSent is set once Try was called on the claim. Until then there is nothing to undo.
	claimSent bool
	// placeRenewed is when the latest Try that renewed the place was sent. Before that, it is the time of the first Try.
	placeRenewed monotime.Instant
	// class selects the limit that the next try is subject to. See tryClass for the exception.
	class requestClass

	// tries counts all tries.
	tries int
	// failures counts the latest tries that have met an outage in a row. It is 0 outside an outage.
	failures int
	// outageStart is when the outage began. It is valid while failures > 0.
	outageStart time.Time
	// firstFailure is when the first of those tries ended.
	firstFailure time.Time
	// tryStart is when the last try began.
	tryStart time.Time
	// turn is the store's answer to the last Try.
	turn Turn
	// err is the result of the last try: nil if it won, an ErrHeld if the claim has to wait.
	err error
	// suspension describes a suspension since the store last confirmed the place in the queue, or is empty.
	suspension string
	// triesBeforeSuspension is what tries was at that time.
	triesBeforeSuspension int

	// part is nil for an ordinary call.
	part *report.Part
	// logName is the name under which a long wait is logged, or empty if it is not logged.
	logName string
	// longWait logs a wait that takes long. It is nil unless the caller waits and has a logName.
	longWait *report.LongWait
	// obstacle is the reason for the wait. The timer of longWait reads it on another goroutine.
	obstacle atomic.Pointer[report.Obstacle]
}

// Acquire implements engine.Backend. If its place in the queue ends, it queues again or fails with ErrLost:
// see placeMayHaveExpired.
func (b *Backend) Acquire(ctx context.Context, r contract.Request) (contract.Lease, error) {
	a := &attempt{backend: b, op: "acquire", newClaim: b.store.Claim, class: classNew}
	return a.acquire(ctx, r)
}

// acquire checks r, and runs the attempt between the events of its beginning and its end.
func (a *attempt) acquire(ctx context.Context, r contract.Request) (contract.Lease, error) {
	b := a.backend
	if err := cmp.Or(b.CheckName(r.Name), option.CheckTimes(r, b.Limits(), b.cfg.common.Drift)); err != nil {
		return nil, err
	}
	r.MinValidity = option.LeastValidity(r)
	a.part = report.PartOf(ctx)
	a.logName = a.part.LogName(r)
	if a.quiet {
		return a.awaitLease(ctx, r)
	}
	return b.report.Acquire(ctx, r.Name, a.part, b.clock, func(trace *report.Trace) (contract.Lease, error) {
		a.trace = trace
		return a.awaitLease(ctx, r)
	})
}

// awaitLease runs the attempt to its end, and returns the lease if it has won.
func (a *attempt) awaitLease(ctx context.Context, r contract.Request) (contract.Lease, error) {
	b := a.backend
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(b.waits, func() { cancel(lockerr.ErrClosed) })()
	if b.waits.Err() != nil { // AfterFunc uses another goroutine
		cancel(lockerr.ErrClosed)
	}
	if ctx.Err() != nil {
		return nil, b.opError(ctx, a.op, r.Name, cmp.Or(context.Cause(b.closing), b.health.currentFailure()))
	}
	if err := b.track(); err != nil {
		return nil, b.opError(ctx, a.op, r.Name, err)
	}
	defer b.inFlight.Done()

	if err := b.stillDown(ctx, r.Name); err != nil {
		return nil, b.opError(ctx, a.op, r.Name, cmp.Or(context.Cause(b.closing), err))
	}
	a.start = time.Now()
	a.request = r
	a.startClaim()
	if err := a.runOrUndo(ctx); err != nil {
		return nil, err
	}
	a.lease.becomeHeld()
	return a.lease, nil
}

// startClaim gives the attempt a new claim, in a lease that is not held yet. It sends nothing.
func (a *attempt) startClaim() {
	a.lease = a.backend.newLease(a.request, a.newClaim)
	a.lease.trace = a.trace
	a.claimSent = false
}

// runOrUndo runs the attempt and returns nil if it has won. Otherwise it undoes the claim, and
// returns the caller's error.
func (a *attempt) runOrUndo(ctx context.Context) error {
	var failure *backend.QuorumError
	won := false
	// The undo is deferred, because OnWait and the Observer may panic or end the goroutine.
	defer func() {
		a.longWait.Stop()
		if won {
			return
		}
		mayRemain := a.undoOnTime(ctx)
		if failure != nil {
			failure.MayRemain = mayRemain
		}
	}()
	won = a.run(ctx)
	if won {
		return nil
	}
	a.settleError(ctx)
	failure = a.currentError(ctx)
	return failure
}

// settleError replaces the result of the last try if more is known of why the attempt has failed.
func (a *attempt) settleError(ctx context.Context) {
	if ctx.Err() != nil && !isOutage(a.err) && !isRefusal(a.err) {
		a.err = cmp.Or(a.backend.health.currentFailure(), a.err)
	}
	waitedOut := a.inOutage() && !time.Now().Before(a.outageDeadline())
	a.err = settleReadOnly(a.err, waitedOut)
	// A connection may not survive a suspension, but an outage that outlasts the first try has another cause.
	if a.suspension != "" && a.tries == a.triesBeforeSuspension+1 && a.err != nil && !errors.Is(a.err, lockerr.ErrHeld) {
		a.err = afterSuspension(a.err, a.suspension)
	}
}

// run moves the attempt through its phases, and reports whether it has won.
func (a *attempt) run(ctx context.Context) bool {
	// Two contexts bound the attempt. Both end with ctx.
	//   - waitCtx ends after Request.Wait. No further try starts then.
	//   - queueCtx ends a grace period later. Until then a try that has started may still wait in
	//     the limiter's queue.
	queueCtx, waitCtx := ctx, ctx
	if wait := a.request.Wait; wait > 0 {
		var cancelQueue, cancelWait func()
		queueCtx, cancelQueue = context.WithTimeout(queueCtx, max(wait, wait+gracePeriod)) // the sum may overflow
		defer cancelQueue()
		waitCtx, cancelWait = context.WithTimeout(queueCtx, wait)
		defer cancelWait()
	}

	next := phaseTrying
	for {
		switch next {
		case phaseTrying:
			if !a.try(ctx, queueCtx, waitCtx) {
				return false
			}
			next = a.phaseAfterTry(ctx)
		case phaseWaiting:
			next = a.waitForTurn(waitCtx)
		case phaseOutage:
			next = a.waitForStore(waitCtx)
		case phaseWon:
			return true
		case phaseFailed:
			return false
		}
	}
}

// phaseAfterTry decides from the result of the last try how the attempt goes on. ctx is the caller's.
func (a *attempt) phaseAfterTry(ctx context.Context) phase {
	r := &a.request
	switch {
	case a.err == nil:
		// A takeover has used up its handle, so its caller gets the lease even after ctx or the waits have ended.
		cancelled := !a.isResume && (ctx.Err() != nil || a.backend.waits.Err() != nil)
		if cancelled || a.backend.closing.Err() != nil {
			return phaseFailed
		}
		return phaseWon
	case a.tries == r.MaxAttempts: // never true for 0, which means no bound
		return phaseFailed
	case a.inOutage() && a.backend.failsFast(ctx, a.firstFailure, a.tryStart, a.err):
		return phaseFailed
	case a.inOutage():
		if time.Now().Before(a.outageDeadline()) {
			return phaseOutage
		}
		return phaseFailed
	case errors.Is(a.err, lockerr.ErrHeld) && !r.NoWait:
		return phaseWaiting
	case pauseOf(a.err) != nil && !a.backend.cfg.failFast:
		return phaseWaiting
	default:
		return phaseFailed
	}
}

// inOutage reports whether the last try has met an outage.
func (a *attempt) inOutage() bool { return a.failures > 0 }

// outageDeadline returns the time from which a failed try ends the attempt, if the present outage lasts.
func (a *attempt) outageDeadline() time.Time {
	connectWait := a.backend.cfg.common.ConnectWait
	end := a.outageStart.Add(connectWait)
	if isTimeout(a.err) { // a store that is between two dials fails at once
		return end
	}
	return end.Add(redialBackoff(connectWait))
}

// currentError returns the error that the caller would get if the attempt failed now.
func (a *attempt) currentError(ctx context.Context) *backend.QuorumError {
	b := a.backend
	e := b.opError(ctx, a.op, a.request.Name, cmp.Or(context.Cause(b.closing), a.err, context.Cause(b.waits)))
	if errors.Is(a.err, lockerr.ErrHeld) {
		e.Votes = b.refusedVotes(a.turn.Wait, true)
		e.Votes[0].Since = a.turn.HeldSince
	}
	return e
}

// undoOnTime is undo, but continues in the background if the caller's deadline passes.
func (a *attempt) undoOnTime(ctx context.Context) (mayRemain bool) {
	a.backend.inFlight.Add(1)
	mayRemain, done := wait.OnTime(ctx, func() bool {
		defer a.backend.inFlight.Done()
		a.sending.Wait()
		return a.undo(ctx)
	})
	return mayRemain || !done
}

// undo releases the place or the lease of a failed attempt, and closes its claim. It reports
// whether something may remain in the store.
func (a *attempt) undo(ctx context.Context) (mayRemain bool) {
	l := a.lease
	if !a.claimSent {
		l.claim.Close()
		return false
	}
	if a.isResume {
		// A failed takeover releases nothing. The owner of the handle was told until when the lock
		// is held, and may rely on that.
		l.claim.Close()
		return a.err == nil || isOutage(a.err)
	}
	if a.backend.cfg.failFast && a.inOutage() {
		l.releaseInBackground(l.dropRequest(), true)
		return true
	}
	timeout := gracePeriod
	if ctx.Err() == nil && l.request.NoWait && errors.Is(a.err, lockerr.ErrHeld) {
		// This caller may try again at once, and a leftover place would be in its way.
		timeout = releaseTimeout
	}
	return isOutage(l.releaseClaimWithin(timeout))
}
