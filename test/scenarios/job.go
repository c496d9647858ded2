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

// A and B want the same name.
var (
	job        = client.Request{Name: "job", NoRenew: true}
	renewedJob = client.Request{Name: job.Name}
)

const (
	// waitLimit is how long a client waits for the lock. It is longer than a failover and a quarantine.
	waitLimit = 55 * time.Second
	// repeatEvery is the pause in all that is done again and again.
	repeatEvery = 100 * time.Millisecond
)

// begin takes the lock, and reads the resource.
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

// release fails only if the client has died. A lock may well fail to release after a fault.
func release(lease *stage.Lease) error {
	if err := lease.Release(); errors.Is(err, client.ErrGone) {
		return err
	}
	return nil
}

// takeOther takes and releases a lock with a new name, so that no key left behind is in its way.
// By their hash tag redsync has all of these on one shard of a Cluster, which is not the job's.
func takeOther(ctx context.Context, c *stage.Client) error {
	lease, err := c.AcquireWithRetries(ctx, client.Request{Name: "{bystander}" + rand.Text(), NoRenew: true})
	if err != nil {
		return err
	}
	return release(lease)
}

// startJob has a client do a short job. The channel gets one value at its end.
func startJob(ctx context.Context, c *stage.Client) <-chan error {
	return startJobWithin(ctx, c, waitLimit)
}

// startJobWithin is startJob with a limit for the wait. A wait in vain is an outcome, and no error.
func startJobWithin(ctx context.Context, c *stage.Client, limit time.Duration) <-chan error {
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
			stage.Sleep(ctx, shortJob)
			err = errors.Join(err, finish(lease))
		}
		done <- err
	}()
	return done
}

// repeat calls f again and again, until that fails or stop is called. stop returns the failure.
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
