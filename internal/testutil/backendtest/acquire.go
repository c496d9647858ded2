package backendtest

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/fence"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

// exclusion increments a counter that only the lock protects. The counter is atomic
// only because the race detector cannot see a lock in another process. Reading
// and writing it are still two steps.
func exclusion(f *fixture) {
	const workers, rounds = 8, 5
	clients := []Backend{f.client(), f.client()}
	r := f.request(f.lasting())
	var (
		wg              sync.WaitGroup
		inside, counter atomic.Int64
		last            atomic.Uint64
	)
	ctx, cancel := context.WithTimeout(f.Context(), 4*eventuallyTimeout)
	defer cancel()
	section := func(h *holder) {
		if inside.Add(1) != 1 {
			f.Error("two holders at once")
		}
		seen := counter.Load()
		time.Sleep(time.Millisecond) // gives a second holder time to come in
		counter.Store(seen + 1)
		// Each holder follows the one before, so its token must be larger.
		if before := last.Swap(uint64(h.Token())); uint64(h.Token()) <= before {
			f.Errorf("token %d came after %d", h.Token(), before)
		}
		inside.Add(-1)
	}
	for i := range workers {
		wg.Go(func() {
			for range rounds {
				h, err := f.acquire(ctx, clients[i%len(clients)], r)
				if err != nil {
					f.Errorf("Acquire: %v", err)
					return
				}
				section(h)
				if err := h.Release(ctx); err != nil {
					f.Errorf("Release: %v", err)
				}
			}
		})
	}
	wg.Wait()
	if got := counter.Load(); got != workers*rounds && !f.Failed() {
		f.Errorf("counted %d under the lock, want %d: updates were lost", got, workers*rounds)
	}
}

func tokensGrow(f *fixture) {
	clients := []Backend{f.client(), f.client()}
	var last fence.Token
	for i := range 10 {
		h := f.must(clients[i%len(clients)], f.request(f.lasting()))
		token := h.Token()
		if token <= last {
			f.Fatalf("token %d came after %d", token, last)
		}
		if token > fence.MaxToken {
			f.Fatalf("token %d is above the largest possible", token)
		}
		f.mustExtend("Extend", h)
		if now := h.Token(); now != token {
			f.Fatalf("token changed from %d to %d by an extension", token, now)
		}
		last = token
		f.mustRelease(h)
	}
}

func noWait(f *fixture) {
	a, b := f.client(), f.client()
	h := f.must(a, f.request(f.lasting()))
	f.wantHeld(b)
	// A lease belongs to one acquisition, not to the client.
	f.wantHeld(a)
	f.mustRelease(h)
	f.mustRelease(f.must(b, f.try()))
}

func waitsForRelease(f *fixture) {
	a, b := f.client(), f.client()
	h := f.must(a, f.request(f.lasting()))
	w := f.wait(f.Context(), b, f.request(f.lasting()))
	wait := <-w.waiting
	if wait.Attempts < 1 || wait.Err == nil {
		f.Errorf("OnWait was told %+v, want at least one attempt and what it met", wait)
	}
	f.mustRelease(h)
	next := w.holder(f)
	f.wantOrder(h, next)
	f.mustRelease(next)
}

func waitBound(f *fixture) {
	a, b := f.client(), f.client()
	h := f.must(a, f.request(f.lasting()))
	r := f.request(f.lasting())
	r.Wait = 200 * time.Millisecond
	var begin time.Time
	var err error
	f.eventually("the store answers within the Wait", func() bool {
		begin = time.Now()
		_, err = f.acquire(f.Context(), b, r)
		return errors.Is(err, lockerr.ErrHeld) || !errors.Is(err, lockerr.ErrNoQuorum)
	})
	f.wantErr("Acquire with Wait", err, lockerr.ErrHeld)
	// The limit is not the caller's deadline, and must not be mistaken for it.
	if errors.Is(err, context.DeadlineExceeded) {
		f.Errorf("Acquire with Wait: %v is a DeadlineExceeded, but ctx has not ended", err)
	}
	if took := time.Since(begin); took > r.Wait+f.slack(promptly) {
		f.Errorf("Acquire with Wait %v returned after %v", r.Wait, took)
	}
	f.mustRelease(h)
}

func cancelWhileWaiting(f *fixture) {
	a, b := f.client(), f.client()
	h := f.must(a, f.request(f.lasting()))
	ctx, cancel := context.WithCancel(f.Context())
	defer cancel()
	w := f.wait(ctx, b, f.request(f.lasting()))
	<-w.waiting
	begin := time.Now()
	cancel()
	f.wantErr("Acquire, cancelled while waiting", w.result(f).err, context.Canceled)
	if took := time.Since(begin); took > f.slack(promptly) {
		f.Errorf("Acquire returned %v after its context ended", took)
	}
	f.mustRelease(h)
	f.wantFree(a)
}

