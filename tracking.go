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

// untilClose is for a wait inside the process. It returns a child of ctx that Close cancels, at once if Close has
// started. Otherwise Close waits until done is called.
func (lk *Locker) untilClose(ctx context.Context) (_ context.Context, done func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	lk.mu.Lock()
	defer lk.mu.Unlock()
	if lk.isClosedLocked() {
		cancel(ErrClosed)
		return ctx, func() {}
	}
	lk.calls.Add(1)
	lk.waits[ctx] = cancel
	return ctx, func() {
		lk.mu.Lock()
		delete(lk.waits, ctx)
		lk.mu.Unlock()
		lk.calls.Done()
		cancel(nil)
	}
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
