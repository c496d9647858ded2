// Command queued keeps a job from being queued again until a worker has finished it.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"sync"
	"time"

	"example.com/redlock"
	"example.com/redlock/locktest"
)

// longestWait is how long a job may stay in the queue. In the checked mode, more than 30 s needs a
// namespace of its own: see docs/recipes.md.
const longestWait = 30 * time.Second

// job is a message in your job queue.
type job struct{ Name, Handle string }

type workFunc = func(context.Context, *redlock.Lease) error

func main() {
	ctx := context.Background()
	lk := locktest.InMemory() // producers and workers each call redlock.Open
	defer lk.Close(ctx)

	queue := make(chan job, 10)
	push := func(_ context.Context, j job) error {
		fmt.Println("queued", j.Name)
		queue <- j
		return nil
	}
	reindex := func(_ context.Context, l *redlock.Lease) error {
		fmt.Println("running", l.Name())
		return nil
	}
	must(enqueue(ctx, lk, "reindex/42", push))
	must(enqueue(ctx, lk, "reindex/42", push))
	must(resume(ctx, lk, <-queue, reindex))
	must(enqueue(ctx, lk, "reindex/42", push))
	must(takeOver(ctx, lk, <-queue, reindex))
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func enqueue(ctx context.Context, lk *redlock.Locker, name string, push func(context.Context, job) error) error {
	lease, err := lk.TryAcquire(ctx, name, &redlock.AcquireOptions{TTL: longestWait})
	if errors.Is(err, redlock.ErrHeld) {
		return nil // the job is already queued or running
	}
	if err != nil {
		return err
	}
	defer lease.Release(ctx) // does nothing once Handle has succeeded
	handle, err := lease.Handle()
	if err != nil {
		return err
	}
	if err := push(ctx, job{name, handle}); err != nil {
		_ = lk.ReleaseHandle(context.WithoutCancel(ctx), handle) // if this fails too, the lock expires
		return err
	}
	return nil
}

// resume runs the job under the producer's lease. If this process dies, the lock stays held for the rest of longestWait.
func resume(ctx context.Context, lk *redlock.Locker, j job, work workFunc) error {
	lease, err := lk.Resume(ctx, j.Handle, nil)
	if err != nil {
		return err
	}
	return lease.Do(ctx, work)
}

// takeOver runs the job under a lease of its own. If this process dies, the lock is free after the worker's TTL.
func takeOver(ctx context.Context, lk *redlock.Locker, j job, work workFunc) error {
	waitCtx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	releaseHandle := sync.OnceFunc(func() {
		if err := lk.ReleaseHandle(ctx, j.Handle); err != nil {
			cancel(err) // for example, the handle has expired and the job was queued again
		}
	})
	lease, err := lk.Acquire(waitCtx, j.Name, &redlock.AcquireOptions{OnWait: func(w redlock.Wait) {
		if w.Position >= 0 { // this worker now has a place in the lock's queue
			go releaseHandle() // OnWait is called repeatedly, and must not block
		}
	}})
	if err != nil {
		return cmp.Or(context.Cause(waitCtx), err)
	}
	return lease.Do(ctx, work)
}
