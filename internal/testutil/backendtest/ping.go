package backendtest

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/hidden"
	"example.com/redlock/internal/shared/lockerr"
)

// locker returns a Locker that has not contacted the store yet.
func (f *fixture) locker(b Backend) *redlock.Locker {
	f.Helper()
	lk, err := hidden.NewLocker(b, nil)
	if err != nil {
		f.Fatalf("New: %v", err)
	}
	return lk
}

// awaitPing waits until Ping succeeds, using the short deadline of a readiness probe.
func (f *fixture) awaitPing(lk *redlock.Locker) {
	f.Helper()
	f.eventually("Ping succeeds", func() bool {
		ctx, cancel := context.WithTimeout(f.Context(), time.Second)
		defer cancel()
		return lk.Ping(ctx) == nil
	})
}

func pingHealthy(f *fixture) {
	b := f.client()
	lk := f.locker(b)
	f.wantErr("Ping as the first call", lk.Ping(f.Context()), nil)
	h := f.must(b, f.try())
	f.wantErr("Ping beside a lease", lk.Ping(f.Context()), nil)
	f.wantUndisturbed(h, f.client())
	f.wantErr("Close", lk.Close(f.Context()), nil)
	f.wantErr("Ping after Close", lk.Ping(f.Context()), lockerr.ErrClosed)
}

// pingDown makes the store unavailable before the first connection, and again after it.
func pingDown(f *fixture) {
	r := f.dial(nil)
	lk := f.locker(r)
	for range 2 {
		r.setDown(true)
		err := f.onTime("Ping", eventuallyTimeout, lk.Ping)
		if !errors.Is(err, lockerr.ErrNoQuorum) || errors.Is(err, context.DeadlineExceeded) {
			f.Errorf("Ping of a store that is down: got %v, want ErrNoQuorum before the deadline", err)
		}
		r.setDown(false)
		f.awaitPing(lk)
	}
}

func pingSilent(f *fixture) {
	r := f.dial(nil)
	lk := f.locker(r)
	f.awaitPing(lk)
	r.SetSilent(true)
	err := f.onTime("Ping", 100*time.Millisecond, lk.Ping)
	f.wantErr("Ping of a silent store", err, context.DeadlineExceeded)
	f.wantErr("Ping of a silent store", err, lockerr.ErrNoQuorum)
	err = f.onTime("Ping", eventuallyTimeout, lk.Ping)
	if !errors.Is(err, lockerr.ErrNoQuorum) || errors.Is(err, context.DeadlineExceeded) {
		f.Errorf("Ping of a silent store: got %v, want ErrNoQuorum before a distant deadline", err)
	}
	r.SetSilent(false)
	f.awaitPing(lk)
}

// pingRefused checks that Ping predicts each refusal.
func pingRefused(f *fixture) {
	f.need("Harness.Refusals", len(f.harness.Refusals) > 0)
	for _, reason := range slices.Sorted(maps.Keys(f.harness.Refusals)) {
		b, want := f.harness.Refusals[reason](f.T)
		b = f.adopt(b)
		f.wantErr(reason+": Ping", f.locker(b).Ping(f.Context()), want)
		r := f.try()
		r.MaxAttempts = 1
		f.eventually(reason+": Acquire fails in the same way", func() bool {
			_, err := f.acquire(f.Context(), b, r)
			if !errors.Is(err, want) && !errors.Is(err, lockerr.ErrNoQuorum) { // the store may answer too late for one attempt
				f.Fatalf("%s: Acquire: got error %v, want %v", reason, err, want)
			}
			return errors.Is(err, want)
		})
	}
}
