package quorum

import (
	"context"
	"fmt"

	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/oneline"
	"example.com/redlock/internal/shared/wait"
)

// EndWaits implements engine.Backend.
func (b *Backend) EndWaits() {
	b.lockAndReadClock()
	defer b.flushAndUnlock()
	b.endWaitsLocked()
}

// endWaitsLocked wakes each waiter, because they would slow each other down if all of them watched b.waits.
func (b *Backend) endWaitsLocked() {
	b.endWaits()
	for _, a := range b.machine.Attempts() {
		if l := a.Caller.(*lease); !l.delivered() {
			l.waiter.signal()
		}
	}
}

// Close ends all waits and renewals. It waits until every request in flight has been answered or
// has timed out, and tells nodes in quarantine how much time has passed. Then it closes the
// connections. ctx bounds each of these waits.
func (b *Backend) Close(ctx context.Context) error {
	drained, first := b.startClosing()
	if !first {
		return nil
	}
	b.uncount()
	var err error
	select {
	case <-drained:
	case <-ctx.Done():
		err = fmt.Errorf("redlock: close: operations have not finished: %w", ctx.Err())
	}
	b.pollQuarantinesOnClose(ctx)
	b.shutDown()
	for _, p := range b.peers {
		err = oneline.Join(err, p.node.Close())
	}
	wait.Group(ctx, &b.background) // shutDown has ended their context
	b.reporter.Flush(ctx)
	return err
}

// startClosing ends all waits and renewals. It returns a channel that is closed when no request
// is in flight any more. first is false if an earlier Close has done this.
func (b *Backend) startClosing() (drained <-chan struct{}, first bool) {
	b.lockAndReadClock()
	defer b.flushAndUnlock()
	if b.isClosed() {
		return nil, false
	}
	b.beginClose(lockerr.ErrClosed)
	b.endWaitsLocked()
	b.machine.Close(b.now)
	b.releaseUndelivered()
	b.drained = make(chan struct{})
	return b.drained, true
}

// releaseUndelivered releases the leases that were won but not yet returned to their callers. Such a caller may run
// only after the connections are closed, too late to release the lease itself. b.mu is held.
func (b *Backend) releaseUndelivered() {
	for _, a := range b.machine.Attempts() {
		if a.Held() && !a.Caller.(*lease).delivered() {
			b.machine.Do(b.now, a, client.EventRelease)
		}
	}
}

// signalIfDrained lets a waiting Close continue once nothing is in flight. b.mu is held.
func (b *Backend) signalIfDrained() {
	if b.drained != nil && b.tracked == 0 && !b.awaitsAnnouncements() && !b.machine.Busy() {
		close(b.drained)
		b.drained = nil
	}
}

// shutDown ends all background work. A lease that was not released still expires on time: the
// flush at the end sets the timer again for it.
func (b *Backend) shutDown() {
	b.lockAndReadClock()
	defer b.flushAndUnlock()
	b.cancel()
	b.machine.Shutdown(b.now)
	b.timer.Stop()
	b.timerDue = 0
	stopTimer(&b.listener.linger)
	for _, p := range b.peers {
		stopTimer(&p.hello.timer)
		stopTimer(&p.idle.timer)
		stopTimer(&p.address.timer)
		stopTimer(&p.poll.timer)
	}
}

// isClosed reports whether Close has begun. Releases are still sent then.
func (b *Backend) isClosed() bool { return b.closing.Err() != nil }

// isShutDown reports whether Close has reached shutDown. Nothing is sent any more.
func (b *Backend) isShutDown() bool { return b.ctx.Err() != nil }

// addTracked adds delta to the count of the work that Close waits for.
func (b *Backend) addTracked(delta int) {
	b.lockAndReadClock()
	defer b.flushAndUnlock()
	b.tracked += delta
}
