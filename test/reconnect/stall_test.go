//go:build linux

package reconnect

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"sync"
	"time"

	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/internal/testutil/leftover"
	"example.com/redlock/internal/testutil/trial"
	"example.com/redlock/test/internal/fixture"
	"example.com/redlock/test/internal/stage"
)

const stall = 3 * time.Second

// The proxies accept no more connections, so the Locker would never get back one that it closes.
func (s site) holdThroughStallWhenFull(ctx context.Context) error {
	lk, network := s.proxied(0)
	defer leftover.Close(ctx, lk)
	lease, err := lk.TryAcquire(ctx, rand.Text(), nil)
	if err != nil {
		return err
	}
	for _, proxy := range network {
		fixture.Must(s.t, proxy.Refuse(true))
		proxy.SetMode(faultproxy.ToServer, faultproxy.Hold)
	}
	var callers sync.WaitGroup
	for _, limit := range []time.Duration{200 * time.Millisecond, stall / 2} {
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		callers.Go(func() { _ = cycle(ctx, lk) })
		callers.Go(func() { _ = lease.Extend(ctx) })
	}
	stage.Sleep(ctx, stall)
	callers.Wait()
	return trial.Timed(memberSlack, func() error {
		for _, proxy := range network {
			proxy.SetMode(faultproxy.ToServer, faultproxy.Pass)
		}
		// For the client, the stall lasts until the overdue answers arrive. If the machine holds them up for this
		// long, the try is inconclusive. Waiting hides no bug, because a closed connection never comes back.
		stage.Sleep(ctx, 2*memberSlack)
		// A ZooKeeper session feels the heartbeats that it has missed only a few seconds later.
		for begun := time.Now(); time.Since(begun) < 4*time.Second; stage.Sleep(ctx, 250*time.Millisecond) {
			if err := cmp.Or(lease.Extend(ctx), cycle(ctx, lk)); err != nil {
				return fmt.Errorf("after the stall: %w", err)
			}
		}
		return lease.Release(ctx)
	})
}
