package quorum

import (
	"context"
	"errors"
	"slices"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/report"
	"example.com/redlock/internal/shared/wait"
)

// maxQueuedReports bounds each of a waiter's queues, in case its OnWait or the Observer is slow.
const maxQueuedReports = 16

// waiter is one call of Acquire or Resume. The machine runs the voting rounds, on whichever goroutine delivers an
// input. The caller's goroutine only waits for the result, and runs the user's callbacks.
type waiter struct {
	// op names the call in errors.
	op string
	// ctx is the caller's context, until endIfClosing replaces it.
	ctx context.Context
	// waitCtx is ctx, bounded by Request.Wait.
	waitCtx context.Context
	onWait  func(backend.Wait)
	trace   *report.Trace
	began   monotime.Instant
	// part is nil for an ordinary call.
	part *report.Part
	// logName is the name under which a long wait is logged, or empty if it is not logged.
	logName string
	// changed signals the caller's goroutine to look at the attempt and at the fields below.
	changed chan struct{}
	// unreturned is the lease of the current attempt, until the call returns it: see abandon.
	unreturned *lease

	// Backend.mu guards the fields below.

	// waits are queued for onWait.
	waits []backend.Wait
	// events are queued for the Observer.
	events []backend.Event
	// err is why the attempt has given up.
	err error
	// leftQueue is set when the nodes have answered the request to leave the queue, or timed out.
	leftQueue bool
	// longWait logs a long wait. It is nil unless the caller waits and has a logName.
	longWait *report.LongWait
	// obstacle is what longWait logs. It is nil if the caller waits for a holder.
	obstacle error
}

// waitStep is what the caller's goroutine does after checking its attempt. The zero value means to continue waiting.
type waitStep struct {
	// done ends runAttempt, which returns won and err.
	done bool
	won  bool
	err  error
	// wait, unless nil, is passed to OnWait.
	wait *backend.Wait
	// overtime, if set, fires at the end of the extra time that the caller gets after Request.Wait has expired.
	overtime <-chan time.Time
}

// runAttempt begins the attempt of l, and blocks until it is won or has failed. It returns false
// and no error if the lease was won, but had too little validity left when this goroutine saw it.
func (w *waiter) runAttempt(l *lease) (won bool, err error) {
	b := l.backend
	readReply := b.expectReply()
	l.submit(client.EventBegin)
	readReply()
	if b.waits.Err() != nil { // EndWaits may have come before the attempt began
		w.signal()
	}
	ctxDone := w.waitCtx.Done()
	var overtime <-chan time.Time
	for {
		select {
		case <-w.changed:
		case <-ctxDone:
		case <-overtime:
		}
		w.endIfClosing(b)
		stopped := w.waitCtx.Err() != nil || w.ctx.Err() != nil

		b.lockAndReadClock()
		step := w.nextStep(l, stopped)
		if step.done {
			w.stopLongWait()
		}
		events := w.events
		w.events = nil
		b.flushAndUnlock()

		for _, e := range events {
			w.trace.Event(e)
		}
		switch {
		case step.done:
			return step.won, step.err
		case step.wait != nil:
			w.onWait(*step.wait)
		case step.overtime != nil:
			ctxDone = w.ctx.Done()
			overtime = step.overtime
		}
	}
}

// endIfClosing makes EndWaits and Close look like the end of the caller's context, with the cause ErrClosed. Deriving
// that context in advance would slow down every call.
func (w *waiter) endIfClosing(b *Backend) {
	if b.waits.Err() != nil {
		ctx, cancel := context.WithCancelCause(w.ctx)
		cancel(lockerr.ErrClosed)
		w.ctx = ctx
	}
}

// nextStep looks at the attempt, and decides what the caller's goroutine does next. stopped is set
// if the wait has run out, ctx has ended or EndWaits was called. b.mu is held.
func (w *waiter) nextStep(l *lease, stopped bool) waitStep {
	if l.attempt.ValidUntil() != 0 { // a round was won
		won, err := w.deliver(l)
		return waitStep{done: true, won: won, err: err}
	}
	if len(w.waits) > 0 && !stopped {
		// Report one wait at a time, so that a lease won meanwhile is not delayed by the remaining OnWait calls.
		next := &w.waits[0]
		w.waits = w.waits[1:]
		w.signal()
		return waitStep{wait: next}
	}
	if w.err != nil {
		return waitStep{done: true, err: w.err}
	}
	if !stopped {
		return waitStep{}
	}
	if extra := w.overtime(l); extra > 0 {
		return waitStep{overtime: time.After(extra)}
	}
	return waitStep{done: true, err: w.cancelAttempt(l)}
}

