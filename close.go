package redlock

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"example.com/redlock/internal/shared/oneline"
	"example.com/redlock/internal/shared/wait"
)

// Close cancels the contexts of all leases with [ErrClosed], waits for the functions passed to Do
// to return, releases all leases and closes the connections. The lease of a function is released as
// soon as that function returns.
//
// ctx limits how long Close takes. However, it is often already done during a shutdown, so the
// functions always get one second to return, and the releases get another. If a function is still
// running after that, Close returns the context's error. It leaves the function's lease to expire
// after the TTL. It does the same with leases that the function may rely on: any that it has acquired
// with its context, and the outer lease if Do was called with a lease's context.
func (lk *Locker) Close(ctx context.Context) error {
	lk.mu.Lock()
	leases, waits := lk.leases, lk.waits
	lk.leases = nil
	lk.waits = nil
	if lk.ping != nil {
		lk.ping.cancel()
	}
	lk.mu.Unlock()
	for _, cancel := range waits {
		cancel(ErrClosed)
	}
	lk.overload.Close()
	for l := range leases {
		l.end(ErrClosed)
	}
	running := lk.awaitBodies(ctx)
	var waited error
	if len(running) > 0 {
		waited = fmt.Errorf("redlock: close: functions passed to Do are still running: %w", ctx.Err())
	}
	ctx, cancel := atLeast(ctx, closeGrace)
	defer cancel()
	released := releaseAll(ctx, leases, running)
	lk.awaitCalls()
	return oneline.Join(waited, released, lk.backend.Close(ctx))
}

// awaitBodies waits for the bodies of Do and their releases. It returns the contexts of the leases
// under which bodies are still running afterwards.
func (lk *Locker) awaitBodies(ctx context.Context) (running map[context.Context]bool) {
	ctx, cancel := atLeast(ctx, closeGrace)
	defer cancel()
	wait.Group(ctx, &lk.bodies)
	lk.mu.Lock()
	holdings := slices.Collect(maps.Values(lk.running))
	lk.mu.Unlock() // outer calls a method of the user's context
	running = make(map[context.Context]bool)
	for _, h := range holdings {
		for ; h != nil; h = h.outer() {
			running[h.ctx] = true
		}
	}
	return running
}

// awaitCalls gives calls that have just won a lease time to release it. The wait is limited, because a call
// may be blocked in the user's OnWait, or may have called Close from there.
func (lk *Locker) awaitCalls() {
	ctx, cancel := context.WithTimeout(context.Background(), closeGrace)
	defer cancel()
	wait.Group(ctx, &lk.calls)
}

// closeGrace is how long Close waits for the bodies of Do, and then for its releases, even if its ctx is
// done. During a shutdown, ctx has often been cancelled already.
const closeGrace = time.Second

// atLeast returns a context that ends with ctx, but not before d has passed.
func atLeast(ctx context.Context, d time.Duration) (context.Context, func()) {
	out, cancel := context.WithCancel(context.WithoutCancel(ctx))
	timer := time.AfterFunc(d, func() { context.AfterFunc(ctx, cancel) })
	return out, func() {
		timer.Stop()
		cancel()
	}
}

// closeWorkers limits how many releases Close waits for in parallel. It is large because, when no node
// answers, each release lasts until it times out.
const closeWorkers = 1024

// releaseAll releases the leases that no running body may rely on. It stops releasing when ctx is done.
func releaseAll(ctx context.Context, leases map[*Lease]bool, running map[context.Context]bool) error {
	list := slices.Collect(maps.Keys(leases))
	errs := make(chan error, len(list))
	release := func(i int) {
		if l := list[i]; ctx.Err() != nil || holdingOf(l.ctx).within(running) {
			l.held.StopRenewal()
		} else if err := l.Release(ctx); err != nil && !errors.Is(err, ErrLost) {
			errs <- err
		}
	}
	var wg sync.WaitGroup
	wg.Go(func() { wait.Parallel(len(list), closeWorkers, release) })
	var unfinished error
	if !wait.Group(ctx, &wg) {
		unfinished = fmt.Errorf("redlock: close: releases are still in progress: %w", ctx.Err())
	}
	var all []error
	for {
		select {
		case err := <-errs:
			all = append(all, err)
		default:
			if len(all) > maxListed {
				all = append(all[:maxListed:maxListed], unlistedErrors(all[maxListed:]))
			}
			return oneline.Join(unfinished, oneline.Join(all...))
		}
	}
}

// unlistedErrors appear only as a count in the text of an error, but errors.Is and MayBeHeld still examine them.
type unlistedErrors []error

func (e unlistedErrors) Error() string { return fmt.Sprintf("and %d more", len(e)) }

func (e unlistedErrors) Unwrap() []error { return e }
