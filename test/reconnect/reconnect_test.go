//go:build linux

package reconnect

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"example.com/redlock"
	"example.com/redlock/internal/testutil/leftover"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/internal/testutil/trial"
	"example.com/redlock/test/internal/fixture"
	"example.com/redlock/test/internal/setup"
	"example.com/redlock/test/internal/stage"
)

const (
	shortTTL = 3 * time.Second
	// longTTL gives requests their longest timeout, so that no timeout helps a test.
	longTTL       = time.Minute
	slowHandshake = 2500 * time.Millisecond
)

// These are the delays that correct code can absorb. The watchdog needs up to 500 ms to replace a dead connection.
// A delay during its check counts twice, because the silent connection then gets as long again.
const (
	// lockSlack is half of what the watchdog and the lock itself leave of a second.
	lockSlack = 200 * time.Millisecond
	// heartbeatSlack is half of what is left of 3 s if the watchdog starts at a renewal or heartbeat after 1.5 s.
	heartbeatSlack = 500 * time.Millisecond
	// memberSlack is the lag at which the etcd store leaves a member, and so fails the requests in flight.
	memberSlack = 400 * time.Millisecond
	// handshakeSlack is what slowHandshake and the login leave of the shortest timeout, PostgreSQL's 3 s.
	handshakeSlack = 400 * time.Millisecond
)

var stores = map[string]func(*testing.T) *setup.Setup{
	"postgres":   func(t *testing.T) *setup.Setup { return fixture.StartPostgres(t, "--max_connections=400") },
	"etcd":       func(t *testing.T) *setup.Setup { return fixture.StartEtcd(t, 3) },
	"etcd alone": func(t *testing.T) *setup.Setup { return fixture.StartEtcd(t, 1) },
	"zookeeper":  func(t *testing.T) *setup.Setup { return fixture.StartZooKeeper(t, 3) },
}

var checks = map[string]func(site, context.Context) error{
	"dead connections cost no lease":    site.holdThroughAbandon,
	"dead connections strand no waiter": site.waitThroughAbandon,
	"slow connections are kept":         site.extendOverSlowNetwork,
	"a stall costs no connection":       site.holdThroughStallWhenFull,
	"slow TLS allows a lock":            overSlowTLS(cycle),
	"slow TLS allows Doctor":            overSlowTLS(doctor),
	"slow TLS allows Init":              overSlowTLS(initialize),
	"slow TLS allows Inspect":           overSlowTLS(inspect),
}

// Faults: F138.
func TestLocksSurviveDeadAndSlowConnections(t *testing.T) {
	testaid.Nightly(t, "it measures how soon connections are replaced, and waits for slow handshakes and whole TTLs")
	for name, start := range stores {
		t.Run(name, func(t *testing.T) {
			servers := start(t)
			site{servers, t}.initialize()
			// This check runs alone, because it has the tightest limit, and its callers fill the processors.
			t.Run("dead connections delay a lock briefly", func(t *testing.T) { site{servers, t}.run(site.lockAfterAbandon) })
			t.Parallel() // only now, because servers that start would stall the checks of the other stores
			for name, check := range checks {
				t.Run(name, func(t *testing.T) {
					t.Parallel()
					site{servers, t}.run(check)
				})
			}
		})
	}
}

func (s site) lockAfterAbandon(ctx context.Context) error {
	lk, network := s.proxied(longTTL)
	defer leftover.Close(ctx, lk)
	var callers errgroup.Group
	for range 32 { // enough to fill a pool
		callers.Go(func() error { return cmp.Or(cycle(ctx, lk), inspect(ctx, lk)) })
	}
	if err := callers.Wait(); err != nil {
		return err
	}
	abandon(network)
	return s.within(time.Second, lockSlack, func() error { return cycle(ctx, lk) })
}

func (s site) holdThroughAbandon(ctx context.Context) error {
	lk, network := s.proxied(shortTTL)
	defer leftover.Close(ctx, lk)
	return trial.Timed(heartbeatSlack, func() error {
		lease, err := lk.TryAcquire(ctx, rand.Text(), nil)
		if err != nil {
			return err
		}
		abandon(network)
		stage.Sleep(lease.Context(), shortTTL)
		return cmp.Or(context.Cause(lease.Context()), lease.Release(ctx))
	})
}

func (s site) waitThroughAbandon(ctx context.Context) error {
	held, err := s.direct().TryAcquire(ctx, rand.Text(), nil)
	if err != nil {
		return err
	}
	lk, network := s.proxied(10 * time.Second)
	defer leftover.Close(ctx, lk)
	waits := make(chan struct{})
	signal := sync.OnceFunc(func() { close(waits) })
	var waiter errgroup.Group
	waiter.Go(func() error {
		defer signal()
		_, err := lk.Acquire(ctx, held.Name(), &redlock.AcquireOptions{OnWait: func(redlock.Wait) { signal() }})
		return err
	})
	<-waits
	abandon(network)
	// The wake is lost, so the waiter finds out at its next heartbeat.
	return s.within(3*time.Second, heartbeatSlack, func() error { return cmp.Or(held.Release(ctx), waiter.Wait()) })
}

// Extend is not retried, so it fails if its connection is given up.
func (s site) extendOverSlowNetwork(ctx context.Context) error {
	lk, network := s.proxied(longTTL)
	defer leftover.Close(ctx, lk)
	lease, err := lk.TryAcquire(ctx, rand.Text(), nil)
	if err != nil {
		return err
	}
	before := accepted(network)
	network.SetRoundTrip(500 * time.Millisecond)
	defer network.SetRoundTrip(0)
	return trial.Timed(memberSlack, func() error {
		for range 4 {
			if err := lease.Extend(ctx); err != nil {
				return err
			}
		}
		if opened := accepted(network) - before; opened > 2*len(network) {
			return fmt.Errorf("%d connections were opened", opened)
		}
		return nil
	})
}

// overSlowTLS returns the check that call works as the first call of a Locker.
func overSlowTLS(call func(context.Context, *redlock.Locker) error) func(site, context.Context) error {
	return func(s site, ctx context.Context) error {
		lk := s.open(s.slowTLSTarget(slowHandshake))
		defer leftover.Close(ctx, lk)
		return s.within(4*slowHandshake, handshakeSlack, func() error { return call(ctx, lk) })
	}
}

// within fails if call fails or takes longer than limit.
func (s site) within(limit, slack time.Duration, call func() error) error {
	return trial.Timed(slack, func() error {
		begun := time.Now()
		err := call()
		took := time.Since(begun).Round(time.Millisecond)
		s.t.Log("took", took)
		if err == nil && took > limit {
			return fmt.Errorf("it took %v, want at most %v", took, limit)
		}
		return err
	})
}

func cycle(ctx context.Context, lk *redlock.Locker) error {
	lease, err := lk.TryAcquire(ctx, rand.Text(), nil)
	if err != nil {
		return err
	}
	return lease.Release(ctx)
}

func doctor(ctx context.Context, lk *redlock.Locker) error {
	findings, err := lk.Doctor(ctx)
	for _, f := range findings {
		err = errors.Join(err, f.Err)
	}
	return err
}

func initialize(ctx context.Context, lk *redlock.Locker) error {
	_, err := lk.Init(ctx, nil)
	return err
}

func inspect(ctx context.Context, lk *redlock.Locker) error {
	_, err := lk.Inspect(ctx, rand.Text())
	return err
}
