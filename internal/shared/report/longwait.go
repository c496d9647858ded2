package report

import (
	"fmt"
	"time"

	"example.com/redlock/backend"
)

// LongAfter is how long a caller waits before that is logged.
const LongAfter = 5 * time.Second

// LongWait logs why a caller is waiting, once it has waited for LongAfter. Callers that wait for the
// same lock at the same time share one log line.
type LongWait struct {
	reporter *Reporter
	waitKey
	// timer is nil if the LongWait comes from TryWaits, which logs immediately.
	timer *time.Timer

	// Reporter.mu guards the fields below.

	// counted is set while the caller counts in Reporter.longWaiters.
	counted bool
	stopped bool
}

// waitKey identifies the callers that share a log line.
type waitKey struct {
	name string
	try  bool
}

// Obstacle is what a caller waits for: Reason or, if that is nil, Holder. Both may be unknown.
type Obstacle struct {
	Reason error
	Holder backend.Status
}

// WatchWait starts the timer for a caller that has been waiting for waited. It calls obstacle at
// most once, from another goroutine and with no lock held.
func (r *Reporter) WatchWait(name string, waited time.Duration, obstacle func() Obstacle) *LongWait {
	w := &LongWait{reporter: r, waitKey: waitKey{name: name}}
	w.timer = time.AfterFunc(LongAfter-waited, func() {
		first := w.markLong()
		if first {
			w.log("redlock: still waiting for a lock", obstacle())
		}
	})
	return w
}

// TryWaits immediately logs why a call that normally does not block, such as TryAcquire, has to wait for
// the store. The result replaces previous, which is the call's current LongWait or nil. Repeating
// TryWaits for the same call logs nothing more.
func (r *Reporter) TryWaits(previous *LongWait, name string, reason error) *LongWait {
	if previous != nil && previous.try {
		return previous
	}
	previous.Stop()
	w := &LongWait{reporter: r, waitKey: waitKey{name: name, try: true}}
	first := w.markLong()
	if first {
		w.log("redlock: waiting until locks are available (Options.FailFast returns at once)", Obstacle{Reason: reason})
	}
	return w
}

// Stop ends the watch. Nothing is logged after it. w may be nil.
func (w *LongWait) Stop() {
	if w == nil {
		return
	}
	if w.timer != nil {
		w.timer.Stop()
	}
	r := w.reporter
	r.mu.Lock()
	defer r.mu.Unlock()
	if w.counted {
		r.longWaiters[w.waitKey]--
	}
	if r.longWaiters[w.waitKey] == 0 {
		delete(r.longWaiters, w.waitKey)
	}
	w.counted = false
	w.stopped = true
}

// markLong counts the caller as a long waiter, unless Stop was called. It reports whether the caller is
// the only long waiter for its lock, in which case it should log the wait.
func (w *LongWait) markLong() (first bool) {
	r := w.reporter
	r.mu.Lock()
	defer r.mu.Unlock()
	if w.stopped {
		return false
	}
	w.counted = true
	r.longWaiters[w.waitKey]++
	return r.longWaiters[w.waitKey] == 1
}

// log logs the wait, unless Stop has been called in the meantime.
func (w *LongWait) log(message string, o Obstacle) {
	args := []any{"name", w.name}
	switch {
	case o.Reason != nil:
		args = append(args, "reason", o.Reason)
	case o.Holder.Readers > 0:
		args = append(args, "held_by", fmt.Sprintf("%d readers", o.Holder.Readers))
	case o.Holder.Owner != "":
		args = append(args, "held_by", o.Holder.Owner)
	}
	if !o.Holder.Since.IsZero() {
		args = append(args, "since", o.Holder.Since)
	}
	r := w.reporter
	r.mu.Lock()
	defer r.mu.Unlock()
	if !w.stopped {
		r.Logger.Info(message, args...)
	}
}
