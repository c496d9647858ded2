package quorum

import (
	"errors"

	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/report"
)

// watchLongWait records what a caller with a logName is waiting for. The first call starts a timer that logs the
// obstacle if the wait gets long. A NoWait request that has to wait for unavailable nodes is logged immediately.
// b.mu is held.
func (w *waiter) watchLongWait(l *lease) {
	b, name := l.backend, l.name()
	w.obstacle = nil
	if !l.attempt.InQueue() && l.attempt.Verdict().Reason != client.ReasonHeld {
		w.obstacle = w.verdictError(l)
	}
	waitsForNodes := w.obstacle != nil && !errors.Is(w.obstacle, lockerr.ErrHeld)
	if waitsForNodes && l.attempt.Request().NoWait && !b.cfg.FailFast {
		w.longWait = b.reporter.TryWaits(w.longWait, w.logName, w.obstacle)
	} else if w.longWait == nil {
		w.longWait = b.reporter.WatchWait(w.logName, b.now.Sub(w.began), func() report.Obstacle { return w.findObstacle(b, name) })
	}
}

// stopLongWait stops the timer of watchLongWait, if there is one. b.mu is held.
func (w *waiter) stopLongWait() {
	w.longWait.Stop()
	w.longWait = nil
}

// findObstacle returns what the log says about a long wait. If the caller waits for a holder, it
// asks the nodes who that is. b.mu is not held.
func (w *waiter) findObstacle(b *Backend, name string) report.Obstacle {
	b.lockAndReadClock()
	obstacle := w.obstacle
	b.flushAndUnlock()
	if obstacle != nil || name != w.logName { // within a composed call, the holder of one part does not hold the whole lock
		return report.Obstacle{Reason: obstacle}
	}
	holder, err := b.operator().Holder(w.waitCtx, name)
	if err != nil || !holder.Held {
		return report.Obstacle{}
	}
	return report.Obstacle{Holder: holder}
}
