package report

import (
	"fmt"
	"time"

	"example.com/redlock/backend"
)

// LongAfter is how long a caller waits before the log says what for.
const LongAfter = 5 * time.Second

// LongWait has the log say what a caller waits for. One line is enough for all callers that wait
// for a name at the same time.
type LongWait struct {
	reporter *Reporter
	name     string
	timer    *time.Timer
	// counted tells that the caller is in Reporter.long. Reporter.mu guards both.
	counted, stopped bool
}

// Obstacle is what a caller waits for: Reason, or without one the Holder, which may be unknown.
type Obstacle struct {
	Reason error
	Holder backend.Status
}

// WatchWait begins to time a caller that has waited for so long already. It calls obstacle at most
// once, from another goroutine and with no lock held.
func (r *Reporter) WatchWait(name string, waited time.Duration, obstacle func() Obstacle) *LongWait {
	w := &LongWait{reporter: r, name: name}
	w.timer = time.AfterFunc(LongAfter-waited, func() {
		if w.isFirst() {
			w.say(obstacle())
		}
	})
	return w
}

// Stop notes that the wait is over. w may be nil.
func (w *LongWait) Stop() {
	if w == nil {
		return
	}
	w.timer.Stop()
	r := w.reporter
	r.mu.Lock()
	defer r.mu.Unlock()
	if w.counted {
		r.long[w.name]--
	}
	if r.long[w.name] == 0 {
		delete(r.long, w.name)
	}
	w.counted, w.stopped = false, true
}

// isFirst counts the caller, and reports whether no other has waited for long for its name.
func (w *LongWait) isFirst() bool {
	r := w.reporter
	r.mu.Lock()
	defer r.mu.Unlock()
	if w.stopped {
		return false
	}
	w.counted = true
	r.long[w.name]++
	return r.long[w.name] == 1
}

func (w *LongWait) say(o Obstacle) {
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
		r.Logger.Info("redlock: still waiting for a lock", args...)
	}
}
