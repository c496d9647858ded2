package driver

import (
	"cmp"
	"context"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/monotime/hostclock"
	"example.com/redlock/internal/shared/report"
)

// onWaitInterval is how often a waiting attempt calls Request.OnWait.
const onWaitInterval = time.Second

// waitForTurn waits in the queue until the claim is woken or the next try is due. It returns the next phase.
func (a *attempt) waitForTurn(ctx context.Context) phase {
	a.suspension = ""
	if err := a.sleep(ctx, a.pollInterval(), a.lease.woken); err != nil {
		return phaseFailed
	}
	return phaseTrying
}

// pollInterval returns how long a waiter that is not woken waits before its next try.
func (a *attempt) pollInterval() time.Duration {
	if pause := pauseOf(a.err); pause != nil {
		return pause.pollInterval()
	}
	r := &a.request
	// Each try renews the place in the queue, which would expire after a TTL.
	renewPlace := r.TTL / 3
	if r.MaxAttempts > 0 {
		// A caller that limits its tries expects them in short succession.
		return min(backoff(a.tries), renewPlace)
	}
	unprompted := r.TTL
	if r.OnWait != nil && a.turn.Wait.Position != 0 {
		// A hand-over wakes only the first waiter. The others must ask, or OnWait would report an earlier holder.
		unprompted = onWaitInterval
	}
	return min(max(cmp.Or(a.turn.Again, unprompted), time.Millisecond), renewPlace)
}

// waitForStore backs off after a try that has met an outage. Then it waits until the store is up,
// or the next try may be the probe. It returns the next phase.
func (a *attempt) waitForStore(ctx context.Context) phase {
	failFast := a.backend.cfg.failFast
	deadline := a.outageDeadline()
	delay := backoff(a.failures - 1)
	if !failFast {
		delay = min(delay, time.Until(deadline))
	} else if left := confirmOutage - time.Since(a.firstFailure); left > 0 {
		delay = min(delay, left)
	}
	// Wakes are ignored here: a store that wakes the claim at every failure would make it spin.
	if err := a.sleep(ctx, delay, nil); err != nil {
		return phaseFailed
	}
	if failFast {
		return phaseTrying // its few tries do not wait for their turn as the probe
	}
	h := a.backend.health
	// The probes of a silent store are in flight most of the time, and one more would cost a whole timeout.
	if !isTimeout(a.err) {
		deadline = deadline.Add(h.probeWait(a.backend.cfg.common.ConnectWait, time.Until(deadline)))
	}
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	if err := h.awaitRetry(ctx, &h.otherProbes, a.lease.requestTimeout()); err != nil {
		return phaseFailed
	}
	return phaseTrying
}

// sleep waits for d, or for a signal on woken, which may be nil. It reports the wait at the start
// and at every onWaitInterval. It returns ctx.Err() if ctx ends first.
func (a *attempt) sleep(ctx context.Context, d time.Duration, woken <-chan struct{}) error {
	end := time.Now().Add(d)
	for ctx.Err() == nil {
		a.reportWait()
		left := time.Until(end)
		step := min(left, onWaitInterval)
		alarm := a.backend.clock.Alarm(a.backend.clock.Now().Add(max(step, 0)))
		select {
		case <-woken:
			a.noteSuspension(alarm)
			return nil
		case <-time.After(step):
			a.noteSuspension(alarm)
			if left <= onWaitInterval {
				return nil
			}
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// noteSuspension records a suspension that has delayed alarm, because the connections may not have survived it.
func (a *attempt) noteSuspension(alarm *hostclock.Alarm) {
	a.backend.now() // notices a suspension of the machine
	if suspension := a.backend.clock.Suspension(alarm, a.request.TTL); suspension != "" {
		a.suspension, a.triesBeforeSuspension = suspension, a.tries
	}
}

// reportWait passes the reason for the wait to the caller's OnWait. With a logName it leaves
// the reason for longWait, which logs it if the wait takes long or the caller expects none.
func (a *attempt) reportWait() {
	r := &a.request
	w := a.turn.Wait
	if a.inOutage() {
		w = backend.Wait{Position: -1} // neither the holder nor the position is known now
	}
	pause := pauseOf(a.err)
	if pause != nil {
		w = backend.Wait{Position: -1, Remaining: pause.Left, Quarantined: []string{a.backend.store.Name()}}
	}
	a.part.Waiting()
	if r.OnWait != nil && (!a.isResume || pause != nil) {
		w.Attempts = a.tries
		w.Err = a.currentError(context.Background())
		r.OnWait(w)
	}
	if a.logName == "" {
		return
	}

	var obstacle report.Obstacle
	if a.logName == r.Name { // the holder of a part does not hold the whole
		obstacle.Holder = backend.Status{Owner: w.Owner, Readers: w.Readers}
	}
	if a.inOutage() || pause != nil {
		obstacle.Reason = a.currentError(context.Background())
	}
	a.obstacle.Store(&obstacle)
	if r.NoWait && !a.backend.cfg.failFast {
		a.longWait = a.backend.report.TryWaits(a.longWait, a.logName, obstacle.Reason)
	} else if a.longWait == nil {
		latest := func() report.Obstacle { return *a.obstacle.Load() }
		a.longWait = a.backend.report.WatchWait(a.logName, time.Since(a.start), latest)
	}
}
