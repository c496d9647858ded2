package redlock

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"example.com/redlock/internal/shared/oneline"
	"example.com/redlock/internal/shared/wait"
)

// Close cancels the contexts of all leases with [ErrClosed], waits for their holders to release them,
// and closes the connections. Leases are still renewed during that wait. Close never releases a lease
// itself, because its holder may still be working, so a lease that is not released in time expires
// after its TTL.
//
// ctx limits the wait, and Close returns its error if a holder is still working when it ends. ctx is
// often done already during a shutdown, so the holders always get one second, and their releases get
// another. If ctx has no deadline, Close waits for all functions passed to Do, and then at most
// ten seconds for other leases, whose holders may never release them. If those ten seconds
// pass, Close logs a warning instead of returning an error.
func (lk *Locker) Close(ctx context.Context) error {
	lk.beginClose()
	unfinished := lk.awaitHolders(ctx)
	ctx, cancel := atLeast(ctx, closeGrace)
	defer cancel()
	lk.awaitCalls()
	return oneline.Join(unfinished, lk.backend.Close(ctx))
}

const (
	// closeGrace is how long Close waits for the holders, and then for their releases, even if its ctx is done.
	closeGrace = time.Second
	// maxReleaseWait keeps a forgotten lease from blocking a Close without a deadline for ever.
	maxReleaseWait = 10 * time.Second
)

// beginClose refuses new calls, and ends all waits and the contexts of all leases, which it returns.
func (lk *Locker) beginClose() []*Lease {
	lk.backend.EndWaits() // first, because Close would not wait for a lease that a call wins after this point
	lk.mu.Lock()
	leases, waits := slices.Collect(maps.Keys(lk.leases)), lk.waits
	lk.waits = nil
	if !lk.isClosedLocked() {
		lk.drained = make(chan struct{})
		if len(leases) == 0 {
			close(lk.drained)
		}
	}
	if lk.ping != nil {
		lk.ping.cancel()
	}
	lk.mu.Unlock()
	for _, cancel := range waits {
		cancel(ErrClosed)
	}
	lk.overload.Close()
	for _, l := range leases {
		l.cancel(ErrClosed) // Extend and MaxHold still apply while Close waits
	}
	return leases
}

// awaitHolders waits for the bodies of Do and for the release of all leases. It returns an error if ctx has ended
// before a holder has finished.
func (lk *Locker) awaitHolders(ctx context.Context) error {
	limited, cancel := atLeast(ctx, closeGrace)
	defer cancel()
	wait.Group(limited, &lk.bodies)
	isDone := func(patience <-chan time.Time) bool {
		select {
		case <-lk.drained:
		case <-limited.Done():
		case <-patience:
			return false
		}
		return true
	}
	if deadline, ok := ctx.Deadline(); !isDone(time.After(maxReleaseWait)) && ok {
		lk.logger.Warn("redlock: Close is still waiting for leases to be released", "until", deadline)
		isDone(nil)
	}
	unreleased := lk.abandonLeases()
	if len(unreleased) > 0 {
		lk.logger.Warn("redlock: a lease was not released before Close stopped waiting, so its lock stays held until the TTL ends",
			"name", slices.Min(unreleased), "leases", len(unreleased))
	}
	switch {
	case limited.Err() == nil:
	case lk.running.Load() > 0:
		return fmt.Errorf("redlock: close: functions passed to Do are still running: %w", ctx.Err())
	case len(unreleased) > 0:
		return fmt.Errorf("redlock: close: the lease of %q was not released: %w", slices.Min(unreleased), ctx.Err())
	}
	return nil
}

// abandonLeases stops tracking the remaining leases, and returns the names of those whose release has not begun.
func (lk *Locker) abandonLeases() (unreleased []string) {
	lk.mu.Lock()
	defer lk.mu.Unlock()
	for l := range lk.leases {
		if !l.workHasEnded() {
			unreleased = append(unreleased, l.name)
		}
		lk.untrackLocked(l)
	}
	return unreleased
}

// awaitCalls gives calls that have just won a lease time to release it. The wait is limited, because a call
// may be blocked in the user's OnWait, or may have called Close from there.
func (lk *Locker) awaitCalls() {
	ctx, cancel := context.WithTimeout(context.Background(), closeGrace)
	defer cancel()
	wait.Group(ctx, &lk.calls)
}

// atLeast returns a context that ends with ctx, but not before d has passed.
func atLeast(ctx context.Context, d time.Duration) (context.Context, func()) {
	out, cancel := context.WithCancel(context.WithoutCancel(ctx))
	timer := time.AfterFunc(d, func() { context.AfterFunc(ctx, cancel) })
	return out, func() {
		timer.Stop()
		cancel()
	}
}
