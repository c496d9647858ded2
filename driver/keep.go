package driver

import (
	"context"
	"time"

	"example.com/redlock/backend"
)

// Keep implements backend.Keeper.
func (l *lease) Keep(ctx context.Context, d time.Duration) error {
	keeper, keeps := l.claim.Claim.(Keeper)
	err := backend.ErrUnsupported
	if b := l.backend; keeps {
		limit := min(time.Until(l.Deadline()), max(b.cfg.common.ConnectWait, askLimit))
		// A request that is cut off might take effect after the Unkeep that follows.
		requests, stop := withGrace(ctx)
		defer stop()
		err = retry(requests, limit, b.dropping(l.timeout(), nil, func(ctx context.Context) error {
			return l.use(ctx, func(ctx context.Context) error { return keeper.Keep(ctx, d) }, func() {})
		}))
	}
	if err == nil {
		return nil
	}
	failure := l.backend.failure(ctx, "keep", l.request.Name, err)
	failure.MayRemain = isOutage(err)
	return failure
}

// Unkeep implements backend.Keeper.
func (l *lease) Unkeep(ctx context.Context) error {
	keeper, keeps := l.claim.Claim.(Keeper)
	if !keeps {
		return nil
	}
	return l.backend.releaseError(ctx, l.request.Name, l.backend.retryDrop(ctx, func(ctx context.Context) error {
		return l.alone(ctx, func() error { return keeper.Unkeep(ctx) })
	}))
}
