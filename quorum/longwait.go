package quorum

import (
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/shared/report"
)

// blocked notes for the log what a caller without an OnWait waits for. The lock is held.
func (w *waiter) blocked(l *lease) {
	w.reason = nil
	if !l.attempt.InLine() && l.attempt.Verdict().Reason != client.ReasonHeld {
		w.reason = w.verdict(l)
	}
	if w.long == nil {
		b, name := l.backend, l.attempt.Request().Name
		w.long = b.report.WatchWait(name, b.now.Sub(w.begun), func() report.Obstacle { return w.obstacle(b, name) })
	}
}

// unblock notes that the wait is over. The lock is held.
func (w *waiter) unblock() {
	w.long.Stop()
	w.long = nil
}

// obstacle asks the nodes who has the name, unless something else is in the way.
func (w *waiter) obstacle(b *Backend, name string) report.Obstacle {
	b.lock()
	reason := w.reason
	b.unlock()
	if reason != nil {
		return report.Obstacle{Reason: reason}
	}
	holder, err := b.operator().Holder(w.limit, name)
	if err != nil || !holder.Held {
		return report.Obstacle{}
	}
	return report.Obstacle{Holder: holder}
}
