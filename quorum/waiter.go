package quorum

import (
	"context"
	"errors"
	"slices"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/shared/report"
	"example.com/redlock/internal/shared/wait"
)

// maxReports bounds what waits for a caller whose OnWait or Observer is slow. The oldest goes.
const maxReports = 16

// waiter is a caller of Acquire or Resume. Its own goroutine runs its OnWait, and tells the
// Observer of its rounds.
type waiter struct {
	op string // as errors name it
	// limit is ctx, with the wait bounded.
	ctx, limit context.Context
	onWait     func(backend.Wait)
	begun      monotime.Instant
	// news holds one if something below has changed.
	news chan struct{}
	// unreturned is the attempt under way, or the lease until the caller has it.
	unreturned *lease

	// The backend's lock guards what follows.
	waits  []backend.Wait  // for onWait
	events []backend.Event // for the Observer
	err    error           // why the attempt has given up
	left   bool            // the line, after a cancel
	// long is nil unless the caller waits without an OnWait. reason is what is in the way then, nil for a holder.
	long   *report.LongWait
	reason error
}

// wait runs the attempt of l until it is won or fails. It returns neither if too little was left
// of the lease when the caller looked.
func (w *waiter) wait(l *lease) (won bool, err error) {
	b := l.backend
	w.unreturned = l
	l.do(client.EventBegin)
	ended := w.limit.Done()
	var overtime <-chan time.Time
	for {
		select {
		case <-w.news:
		case <-ended:
		case <-overtime:
		case <-b.closing.Done():
		}
		stopped := w.limit.Err() != nil || b.isClosed()
		b.lock()
		var wait *backend.Wait
		decided := true
		switch {
		case l.attempt.ValidUntil() != 0:
			won, err = w.accept(l)
		case len(w.waits) > 0 && !stopped: // one at a time: a lease that is won does not wait for the rest
			wait, w.waits, decided = &w.waits[0], w.waits[1:], false
			w.wake()
		case w.err != nil:
			err = w.err
		case stopped && w.overtime(l) > 0:
			ended, overtime, decided = w.ctx.Done(), time.After(w.overtime(l)), false
		case stopped:
			err = w.stop(l)
		default:
			decided = false
		}
		if decided {
			w.unblock()
		}
		events := w.events
		w.events = nil
		b.unlock()
		for _, e := range events {
			b.report.Event(e)
		}
		if decided {
			return won, err
		}
		if wait != nil {
			w.onWait(*wait)
		}
	}
}

// accept makes a lease that was won the caller's. One that has run down meanwhile is given back,
// and nobody hears of it. A handle has no second chance, so any rest will do. The lock is held.
func (w *waiter) accept(l *lease) (won bool, err error) {
	b, r := l.backend, l.attempt.Request()
	switch err := l.check(); {
	case b.isClosed(): // Close has released it
		return false, l.failure(w.op, nil, b.stopReasons(w.ctx, nil)...)
	case err == nil && (r.FormerID != "" || l.attempt.ValidUntil().Sub(b.now) >= r.MinValidity):
		l.waiter = nil
		return true, nil
	case r.FormerID != "":
		return false, err
	}
	b.client.Do(b.now, l.attempt, client.EventRelease)
	return false, nil
}

// overtime returns how much longer the caller stays although its wait is over. The lock is held.
func (w *waiter) overtime(l *lease) time.Duration {
	b := l.backend
	if w.ctx.Err() != nil || b.isClosed() {
		return 0
	}
	return l.attempt.Overtime(b.now.Sub(w.begun))
}

// stop ends the wait, and returns its error. The lock is held, except while the line is left:
// the caller is told whether its place may remain.
func (w *waiter) stop(l *lease) error {
	b, a := l.backend, l.attempt
	v, inLine, queued := a.Verdict(), a.InLine(), a.Queued()
	votes := b.votes(v.Outcomes, v.Reason == client.ReasonHeld)
	b.client.Do(b.now, a, client.EventCancel)
	if inLine {
		w.awaitLeft(l)
	}
	obstacle := reasonOf(v, votes)
	switch {
	case queued && v.Reason == client.ReasonUndecided: // no node was asked
		obstacle = backend.ErrOverloaded
	case w.ctx.Err() != nil && errors.Is(obstacle, backend.ErrNoQuorum): // the nodes have not had their time
		obstacle = nil
	}
	reasons := b.stopReasons(w.ctx, obstacle)
	if queued && v.Reason != client.ReasonUndecided && !b.isClosed() {
		reasons = append(reasons, backend.ErrOverloaded)
	}
	return l.failure(w.op, votes, reasons...)
}

