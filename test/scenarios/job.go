package main

import (
	"context"
	"crypto/rand"
	"errors"
	"sync"
	"time"

	"example.com/redlock/test/internal/client"
	"example.com/redlock/test/internal/stage"
)

// Clients A and B compete for the same lock.
var (
	job        = client.Request{Name: "job", NoRenew: true}
	renewedJob = client.Request{Name: job.Name}
)

const (
	// waitLimit is how long a client waits for the lock. It is longer than a failover and a quarantine.
	waitLimit = 55 * time.Second
	// repeatEvery is the interval between the calls that repeat makes.
	repeatEvery = 100 * time.Millisecond
)

// begin acquires the lock and reads the protected resource.
func begin(ctx context.Context, c *stage.Client, r client.Request) (*stage.Lease, error) {
	ctx, cancel := context.WithTimeout(ctx, waitLimit)
	defer cancel()
	lease, err := c.AcquireWithRetries(ctx, r)
	if err != nil {
		return nil, err
	}
	return lease, lease.Read()
}

// finish ends a job as a careful program does. It writes only if it still holds the lock.
func finish(lease *stage.Lease) error {
	valid, err := lease.Valid()
	if valid {
		err = lease.Write()
	}
	return errors.Join(err, release(lease))
}

// release releases the lease. It returns an error only if the client process has died, because releases are expected
// to fail after a fault.
func release(lease *stage.Lease) error {
	if err := lease.Release(); errors.Is(err, client.ErrGone) {
		return err
	}
	return nil
}

// takeOther acquires and releases a lock with a random name, so that no leftover key can block it. In a Cluster, the
// hash tag makes redsync store all these locks on one shard, which is different from the shard of the job's lock.
func takeOther(ctx context.Context, c *stage.Client) error {
	lease, err := c.AcquireWithRetries(ctx, client.Request{Name: "{bystander}" + rand.Text(), NoRenew: true})
	if err != nil {
		return err
	}
	return release(lease)
}

// startJob runs a short job on a client in the background, and returns a channel that receives its result.
func (p *play) startJob(ctx context.Context, c *stage.Client) <-chan error {
	return p.startJobWithin(ctx, c, waitLimit)
}

// startJobWithin is like startJob, but waits at most limit for the lock. A timeout is a valid outcome, so it is not
// reported as an error.
func (p *play) startJobWithin(ctx context.Context, c *stage.Client, limit time.Duration) <-chan error {
	done := make(chan error, 1)
	go func() {
		waiting, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		lease, err := c.AcquireWithRetries(waiting, job)
		if errors.Is(err, context.DeadlineExceeded) {
			done <- nil
			return
		}
		if err == nil {
			err = lease.Read()
			stage.Sleep(ctx, p.shortJob)
			err = errors.Join(err, finish(lease))
		}
		done <- err
	}()
	return done
}

// repeat calls f periodically until f fails or stop is called. stop returns the error from f, if any.
func repeat(ctx context.Context, f func(context.Context) error) (stop func() error) {
	ctx, cancel := context.WithCancel(ctx)
	var failure error
	var running sync.WaitGroup
	running.Go(func() {
		for ctx.Err() == nil {
			if err := f(ctx); err != nil && ctx.Err() == nil {
				failure = err
				return
			}
			stage.Sleep(ctx, repeatEvery)
		}
	})
	return func() error {
		cancel()
		running.Wait()
		return failure
	}
}
