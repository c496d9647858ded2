package backendtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/wait"
)

// leaseGroup is many leases of one client.
type leaseGroup struct {
	f      *fixture
	leases []contract.Lease

	mu sync.Mutex // guards what follows
	// lostAt has the time at which Lost was called, by index. why is the first of the errors.
	lostAt map[int]time.Time
	why    error
}

// holdMany takes n leases on names that begin with the fixture's.
func (f *fixture) holdMany(b Backend, n int, ttl time.Duration) *leaseGroup {
	f.Helper()
	h := &leaseGroup{f: f, leases: make([]contract.Lease, n), lostAt: make(map[int]time.Time)}
	h.each("Acquire", 256, func(i int) (err error) {
		r := f.request(ttl)
		r.Name = fmt.Sprint(f.name, "/", ttl.Milliseconds(), "/", i)
		r.Lost = func(err error) { h.lose(i, err) }
		h.leases[i], err = b.Acquire(f.Context(), r)
		return err
	})
	return h
}

// each demands that call succeeds for all leases.
func (h *leaseGroup) each(what string, goroutines int, call func(int) error) {
	h.f.Helper()
	var first atomic.Pointer[error]
	wait.Parallel(len(h.leases), goroutines, func(i int) {
		if first.Load() != nil {
			return
		}
		if err := call(i); err != nil {
			first.Store(&err)
		}
	})
	if err := first.Load(); err != nil {
		h.f.Fatalf("%s of one of %d leases: %v", what, len(h.leases), *err)
	}
}

func (h *leaseGroup) lose(i int, err error) {
	now := time.Now()
	h.mu.Lock()
	defer h.mu.Unlock()
	h.lostAt[i] = now
	h.why = cmp.Or(h.why, err)
}

func (h *leaseGroup) losses() (n int, why error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.lostAt), h.why
}

func (h *leaseGroup) wantNoLoss() {
	h.f.Helper()
	if n, why := h.losses(); n > 0 {
		h.f.Fatalf("%d of %d leases were lost, the first with: %v", n, len(h.leases), why)
	}
}

// wantLostInTime waits until all leases are lost, and returns the longest delay from a deadline to the call of Lost.
func (h *leaseGroup) wantLostInTime(slack time.Duration) (worst time.Duration) {
	h.f.Helper()
	h.f.eventually("all leases are lost", func() bool {
		n, _ := h.losses()
		return n == len(h.leases)
	})
	h.mu.Lock()
	defer h.mu.Unlock()
	for i, at := range h.lostAt {
		worst = max(worst, at.Sub(h.leases[i].Deadline()))
	}
	if worst > slack {
		h.f.Errorf("a loss was told %v after the deadline, want %v at most", worst, slack)
	}
	return worst
}

// release releases all leases, 1024 at a time.
func (h *leaseGroup) release() {
	h.f.Helper()
	h.each("Release", 1024, func(i int) error { return h.leases[i].Release(h.f.Context()) })
}

// crowd runs callers that keep acquiring and releasing locks of their own. It returns how many
// locks they acquired, and how many calls failed with ErrNoQuorum.
func (f *fixture) crowd(b Backend, callers int, lasts time.Duration) (locks, outages int64) {
	ctx, cancel := context.WithTimeout(f.Context(), lasts)
	defer cancel()
	var had, failed atomic.Int64
	wait.Parallel(callers, callers, func(caller int) {
		for i := 0; ctx.Err() == nil; i++ {
			r := f.request(f.within(10 * time.Second))
			r.Name = fmt.Sprint(f.name, "/caller/", caller, "/", i)
			r.NoWait = true
			l, err := b.Acquire(ctx, r)
			if err == nil {
				had.Add(1)
				err = l.Release(ctx)
			}
			switch {
			case err == nil || ctx.Err() != nil:
			case errors.Is(err, lockerr.ErrNoQuorum):
				failed.Add(1)
			default:
				f.Errorf("a caller of the crowd: %v", err)
				cancel()
			}
		}
	})
	return had.Load(), failed.Load()
}

// crowdBesideLeases has more callers than a client can serve. The long round trip overloads the
// client without saturating the CPU.
func crowdBesideLeases(f *fixture) {
	if !f.timed {
		f.Skip("a busy machine delays renewals just as a crowd would: it runs only with NIGHTLY=1")
	}
	b := f.dial(nil)
	ttl := f.within(4 * time.Second)
	held := f.holdMany(b, 50, ttl)
	b.SetRoundTrip(150 * time.Millisecond)
	locks, _ := f.crowd(b, 150, ttl)
	b.SetRoundTrip(0)
	held.wantNoLoss()
	if locks == 0 {
		f.Error("no caller of the crowd was served")
	}
	held.release()
}

// outageWithManyLeases has an outage that outlasts some leases and not others.
func outageWithManyLeases(f *fixture) {
	const each, triesForOne = 50, 64
	var failures atomic.Int64
	b := f.dial(func(e backend.Event) {
		if e.Kind == backend.EventExtendFailed {
			failures.Add(1)
		}
	})
	long := f.holdMany(b, each, f.lasting())
	short := f.holdMany(b, each, f.within(3*time.Second))
	b.setDown(true)
	short.wantLostInTime(f.slack(time.Second)) // Soak requires 100 ms, but it runs alone
	b.setDown(false)
	if n := failures.Load(); n > each*triesForOne {
		f.Errorf("%d leases have tried %d renewals in the outage", each, n)
	}
	f.mustExtend("Extend after the outage", &holder{Lease: long.leases[0]})
	long.wantNoLoss()
	long.release()
}
