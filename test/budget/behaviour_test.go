//go:build linux

package budget

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"example.com/redlock"
	"example.com/redlock/elect"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/test/internal/fixture"
)

// behaviour is what a client does. Each of its steps may be nil.
type behaviour struct {
	name string
	// before runs on healthy servers, and atFault as soon as the fault has begun.
	before  func(*cell) error
	atFault func(*cell)
	// counted replaces the wait while the cost is counted. It returns over how many minutes to spread the cost.
	counted func(*cell) (minutes float64)
	// alwaysCosts is set if the client must keep trying, so that a count of zero is a fault of the test.
	alwaysCosts bool
	// holds is set if the client keeps a lock when it gets one.
	holds bool
}

var behaviours = []behaviour{
	{name: "idle", before: func(c *cell) error { return lockOnce(c.t.Context(), c.locker, c.lock) }},
	{name: "holding", before: hold, holds: true},
	{name: "waiting", before: campaign, alwaysCosts: true},
	{name: "new", atFault: func(c *cell) { _ = hold(c) }, holds: true}, // a service that starts, and stays idle without a lock
	{name: "job", before: openJobs, counted: runJobs, alwaysCosts: true},
}

func lockOnce(ctx context.Context, lk *redlock.Locker, prefix string) error {
	return lk.Do(ctx, prefix+"/free", nil, func(context.Context, *redlock.Lease) error { return nil })
}

// openJobs opens several Lockers, because a balancer treats jobs that start together differently from a single one.
func openJobs(c *cell) error {
	for range 4 {
		c.jobs = append(c.jobs, c.store.open(c.t, c.network, c.mode))
	}
	return nil
}

// runJobs lets each job acquire a lock or give up, and exit. A job may cost as much as another client does in a minute.
func runJobs(c *cell) float64 {
	var running sync.WaitGroup
	for i, lk := range c.jobs {
		running.Go(func() {
			// Best effort pauses after each reconnect, so a job never gives up by itself if connections keep dropping.
			ctx, cancel := context.WithTimeout(c.t.Context(), 15*time.Second)
			defer cancel()
			_ = lockOnce(ctx, lk, fmt.Sprint(c.lock, "/", i))
			_ = lk.Close(c.t.Context())
		})
	}
	running.Wait()
	return float64(len(c.jobs))
}

func hold(c *cell) error {
	lease, err := c.locker.Acquire(c.t.Context(), c.lock, nil)
	if c.extent.tolerated || c.fault == dropsSoon {
		c.check = func() error {
			if err != nil {
				return err
			}
			return context.Cause(lease.Context())
		}
	}
	return err
}

// campaign waits as a candidate, because that is the client that never gives up.
func campaign(c *cell) error {
	held, err := c.rival.Acquire(c.t.Context(), c.lock, nil)
	if err != nil {
		return err
	}
	candidate := elect.New(c.locker, c.lock, &elect.Options{Owner: "candidate", OnError: func(error) {}})
	running, stopped := context.WithCancelCause(context.Background())
	var run sync.WaitGroup
	c.t.Cleanup(run.Wait)
	run.Go(func() {
		err := candidate.Run(c.t.Context(), func(context.Context, *redlock.Lease) error {
			if lost := context.Cause(held.Context()); lost != nil {
				return fmt.Errorf("it leads, because the rival's lease has ended: %v", lost) // ErrLost would only end the term
			}
			return errors.New("it leads while the rival holds the lock")
		})
		stopped(fmt.Errorf("the candidate has stopped waiting: %v", err))
	})
	c.check = func() error { return context.Cause(running) }
	await.True(c.t, fixture.Patience, "the candidate waits", func() bool { return candidate.Leader() != "" })
	return nil
}
