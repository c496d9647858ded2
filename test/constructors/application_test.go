//go:build linux

package constructors

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"example.com/redlock"
)

const (
	// taskVariable holds a task in JSON, and turns the test binary into an application.
	taskVariable = "REDLOCK_TEST_APPLICATION"

	locks   = 50
	waiters = 4 // two for each of two locks

	// The application prints these lines between what it logs.
	connectedLine = "application: connected\n"
	holdingLine   = "application: holding\n"
)

// task tells an application what to do.
type task struct {
	Site, Constructor string
	Address           address
	TTL               time.Duration
	NodeTimeout       time.Duration
}

// connection is what an application has before it creates a Locker.
type connection struct {
	newLocker func(*redlock.Options) (*redlock.Locker, error)
	// close closes the application's own client. It is nil if there is none.
	close func() error
}

// runApplication holds locks until its standard input ends, and then hands them to the waiters of a second Locker.
// It configures no logger.
func runApplication(encoded string) error {
	var task task
	if err := json.Unmarshal([]byte(encoded), &task); err != nil {
		return err
	}
	ctx := context.Background()
	c, err := sites[task.Site].constructors[task.Constructor](ctx, task.Address)
	if err != nil {
		return fmt.Errorf("connecting: %w", err)
	}
	fmt.Print(connectedLine)

	o := redlock.Options{TTL: task.TTL, NodeTimeout: task.NodeTimeout}
	holder, holderErr := c.newLocker(new(o))
	rival, rivalErr := c.newLocker(new(o))
	if err := errors.Join(holderErr, rivalErr); err != nil {
		return err
	}
	if err := holdAndHandOver(ctx, holder, rival); err != nil {
		return err
	}
	err = errors.Join(holder.Close(ctx), rival.Close(ctx))
	if c.close != nil {
		err = errors.Join(err, c.close())
	}
	return err
}

func holdAndHandOver(ctx context.Context, holder, rival *redlock.Locker) error {
	// holding ends with the standard input, or with the first failure as its cause.
	holding, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		stop(io.EOF)
	}()

	leases := make([]*redlock.Lease, locks)
	for i := range leases {
		lease, err := holder.Acquire(ctx, fmt.Sprintf("job-%d-%d", os.Getpid(), i), nil)
		if err != nil {
			return err
		}
		context.AfterFunc(lease.Context(), func() { stop(context.Cause(lease.Context())) })
		leases[i] = lease
	}

	var calls errgroup.Group
	for i := range waiters {
		queued := make(chan struct{})
		calls.Go(func() error {
			err := waitAndRelease(ctx, rival, leases[i/2].Name(), sync.OnceFunc(func() { close(queued) }))
			stop(fmt.Errorf("a waiter has returned while its lock was held, with the error %v", err))
			return err
		})
		select {
		case <-queued:
		case <-holding.Done():
		}
	}
	fmt.Print(holdingLine)

	<-holding.Done()
	if err := context.Cause(holding); err != io.EOF {
		return err
	}
	for _, lease := range leases {
		calls.Go(func() error { return lease.Release(ctx) })
	}
	return calls.Wait()
}

// waitAndRelease sets OnWait, which also keeps the Locker from logging a long wait.
func waitAndRelease(ctx context.Context, lk *redlock.Locker, name string, onWait func()) error {
	lease, err := lk.Acquire(ctx, name, &redlock.AcquireOptions{OnWait: func(redlock.Wait) { onWait() }})
	if err != nil {
		return err
	}
	return lease.Release(ctx)
}
