package driver

import (
	"context"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/report"
)

// wakeDelay is the time from a holder's wake to the renewal that answers it. The wake may be a late
// one that was meant for the wait. A holder that releases within the delay sends nothing for it.
const wakeDelay = 20 * time.Millisecond

// renewAfter is how long after a grant for lasts the next renewal is due. Two thirds are left for retries.
func renewAfter(lasts time.Duration) time.Duration { return lasts / 3 }

// wake is called by the claim, on any goroutine, when it may have won or been lost. It makes a
// waiter try again, and a holder renew early.
func (l *lease) wake() {
	select {
	case l.woken <- struct{}{}:
	default: // an earlier wake is still pending
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.resetTimerLocked()
}

// resetTimerLocked sets the timer of a held lease to the earliest of three instants: the end of the
// validity, the next check for a suspension of the machine, and the next renewal.
func (l *lease) resetTimerLocked() {
	if l.state != leaseHeld {
		return
	}
	now := l.backend.clock.Now()
	due := min(l.validUntil, now.Add(report.WatchEvery))
	if l.mayStartRenewalLocked() {
		// A wake does not hasten a retry, because a store may wake the claim at every failure.
		wakePending := len(l.woken) > 0
		if wakePending && !l.renewalFailed {
			l.renewAt = min(l.renewAt, now.Add(wakeDelay))
		}
		due = min(due, l.renewAt)
	}
	if now < l.validUntil { // otherwise the overdue alarm has yet to explain the loss
		l.alarm.Store(l.backend.clock.Alarm(due))
	}
	l.backend.clock.StartTimer(due, func(d time.Duration) { l.timer.Reset(d) })
}

// mayStartRenewalLocked reports whether renewal is on, none is in flight, and Close has not started.
func (l *lease) mayStartRenewalLocked() bool {
	return !l.noRenew && l.cancelRenewal == nil && l.backend.closing.Err() == nil
}

// onTimer loses the lease if its validity has passed, and renews it if that is due. The timer keeps
// running during the renewal, so a store that hangs cannot delay the report of a loss.
func (l *lease) onTimer() {
	if l.checkHeld() != nil {
		return
	}
	ctx, isRetry := l.startRenewalIfDue()
	if ctx == nil {
		return
	}
	if isRetry {
		h := l.backend.health
		// This fails only once the lease has ended or the backend is closed. Extend fails then, too.
		_ = h.awaitRetry(ctx, &h.renewalProbes, l.requestTimeout())
	}
	err := l.Extend(ctx)
	l.finishRenewal(err)
}

// startRenewalIfDue marks a renewal as in flight and returns its context, or nil if none is due.
// isRetry reports whether the renewal before it has failed. The timer is reset in either case.
func (l *lease) startRenewalIfDue() (ctx context.Context, isRetry bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mayStartRenewalLocked() && l.backend.now() >= l.renewAt {
		ctx, l.cancelRenewal = context.WithCancel(l.backend.closed)
	}
	l.resetTimerLocked()
	return ctx, l.renewalFailed
}

// finishRenewal ends the renewal in flight, and schedules a retry if it has failed with err.
// After a success, recordGrant has already scheduled the next renewal.
func (l *lease) finishRenewal(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		now := l.backend.now()
		l.renewalFailed = true
		l.renewAt = now.Add(renewalRetryDelay(l.validUntil.Sub(now), l.request.TTL))
	}
	l.cancelRenewal()
	l.cancelRenewal = nil
	l.resetTimerLocked()
}

// renewalRetryDelay returns the delay after a failed renewal of a lease with so much validity left.
// It shrinks as the end comes near. It has a lower bound, or many leases would saturate the
// processor just when their contexts must end on time.
func renewalRetryDelay(left, ttl time.Duration) time.Duration {
	shortest := max(ttl/100, time.Millisecond)
	return min(max(left/16, shortest), time.Second)
}

// Extend implements contract.Lease. The timer's renewals use it too. It bypasses the limiter, so
// that a holder never queues behind other callers.
func (l *lease) Extend(ctx context.Context) error {
	b := l.backend
	start := b.now()
	err := b.health.callWithTimeout(ctx, l.requestTimeout(), l.sendExtend)
	held := l.recordExtendResult(err)
	err = b.opErrorOrNil(ctx, "extend", l.request.Name, err)
	switch {
	case err == nil:
		l.emit(backend.EventExtended, b.now().Sub(start), nil)
	case held: // a loss has its own event
		l.emit(backend.EventExtendFailed, b.now().Sub(start), err)
	}
	return err
}

// sendExtend calls Claim.Renew once, and moves the expiry if the store confirms in time.
func (l *lease) sendExtend(ctx context.Context) error {
	var lasts time.Duration
	sent := l.backend.now()
	request := func() (err error) {
		// This request answers the wakes so far. A later wake needs another.
		select {
		case <-l.woken:
		default:
		}
		lasts, err = l.claim.Renew(ctx)
		return err
	}
	onSuccessLocked := func() {
		l.renewalFailed = false
		l.recordGrant(sent, lasts)
		l.resetTimerLocked()
	}
	return l.sendWhileHeld(ctx, request, onSuccessLocked)
}

// recordExtendResult stores the result of an extension if the lease is still held, and reports whether it is.
func (l *lease) recordExtendResult(err error) (held bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.checkHeldLocked() != nil {
		return false
	}
	l.extendErr = err
	l.lastFailure.Store(new(rewordTimeout(err, l.backend.cfg.logins)))
	return true
}

// StopRenewal implements contract.Lease.
func (l *lease) StopRenewal() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.checkHeldLocked() == nil { // a lease that has expired already did not do so for this reason
		l.noRenew = true
	}
}