func (w *waiter) awaitLeft(l *lease) {
	b := l.backend
	silence := time.After(b.client.Timeout(b.now, l.attempt.Request().TTL))
	for silent := false; !w.left && !silent; b.lock() {
		b.unlock()
		select {
		case <-w.news:
		case <-silence:
			silent = true
		}
	}
}

// stopReasons says why a wait is over, and what stood in the way. The bound on the wait is no
// error of the caller's.
func (b *Backend) stopReasons(ctx context.Context, obstacle error) []error {
	reasons := wait.Reasons(ctx)
	switch {
	case slices.Contains(reasons, backend.ErrClosed) && b.isClosed():
		return reasons
	case b.isClosed():
		return append(reasons, backend.ErrClosed)
	case obstacle != nil:
		return append(reasons, obstacle)
	case len(reasons) == 0:
		return []error{backend.ErrNoQuorum}
	}
	return reasons
}

// abandon gives back what the call does not return. The caller's OnWait or Observer may have
// panicked, or ended the goroutine: the lease would be renewed for ever.
func (w *waiter) abandon() {
	l := w.unreturned
	if l == nil {
		return
	}
	now := l.backend.lock()
	defer l.backend.unlock()
	w.unblock()
	l.backend.client.Do(now, l.attempt, client.EventCancel)
	l.backend.client.Do(now, l.attempt, client.EventRelease)
}

// hear takes in what the machine tells of the wait. The lock is held.
func (w *waiter) hear(l *lease, what client.EffectKind) {
	b, a := l.backend, l.attempt
	switch what {
	case client.EffectRoundLost:
		if b.report.Observed() && a.Request().FormerID == "" {
			e := backend.Event{Kind: backend.EventAttemptLost, Name: a.Request().Name, Took: b.now.Sub(a.StartedAt()), Err: w.verdict(l)}
			w.events = passOn(w, w.events, e)
		}
	case client.EffectWaiting:
		if w.onWait == nil {
			w.blocked(l)
		} else if a.Tries() > 0 || a.Position() >= 0 {
			w.waits = passOn(w, w.waits, w.describe(l))
		}
	case client.EffectGaveUp:
		w.err = w.verdict(l)
		w.wake()
	case client.EffectLeftLine:
		w.left = true
		w.wake()
	}
}

// passOn appends to what the caller's goroutine is to pass on.
func passOn[T any](w *waiter, reports []T, r T) []T {
	w.wake()
	return append(reports[max(len(reports)+1-maxReports, 0):], r)
}

func (w *waiter) wake() {
	select {
	case w.news <- struct{}{}:
	default: // it has not looked since the last time
	}
}

// verdict is the error of an attempt that has not won so far. The lock is held.
func (w *waiter) verdict(l *lease) *backend.QuorumError {
	v := l.attempt.Verdict()
	votes := l.backend.votes(v.Outcomes, v.Reason == client.ReasonHeld)
	return l.failure(w.op, votes, reasonOf(v, votes))
}

// describe says what stands in the way. The lock is held.
func (w *waiter) describe(l *lease) backend.Wait {
	v, err := l.attempt.Verdict(), w.verdict(l)
	wait := backend.Wait{
		Attempts: max(l.attempt.Tries(), 1), Position: l.attempt.Position(), Owner: v.Owner, Readers: v.Readers,
		Kept: v.Kept, Remaining: v.Remaining, Err: err,
	}
	for _, vote := range err.Votes {
		if vote.Outcome == backend.OutcomeQuarantined {
			wait.Quarantined = append(wait.Quarantined, vote.Node)
		}
	}
	return wait
}