// deliver hands the caller a lease that was won, if it still has MinValidity left. Otherwise it
// releases the lease unreported and returns false, so that the caller tries again. A handle works
// only once, so for Resume any validity will do, and a loss is an error. b.mu is held.
func (w *waiter) deliver(l *lease) (won bool, err error) {
	b, r := l.backend, l.attempt.Request()
	err = l.checkHeld()
	if b.waits.Err() != nil {
		b.machine.Do(b.now, l.attempt, client.EventRelease) // Close may have released it already
		w.endIfClosing(b)
		return false, l.failure(w.op, nil, b.stopReasons(w.ctx, nil)...)
	}
	if r.HandleID == "" {
		left := l.attempt.ValidUntil().Sub(b.now)
		if err != nil || left < r.MinValidity {
			b.machine.Do(b.now, l.attempt, client.EventRelease)
			return false, nil
		}
	}
	if err != nil {
		return false, err
	}
	l.waiter = nil
	return true, nil
}

// overtime returns how much longer the caller waits after Request.Wait has run out, for instance
// to finish its first round. There is none after a cancel or EndWaits. b.mu is held.
func (w *waiter) overtime(l *lease) time.Duration {
	b := l.backend
	if w.ctx.Err() != nil {
		return 0
	}
	return l.attempt.Overtime(b.now.Sub(w.began))
}

// cancelAttempt ends an attempt whose caller has stopped waiting, and returns the caller's error.
// b.mu is held, but is released while the caller leaves the queue.
func (w *waiter) cancelAttempt(l *lease) error {
	b, a := l.backend, l.attempt
	// The error describes the attempt as it was before the cancel.
	verdict := a.Verdict()
	votes := b.verdictVotes(verdict)
	inQueue := a.InQueue()
	delayed := a.AwaitsRound() // the process has too many rounds in flight
	b.machine.Do(b.now, a, client.EventCancel)
	if inQueue {
		w.awaitLeftQueue(l)
	}

	undecided := verdict.Reason == client.ReasonUndecided
	obstacle := reasonOf(verdict, votes)
	ctxEnded := w.ctx.Err() != nil
	demotion := b.demotionError()
	switch {
	case demotion != nil && !errors.Is(demotion, lockerr.ErrNoQuorum): // these nodes have never been masters
		obstacle = demotion
	case delayed && undecided: // no node was asked
		obstacle = lockerr.ErrOverloaded
	case ctxEnded && b.knowsOutage(verdict.Outcomes): // the verdict may date from before the outage
		obstacle = lockerr.ErrNoQuorum
		b.replaceVotesOfDownNodes(votes)
	case ctxEnded && errors.Is(obstacle, lockerr.ErrNoQuorum) && !verdict.Paused: // ctx ended before the nodes timed out
		obstacle = nil
	}
	reasons := b.stopReasons(w.ctx, obstacle)
	if delayed && !undecided && !b.isClosed() {
		reasons = append(reasons, lockerr.ErrOverloaded)
	}
	return l.failure(w.op, votes, reasons...)
}

// awaitLeftQueue waits, for one node timeout at most, until the nodes have removed the caller's
// place. The caller's error can then say whether a place may remain. b.mu is held on entry and on
// return, but not in between.
func (w *waiter) awaitLeftQueue(l *lease) {
	b := l.backend
	timeout := time.After(wait.Limit(w.ctx, b.machine.Timeout(b.now, l.attempt.Request().TTL)))
	timedOut := false
	for !w.leftQueue && !timedOut {
		b.flushAndUnlock()
		select {
		case <-w.changed:
		case <-timeout:
			timedOut = true
		}
		b.lockAndReadClock()
	}
}

