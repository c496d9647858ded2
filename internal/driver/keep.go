package driver

import (
	"context"
	"sync"
	"time"

	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/wait"
)

// Keep implements contract.Keeper.
func (l *lease) Keep(ctx context.Context, d time.Duration) error {
	return l.keep(ctx, func(ctx context.Context, k Keeper) error { return k.Keep(ctx, d) })
}

// KeepUntil implements contract.Keeper.
func (l *lease) KeepUntil(ctx context.Context, end time.Time) error {
	return l.keep(ctx, func(ctx context.Context, k Keeper) error { return k.KeepUntil(ctx, end) })
}

// keepRequest asks a store once to keep a name.
type keepRequest func(context.Context, Keeper) error

func (l *lease) keep(ctx context.Context, request keepRequest) error {
	err := l.sendKeep(ctx, request)
	if err == nil {
		return nil
	}
	failure := l.backend.opError(ctx, "keep", l.request.Name, err)
	failure.MayRemain = isOutage(err)
	return failure
}

// sendKeep asks the store to keep the name. It retries during an outage, but not beyond the
// lease's deadline.
func (l *lease) sendKeep(ctx context.Context, request keepRequest) error {
	keeper, ok := l.claim.Claim.(Keeper)
	if !ok {
		return lockerr.ErrUnsupported
	}
	b := l.backend
	// The lease bounds the limit first, because the sums could overflow.
	limit := min(time.Until(l.Deadline()), max(b.cfg.common.ConnectWait, adminTimeout))
	limit += redialBackoff(limit)
	timeout := min(time.Until(l.Deadline()), limit+b.health.probeWait(limit, limit))
	callerCtx := ctx
	// A request that is cancelled might take effect after the Unkeep that follows, so it may finish.
	ctx, cancel := withGracePeriod(ctx)
	defer cancel()
	go l.cancelAtDeadline(ctx, cancel)
	send := b.throttleRelease(l.requestTimeout(), func(ctx context.Context) error {
		return l.sendWhileHeld(ctx, func() error { return b.readOnly.judge(request(ctx, keeper)) }, func() {})
	})
	// Between two retries nothing is in flight, so the caller need not wait for the grace period to hear of the outage.
	stopWithCaller := sync.OnceFunc(func() { go l.cancelWhenIdle(callerCtx, ctx, cancel) })
	return b.retryOrFailFast(ctx, timeout, func(ctx context.Context) error {
		err := send(ctx)
		if isOutage(err) {
			stopWithCaller()
		}
		return err
	})
}

// cancelWhenIdle calls cancel once callerCtx has ended and no request of the claim is in flight. It
// returns early if ctx ends.
func (l *lease) cancelWhenIdle(callerCtx, ctx context.Context, cancel func()) {
	select {
	case <-callerCtx.Done():
		_ = l.withClaimLock(ctx, func() error {
			cancel()
			return nil
		})
	case <-ctx.Done():
	}
}

// cancelAtDeadline calls cancel at the lease's deadline, which renewals move. It returns early if ctx ends.
func (l *lease) cancelAtDeadline(ctx context.Context, cancel func()) {
	for time.Now().Before(l.Deadline()) {
		if !wait.Sleep(ctx, time.Until(l.Deadline())) {
			return
		}
	}
	cancel()
}

// Unkeep implements contract.Keeper.
func (l *lease) Unkeep(ctx context.Context) error {
	keeper, ok := l.claim.Claim.(Keeper)
	if !ok {
		return nil
	}
	err := l.backend.retryRelease(ctx, func(ctx context.Context) error {
		return l.withClaimLock(ctx, func() error { return l.backend.readOnly.judge(keeper.Unkeep(ctx)) })
	})
	return l.backend.releaseError(ctx, l.request.Name, err)
}
