package load

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/leftover"
	"example.com/redlock/test/bench/internal/peers"
	"example.com/redlock/test/bench/internal/stores"
	"example.com/redlock/test/internal/setup"
	"example.com/redlock/test/internal/stage"
)

// Restart is the loss of all data of one Redis, under two best-effort clients. One of them holds
// leases, and the other keeps taking locks with new names.
type Restart struct {
	Leases int
	TTL    time.Duration
	// Down is the time from the kill to the restart.
	Down time.Duration
	// RoundTrip is added between the clients and the server.
	RoundTrip time.Duration
	// Sentinel replaces the restart with a failover to a replica that has none of the leases.
	Sentinel bool
}

// Recovery is the result of a Restart. Its times count from the restarted server's first answer, or
// from when a majority of the sentinels names the new master.
type Recovery struct {
	// Resumed is the time until the first new lock.
	Resumed time.Duration
	// Settled is the time until each lease has been renewed or lost.
	Settled time.Duration
	// Lost counts the leases that have ended one TTL after the kill.
	Lost int
}

const (
	// inFlight is long enough for the last answers of a killed server to arrive.
	inFlight = 100 * time.Millisecond
	// restartTick is the interval between two new locks, and between two checks of a condition.
	restartTick = 2 * time.Millisecond
)

// Run measures one restart on servers of its own.
func (r Restart) Run(ctx context.Context) (_ Recovery, err error) {
	ctx, cancel := context.WithTimeout(ctx, burstTimeout+r.TTL)
	defer cancel()
	servers, err := r.start(ctx)
	if err != nil {
		return Recovery{}, err
	}
	defer func() { err = errors.Join(err, servers.Stop()) }()
	urls := servers.URLs
	if r.RoundTrip > 0 {
		far, network, err := stores.Far(urls, r.RoundTrip)
		if err != nil {
			return Recovery{}, err
		}
		defer network.Close()
		urls = far
	}
	var clients [2]*redlock.Locker
	for i := range clients {
		clients[i], err = peers.OpenLocker(ctx, urls, true)
		if err != nil {
			return Recovery{}, err
		}
		defer leftover.Close(ctx, clients[i]) // lost leases are a result, not an error
	}
	leases, err := r.hold(ctx, clients[0])
	if err := errors.Join(err, lockNewName(ctx, clients[1])); err != nil {
		return Recovery{}, err
	}
	return r.measure(ctx, servers, leases, clients[1])
}

func (r Restart) start(ctx context.Context) (*setup.Setup, error) {
	if !r.Sentinel {
		return setup.StartRedis(ctx, 1, redisserver.Options{})
	}
	s, err := setup.StartSentinel(ctx, redisserver.SentinelOptions{})
	if err != nil {
		return nil, err
	}
	if err := s.Sentinel.Lag(ctx, s.Nodes[0].Redis); err != nil {
		return nil, errors.Join(err, s.Stop())
	}
	return s, nil
}

func (r Restart) hold(ctx context.Context, lk *redlock.Locker) ([]*redlock.Lease, error) {
	leases := make([]*redlock.Lease, r.Leases)
	var callers errgroup.Group
	callers.SetLimit(256)
	for i := range leases {
		callers.Go(func() (err error) {
			leases[i], err = lk.Acquire(ctx, fmt.Sprint("held/", i), &redlock.AcquireOptions{TTL: r.TTL})
			return err
		})
	}
	return leases, callers.Wait()
}

func (r Restart) measure(ctx context.Context, servers *setup.Setup, leases []*redlock.Lease, other *redlock.Locker) (Recovery, error) {
	if err := servers.Nodes[0].Kill(); err != nil {
		return Recovery{}, err
	}
	// A lease that is valid after this window has been renewed on the new server.
	window, cancel := context.WithTimeout(ctx, r.TTL)
	defer cancel()
	var back, resumed, settled time.Time
	var all errgroup.Group
	all.Go(func() error {
		resumed = keepLocking(window, other)
		return nil
	})
	stage.Sleep(window, inFlight)
	deadlines := make([]time.Time, len(leases))
	for i, l := range leases {
		deadlines[i] = l.Deadline()
	}
	all.Go(func() error {
		defer func() { back = time.Now() }()
		return r.bringBack(window, servers)
	})
	for i, l := range leases {
		for !l.Deadline().After(deadlines[i].Add(inFlight/2)) && stage.Sleep(l.Context(), restartTick) {
		}
	}
	settled = time.Now()
	if err := errors.Join(all.Wait(), ctx.Err()); err != nil {
		return Recovery{}, err
	}
	if resumed.IsZero() {
		return Recovery{}, fmt.Errorf("no new lock within %v of the kill", r.TTL)
	}
	result := Recovery{Resumed: max(resumed.Sub(back), 0), Settled: max(settled.Sub(back), 0)}
	for _, l := range leases {
		if l.Context().Err() != nil {
			result.Lost++
		}
	}
	return result, nil
}

// bringBack returns when clients can find a server again.
func (r Restart) bringBack(ctx context.Context, servers *setup.Setup) error {
	dead := servers.Nodes[0].Redis
	if r.Sentinel {
		_, err := servers.Sentinel.Successor(ctx, dead)
		return err
	}
	stage.Sleep(ctx, r.Down-inFlight)
	return dead.Restart(ctx)
}

// keepLocking takes new names until ctx ends, and returns when it first succeeded.
func keepLocking(ctx context.Context, lk *redlock.Locker) (first time.Time) {
	for stage.Sleep(ctx, restartTick) {
		if lockNewName(ctx, lk) == nil && first.IsZero() {
			first = time.Now()
		}
	}
	return first
}

func lockNewName(ctx context.Context, lk *redlock.Locker) error {
	return lk.Do(ctx, rand.Text(), nil, func(context.Context, *redlock.Lease) error { return nil })
}