// stopReasons returns the reasons for a call that has stopped waiting: the error of ctx if that
// has ended, and then ErrClosed or the obstacle. Without any of these the reason is ErrNoQuorum.
// Pass the caller's own ctx: a Request.Wait that has run out is not reported as a context error.
func (b *Backend) stopReasons(ctx context.Context, obstacle error) []error {
	reasons := wait.Reasons(ctx)
	switch {
	case slices.Contains(reasons, lockerr.ErrClosed) && b.isClosed():
		return reasons
	case b.isClosed():
		return append(reasons, lockerr.ErrClosed)
	case obstacle != nil:
		return append(reasons, obstacle)
	case len(reasons) == 0:
		return []error{lockerr.ErrNoQuorum}
	}
	return reasons
}

// abandon ends an attempt whose lease the caller did not get. It runs deferred on every exit, also
// if OnWait or the Observer panics or ends the goroutine, because the lease would otherwise be renewed forever.
// EventCancel ends a wait, and EventRelease a lease that was won. Each does nothing otherwise.
func (w *waiter) abandon() {
	l := w.unreturned
	if l == nil {
		return
	}
	b := l.backend
	b.lockAndReadClock()
	defer b.flushAndUnlock()
	w.stopLongWait()
	b.machine.Do(b.now, l.attempt, client.EventCancel)
	b.machine.Do(b.now, l.attempt, client.EventRelease)
}

// handleEffect records an effect of an attempt that has not been won, and signals the caller's
// goroutine if that has something to do. b.mu is held.
func (w *waiter) handleEffect(l *lease, kind client.EffectKind) {
	b, a := l.backend, l.attempt
	switch kind {
	case client.EffectRoundLost:
		if b.reporter.Observed() && a.Request().HandleID == "" {
			e := backend.Event{Kind: backend.EventAttemptLost, Took: b.now.Sub(a.StartedAt()), Err: w.verdictError(l)}
			w.events = appendBounded(w.events, e)
			w.signal()
		}
	case client.EffectWaiting:
		w.part.Waiting()
		if w.logName != "" {
			w.watchLongWait(l)
		}
		if w.onWait != nil && (a.Tries() > 0 || a.Position() >= 0) { // until then there is nothing to report
			w.waits = appendBounded(w.waits, w.describeWait(l))
			w.signal()
		}
	case client.EffectGaveUp:
		w.err = w.finalError(l)
		w.signal()
	case client.EffectLeftQueue:
		w.leftQueue = true
		w.signal()
	}
}

// appendBounded appends item to queue. It drops the oldest item if the queue would otherwise exceed maxQueuedReports.
func appendBounded[T any](queue []T, item T) []T {
	excess := max(len(queue)+1-maxQueuedReports, 0)
	return append(queue[excess:], item)
}

// signal makes the caller's goroutine look at its attempt. It never blocks.
func (w *waiter) signal() {
	select {
	case w.changed <- struct{}{}:
	default: // a signal is pending already
	}
}

// verdictError returns why the attempt has not won so far, with each node's vote. b.mu is held.
func (w *waiter) verdictError(l *lease) *backend.QuorumError {
	verdict := l.attempt.Verdict()
	votes := l.backend.verdictVotes(verdict)
	return l.failure(w.op, votes, reasonOf(verdict, votes))
}

// finalError is verdictError for an attempt that has given up. b.mu is held.
func (w *waiter) finalError(l *lease) *backend.QuorumError {
	b, err := l.backend, w.verdictError(l)
	connectWaitOver := errors.Is(err, lockerr.ErrNoQuorum) && b.now.Sub(w.began) >= b.cfg.ConnectWait
	if demotion := b.demotionError(); demotion != nil && (connectWaitOver || wait.IsReplica(err)) {
		err.Reasons = []error{demotion}
	}
	return err
}

// describeWait returns the argument for OnWait: what the caller waits for. b.mu is held.
func (w *waiter) describeWait(l *lease) backend.Wait {
	verdict := l.attempt.Verdict()
	err := w.verdictError(l)
	info := backend.Wait{
		Attempts:  max(l.attempt.Tries(), 1),
		Position:  l.attempt.Position(),
		Owner:     verdict.Owner,
		Readers:   verdict.Readers,
		Kept:      verdict.Kept,
		Disputed:  verdict.Disputed,
		Remaining: verdict.Remaining,
		Err:       err,
	}
	for _, vote := range err.Votes {
		if vote.Outcome == backend.OutcomeQuarantined {
			info.Quarantined = append(info.Quarantined, vote.Node)
		}
	}
	return info
}
