package driver

import (
	"context"
	"time"
)

// Ping implements engine.Backend. Like a call with FailFast, it retries just long enough
// to tell an outage from one broken connection. It skips the limiter, because a Locker sends one ping at a time,
// and a queue of callers says nothing about the store.
func (b *Backend) Ping(ctx context.Context) error {
	if err := context.Cause(b.closing); err != nil {
		return b.opError(ctx, "ping", "", err)
	}
	retryCtx, stop := context.WithCancel(ctx)
	defer stop()
	var firstFailure time.Time
	err := b.health.retry(retryCtx, adminTimeout, func(ctx context.Context) error {
		err := b.health.callWithTimeout(ctx, adminTimeout/2, b.store.Ping)
		if firstFailure.IsZero() {
			firstFailure = time.Now()
		}
		if time.Since(firstFailure) >= confirmOutage && !isTimeout(err) {
			stop()
		}
		return err
	})
	// A Locker's ctx is not its caller's, so its error must not appear among the reasons.
	return b.opErrorOrNil(context.Background(), "ping", "", err)
}
