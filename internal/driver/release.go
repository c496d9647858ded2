package driver

import (
	"context"
	"errors"
	"time"

	"example.com/redlock/internal/shared/lockerr"
)

// releaseTimeout is how long Release waits for the store, not counting the wait behind other requests.
// The release continues in the background then.
const releaseTimeout = 2500 * time.Millisecond

// ReleaseUntil implements contract.Lease. It leaves everything to Release, which makes its requests in the caller's goroutine.
func (l *lease) ReleaseUntil(<-chan struct{}) (done bool, err error) { return false, nil }

// Release implements contract.Lease. It ignores ctx, because a caller that is being cancelled still
// wants its lock released. Every later call waits for the first, and returns its error.
func (l *lease) Release(context.Context) error {
	first := false
	l.releaseOnce.Do(func() {
		first = true
		l.releasing.Add(1)
	})
	if !first {
		l.releasing.Wait()
		return l.releaseErr
	}
	start := time.Now()
	wasHeld := l.release()
	if wasHeld {
		l.trace.Released(time.Since(start), l.releaseErr)
	}
	return l.releaseErr
}

// release does the work of the first Release, and sets releaseErr. It reports whether it has ended the lease.
func (l *lease) release() (wasHeld bool) {
	defer l.releasing.Done()
	found, endErr := l.endIfHeld(leaseReleased)
	switch found {
	case leaseHeld:
		err := l.unlessClosed(func() error { return l.releaseClaim(l.backend.closed, releaseTimeout) })
		l.releaseErr = l.backend.releaseError(context.Background(), l.request.Name, err)
	case leaseLost:
		l.releaseErr = endErr
		// The timer would release the claim at its expiry. The holder has stopped acting, so the
		// waiters need not wait that long.
		wasPending := l.timer.Stop()
		if wasPending {
			_ = l.unlessClosed(func() error { return l.releaseClaimWithin(gracePeriod) })
		}
	case leaseMoved:
		// The lease belongs to the owner of the handle now.
	}
	return found == leaseHeld
}

// releaseLost releases the claim of a lost lease in the background, unless Close has started.
// inOutage is set if an outage has ended the lease.
func (l *lease) releaseLost(inOutage bool) {
	_ = l.unlessClosed(func() error {
		l.releaseInBackground(l.dropRequest(), inOutage)
		return nil
	})
}

// releaseClaimWithin is releaseClaim for a caller that has failed already, and must not be held up.
// Time in a queue counts against limit, too.
func (l *lease) releaseClaimWithin(limit time.Duration) error {
	// The limit cancels the request instead of timing it out, because it is too short to show an outage.
	ctx, cancel := context.WithCancel(l.backend.closed)
	defer cancel()
	defer time.AfterFunc(limit, cancel).Stop()
	return l.releaseClaim(ctx, limit+gracePeriod)
}

// unlessClosed calls release, and makes Close wait for it. Once Close has started, it only closes
// the claim and returns ErrClosed. The lease expires in the store then.
func (l *lease) unlessClosed(release func() error) error {
	if err := l.backend.track(); err != nil {
		l.closeClaim()
		return err
	}
	defer l.backend.inFlight.Done()
	return release()
}

// releaseClaim removes the claim's lease or place from the store, and closes the claim. If an outage
// outlasts timeout or ctx, it returns that error and goes on in the background. The caller must be counted
// in Backend.inFlight.
func (l *lease) releaseClaim(ctx context.Context, timeout time.Duration) error {
	b := l.backend
	drop := l.dropRequest()
	err := b.health.retry(ctx, timeout, b.throttleRelease(l.requestTimeout(), drop))
	if isOutage(err) {
		l.releaseInBackground(drop, true)
	} else {
		l.closeClaim()
	}
	return err
}

// dropRequest returns the request that removes the claim from the store. It may be retried.
func (l *lease) dropRequest() requestFunc {
	drop := idempotentDrop(l.claim)
	return func(ctx context.Context) error {
		return l.withClaimLock(ctx, func() error { return drop(ctx) })
	}
}

// throttleRelease wraps request for use with retry. Each call of the result goes through the limiter
// in classRelease, and has the given timeout. A call that follows a failure first waits until the
// store is up or a probe is due.
func (b *Backend) throttleRelease(timeout time.Duration, request requestFunc) requestFunc {
	var lastErr error
	return func(ctx context.Context) error {
		if lastErr != nil {
			if err := b.health.awaitRetry(ctx, &b.health.otherProbes, timeout); err != nil {
				return lastErr // it says more than the end of ctx
			}
		}
		err := b.limiter.runWithTimeout(ctx, classRelease, timeout, request)
		if cutShort := ctx.Err() != nil && isTimeout(err); lastErr == nil || !cutShort {
			lastErr = err
		}
		return lastErr
	}
}

// retryRelease sends request, and retries it during an outage for adminTimeout at most. Unlike
// releaseClaim it leaves nothing running in the background.
func (b *Backend) retryRelease(ctx context.Context, request requestFunc) error {
	return b.health.retry(ctx, adminTimeout, b.throttleRelease(adminTimeout/2, request))
}

// idempotentDrop returns c.Drop in a form that can be retried. An ErrLost counts as success on a
// retry, because an earlier request whose answer was lost may have removed the claim.
func idempotentDrop(c Claim) requestFunc {
	isRetry := false
	return func(ctx context.Context) error {
		err := c.Drop(ctx)
		if isRetry && errors.Is(err, lockerr.ErrLost) {
			return nil
		}
		isRetry = true
		return err
	}
}

// releaseError returns the caller's error for a release that has ended with err, or nil for nil.
// The lock may remain in the store, unless the store has said that it is gone.
func (b *Backend) releaseError(ctx context.Context, name string, err error) error {
	if err == nil {
		return nil
	}
	failure := b.opError(ctx, "release", name, settleReadOnly(err, false))
	failure.MayRemain = !errors.Is(err, lockerr.ErrLost)
	return failure
}
