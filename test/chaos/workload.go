package main

import (
	"context"
	"math/rand/v2"
	"time"

	"example.com/redlock/test/internal/client"
	"example.com/redlock/test/internal/stage"
)

// The names that the clients compete for.
const (
	// busyName changes hands many times a second. Its waiters must be served.
	busyName = "busy"
	// longName is held across renewals, so that faults meet a lease.
	longName = "long"
	// keptName is taken with a minimum hold, which may outlast a quarantine.
	keptName = "kept"
)

// task is one use of the lock.
type task struct {
	client.Request
	giveUp time.Duration // 0: never
	work   time.Duration
	rest   time.Duration // before the next task
}

// workload draws the tasks of one goroutine of a client.
type workload func(*rand.Rand) task

// workloads returns those of each client, without that of keptTask.
func (r *run) workloads() []workload { return []workload{r.busyTask, r.busyTask, r.longTask} }

// keepsNames reports whether the lock has minimum holds.
func (r *run) keepsNames() bool {
	return r.config.Kind != client.Naive && r.operator.Limits().MaxKeep > 0
}

func (r *run) busyTask(random *rand.Rand) task {
	t := task{work: between(random, 0, 60*time.Millisecond), rest: between(random, 0, 400*time.Millisecond)}
	t.Name = busyName
	t.Shared = random.IntN(3) == 0 && r.config.Kind != client.Naive
	if random.IntN(10) == 0 {
		t.giveUp = between(random, time.Microsecond, 10*time.Millisecond) // in the middle of a round
	}
	return t
}

// longTask gives up in time, as does keptTask, because a long wait for its name is no fault of the lock.
func (r *run) longTask(random *rand.Rand) task {
	ttl := r.config.TTL
	return task{
		Request: client.Request{Name: longName},
		giveUp:  between(random, ttl/2, ttl),
		work:    between(random, ttl/2, 2*ttl),
	}
}

func (r *run) keptTask(random *rand.Rand) task {
	return task{
		Request: client.Request{Name: keptName, MinHold: between(random, time.Second/2, 3*r.config.TTL)},
		giveUp:  between(random, time.Second/2, 2*time.Second),
	}
}

// work does the tasks of a workload until ctx ends. Errors are expected under faults, and the history has them.
func work(ctx context.Context, c *stage.Client, next workload, random *rand.Rand) {
	for ctx.Err() == nil {
		t := next(random)
		if err := t.do(ctx, c); err != nil {
			stage.Sleep(ctx, stage.RetryBackoff)
		}
		stage.Sleep(ctx, t.rest)
	}
}

func (t task) do(ctx context.Context, c *stage.Client) error {
	waiting := ctx
	if t.giveUp > 0 {
		var cancel context.CancelFunc
		waiting, cancel = context.WithTimeout(ctx, t.giveUp)
		defer cancel()
	}
	lease, err := c.Acquire(waiting, t.Request)
	if err != nil {
		return err
	}
	defer lease.Release() // the history has its error
	if err := lease.Read(); err != nil {
		return err
	}
	// The work does not stop when the lease is lost, so late writes put the gate to the test.
	stage.Sleep(ctx, t.work)
	if t.Shared {
		return nil
	}
	return lease.Write()
}

// takeTurn has a client take a name and release it.
func takeTurn(ctx context.Context, c *stage.Client, name string) error {
	lease, err := c.AcquireWithRetries(ctx, client.Request{Name: name})
	if err != nil {
		return err
	}
	_ = lease.Release() // the history has its error
	return nil
}