func deadlineWhileWaiting(f *fixture) {
	a, b := f.client(), f.client()
	h := f.must(a, f.request(f.lasting()))
	const bound = 200 * time.Millisecond
	ctx, cancel := context.WithTimeout(f.Context(), bound)
	defer cancel()
	begin := time.Now()
	_, err := f.acquire(ctx, b, f.request(f.lasting()))
	f.wantErr("Acquire, deadline while waiting", err, context.DeadlineExceeded)
	if took := time.Since(begin); took > bound+f.slack(promptly) {
		f.Errorf("Acquire returned after %v, its context ended after %v", took, bound)
	}
	f.mustRelease(h)
	f.wantFree(a)
}

func deadContext(f *fixture) {
	a := f.client()
	ctx, cancel := context.WithCancel(f.Context())
	cancel()
	_, err := f.acquire(ctx, a, f.request(f.lasting()))
	f.wantErr("Acquire on a dead context", err, context.Canceled)
	f.wantFree(a)
}

// cancelAtAnyInstant cancels the context at many different moments of an Acquire and of a hand-over.
func cancelAtAnyInstant(f *fixture) {
	const steps = 12
	a, b := f.client(), f.client()
	r, span := f.request(f.lasting()), eventuallyTimeout
	for range 3 { // the first has to connect
		begin := time.Now()
		f.mustRelease(f.must(b, r))
		span = min(span, time.Since(begin))
	}
	settle := func(w *waiter) {
		if got := w.result(f); got.err == nil {
			f.mustRelease(got.h)
		} else {
			f.wantErr("Acquire, cancelled", got.err, context.Canceled)
		}
		f.wantNoEntries()
	}
	for step := range time.Duration(steps) {
		ctx, cancel := context.WithCancel(f.Context())
		time.AfterFunc(span*step/steps, cancel)
		settle(f.wait(ctx, b, r))

		h := f.must(a, r)
		ctx, cancel = context.WithCancel(f.Context())
		w := f.wait(ctx, b, r)
		<-w.waiting
		time.AfterFunc(span*step/steps, cancel)
		f.mustRelease(h)
		settle(w)
	}
	f.wantFree(a)
}

// wantFree checks that a failed attempt leaves nothing behind. Its
// undo may still be in progress.
func (f *fixture) wantFree(b Backend) {
	f.Helper()
	r := f.request(f.lasting())
	r.Wait = eventuallyTimeout / 2
	f.mustRelease(f.must(b, r))
	f.wantNoEntries()
}

func (f *fixture) wantNoEntries() {
	f.Helper()
	if count := f.harness.Entries; count != nil {
		f.eventually("nothing is left of the name", func() bool { return count(f.T, f.name) == 0 })
	}
}

// waiter is an Acquire in the background.
type waiter struct {
	// waiting gets the first OnWait, or is closed when Acquire returns.
	waiting chan backend.Wait
	done    chan struct{}
	outcome outcome
}

type outcome struct {
	h   *holder
	err error
}

// wait begins an Acquire in the background.
func (f *fixture) wait(ctx context.Context, b Backend, r contract.Request) *waiter {
	w := &waiter{waiting: make(chan backend.Wait, 1), done: make(chan struct{})}
	onWait := r.OnWait
	r.OnWait = func(info backend.Wait) {
		select {
		case w.waiting <- info:
		default: // only the first is looked at
		}
		if onWait != nil {
			onWait(info)
		}
	}
	go func() {
		defer close(w.done)
		defer close(w.waiting)
		h, err := f.acquire(ctx, b, r)
		w.outcome = outcome{h, err}
	}()
	f.Cleanup(func() {
		select {
		case <-w.done:
		case <-time.After(promptly): // a backend that ignores ctx must not hang the suite
		}
	})
	return w
}

// holder is like result, but fails the test if Acquire fails.
func (w *waiter) holder(f *fixture) *holder {
	f.Helper()
	got := w.result(f)
	if got.err != nil {
		f.Fatalf("Acquire, when its turn had come: %v", got.err)
	}
	return got.h
}

// result waits for the Acquire to return.
func (w *waiter) result(f *fixture) outcome {
	f.Helper()
	select {
	case <-w.done:
	case <-time.After(eventuallyTimeout):
		f.Fatalf("Acquire did not return within %v", eventuallyTimeout)
	}
	return w.outcome
}
