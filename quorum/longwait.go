package quorum

import (
	"fmt"
	"time"

	"example.com/redlock/internal/core"
)

// longAfter is how long a caller waits before the log says what for.
const longAfter = 5 * time.Second

// longWait has the log say once what a caller waits for. A caller with an OnWait is told already.
type longWait struct {
	// timer is nil unless the caller waits. counted tells that it is in Backend.long.
	timer   *time.Timer
	counted bool
	// reason is what is in the way, nil for a holder.
	reason error
}

// blocked notes what the caller waits for. The lock is held.
func (w *waiter) blocked(l *lease) {
	w.reason = nil
	if !l.attempt.InLine() && l.attempt.Verdict().Reason != core.Held {
		w.reason = w.verdict(l)
	}
	if w.timer == nil {
		w.timer = time.AfterFunc(longAfter-l.backend.now.Sub(w.begun), func() { w.sayLong(l) })
	}
}

// unblock notes that the wait is over. The lock is held.
func (w *waiter) unblock(l *lease) {
	stopTimer(&w.timer)
	if long, name := l.backend.long, l.attempt.Request().Name; w.counted {
		if w.counted, long[name] = false, long[name]-1; long[name] == 0 {
			delete(long, name)
		}
	}
}

// sayLong writes the line. One is enough for all callers that wait for a name at the same time.
func (w *waiter) sayLong(l *lease) {
	b, name := l.backend, l.attempt.Request().Name
	b.lock()
	first, reason := false, w.reason
	if w.timer != nil && !w.counted {
		b.long[name]++
		w.counted, first = true, b.long[name] == 1
	}
	b.unlock()
	if !first {
		return
	}
	args := []any{"name", name}
	if reason != nil {
		args = append(args, "reason", reason)
	} else if s, err := b.operator().Holder(w.limit, name); err == nil && s.Held {
		switch {
		case s.Readers > 0:
			args = append(args, "held_by", fmt.Sprintf("%d readers", s.Readers))
		case s.Owner != "":
			args = append(args, "held_by", s.Owner)
		}
		if !s.Since.IsZero() {
			args = append(args, "since", s.Since)
		}
	}
	b.lock()
	defer b.unlock()
	if w.counted {
		b.cfg.Logger.Info("redlock: still waiting for a lock", args...)
	}
}
