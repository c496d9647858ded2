package driver

import (
	"context"
	"errors"
	"slices"
	"time"

	"example.com/redlock/backend"
)

var errNoMembers = errors.New("the store reports no members")

// Ping implements backend.Pinger. Like a call with FailFast, it retries just long enough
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
		err := b.health.callWithTimeout(ctx, adminTimeout/2, b.pingStore)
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

// pingStore sends the request of Ping. The store provides its own consistency, so one working member is enough.
func (b *Backend) pingStore(ctx context.Context) error {
	if store, ok := b.store.(backend.Pinger); ok {
		return store.Ping(ctx)
	}
	states := b.store.Nodes(ctx)
	switch {
	case len(states) == 0:
		return errNoMembers
	case slices.ContainsFunc(states, func(s backend.NodeState) bool { return s.Err == nil }):
		return nil
	}
	return states[0].Err
}
