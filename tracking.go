package redlock

import "context"

// A Locker tracks its calls, waits and leases, so that Close can end them or wait for them.

// isClosed reports whether Close has started.
func (lk *Locker) isClosed() bool {
	lk.mu.Lock()
	defer lk.mu.Unlock()
	return lk.isClosedLocked()
}

func (lk *Locker) isClosedLocked() bool { return lk.drained != nil }

// trackCall registers a call that Close must wait for. It returns false once Close has started.
func (lk *Locker) trackCall() bool {
	lk.mu.Lock()
	defer lk.mu.Unlock()
	if lk.isClosedLocked() {
		return false
	}
	lk.calls.Add(1)
	return true
}

// pendingWait is a call that is waiting for the backend to grant a lease.
type pendingWait struct {
	lease   *Lease
	cancel  context.CancelCauseFunc
	tracked bool // Close waits for the call
}

// beginWait registers the wait for l, and returns a child of ctx that Close cancels. If Close has
// started, that context is already cancelled, because Close would not wait for a lease that the call wins.
//
// The caller must defer endWait, so that the connections stay open if activate has to release the lease.
func (lk *Locker) beginWait(ctx context.Context, l *Lease) (context.Context, pendingWait) {
	ctx, cancel := context.WithCancelCause(ctx)
	w := pendingWait{lease: l, cancel: cancel, tracked: lk.trackCall()}
	lk.mu.Lock()
	defer lk.mu.Unlock()
	if lk.isClosedLocked() {
		cancel(ErrClosed)
		return ctx, w
	}
	lk.waits[l] = cancel
	return ctx, w
}

// endWait unregisters a wait and cancels its context.
func (lk *Locker) endWait(w pendingWait) {
	lk.mu.Lock()
	delete(lk.waits, w.lease)
	lk.mu.Unlock()
	if w.tracked {
		lk.calls.Done()
	}
	w.cancel(nil)
}

// remember registers l so that Close can end it. It returns false if the Locker is closed.
func (lk *Locker) remember(l *Lease) bool {
	lk.mu.Lock()
	defer lk.mu.Unlock()
	if lk.isClosedLocked() {
		return false
	}
	if l.ctx.Err() == nil {
		lk.leases[l] = true
	}
	return true
}

// forget is called once l is no longer held in the store, as far as this process is concerned.
func (lk *Locker) forget(l *Lease) {
	l.call.end()
	lk.mu.Lock()
	defer lk.mu.Unlock()
	lk.untrackLocked(l)
}

// untrackLocked undoes remember, and lets Close continue after the last lease.
func (lk *Locker) untrackLocked(l *Lease) {
	wasLast := len(lk.leases) == 1 && lk.leases[l]
	delete(lk.leases, l)
	if wasLast && lk.isClosedLocked() {
		close(lk.drained)
	}
}
