package backendtest

import (
	"context"
	"errors"
	"time"

	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/testutil/trial"
)

func outlivesItsContext(f *fixture) {
	a, b := f.client(), f.client()
	ctx, cancel := context.WithCancel(f.Context())
	h, err := f.acquire(ctx, a, f.request(f.steady()))
	cancel()
	if err != nil {
		f.Fatalf("Acquire: %v", err)
	}
	begin := time.Now()
	f.eventually("the lease is renewed after the context of Acquire ended", func() bool {
		return h.Deadline().After(begin.Add(2 * f.steady()))
	})
	f.wantUndisturbed(h, b)
}

func renewsItself(f *fixture) {
	a, b := f.client(), f.client()
	h := f.must(a, f.request(f.steady()))
	time.Sleep(3 * f.steady())
	if left := time.Until(h.Deadline()); left <= 0 {
		f.Errorf("after three TTLs the deadline had passed by %v", -left)
	}
	f.wantUndisturbed(h, b)
	f.mustRelease(f.must(b, f.try()))
	f.wantQuiet(h)
}

func noRenewEnds(f *fixture) {
	a, b := f.client(), f.client()
	r := f.request(f.steady())
	r.NoRenew = true
	f.endsAlone(b, func() *holder { return f.must(a, r) })
}

func stopRenewalEnds(f *fixture) {
	a, b := f.client(), f.client()
	f.endsAlone(b, func() *holder {
		h := f.must(a, f.request(f.steady()))
		h.StopRenewal()
		f.mustExtend("Extend of a lease whose renewal was stopped", h)
		return h
	})
}

// endsAlone demands that a lease from take ends by itself, and that its deadline has passed before b
// can hold the name. In a timed case, its holder must also have been told by then.
func (f *fixture) endsAlone(b Backend, take func() *holder) {
	f.Helper()
	wantEnded := func(h, rival *holder) {
		f.wantPassed(h.Deadline())
		f.wantLost(h)
		f.wantErr("Release of a lease that ended", h.Release(f.Context()), lockerr.ErrLost)
		f.wantUndisturbed(rival, b)
	}
	if !f.timed {
		h := take()
		wantEnded(h, f.must(b, f.request(f.lasting())))
		return
	}
	// With the default drift, a steady lease ends 120 ms earlier for its holder than in the store.
	const slack = 100 * time.Millisecond
	trial.Run(f, func() error {
		h := take()
		var rival *holder
		err := trial.Timed(slack, func() error {
			rival = f.must(b, f.request(f.lasting()))
			if len(h.told()) == 0 {
				return errors.New("when a rival held the name Lost had been called 0 times, want once")
			}
			return nil
		})
		wantEnded(h, rival)
		return err
	})
}

// wantPassed checks that the deadline of a lease has passed. Call it once a rival holds the lock.
func (f *fixture) wantPassed(deadline time.Time) {
	f.Helper()
	if left := time.Until(deadline); left >= 0 {
		f.Errorf("a rival held the name %v before the deadline", left)
	}
}

func extendProlongs(f *fixture) {
	a, b := f.client(), f.client()
	r := f.request(f.steady())
	r.NoRenew = true
	h := f.must(a, r)
	first := h.Deadline()
	f.eventually("extensions move the deadline by more than a TTL", func() bool {
		f.mustExtend("Extend", h)
		return h.Deadline().After(first.Add(f.steady()))
	})
	f.wantUndisturbed(h, b)
	if err := h.Extend(f.Context()); err == nil {
		f.Error("Extend after Release returned nil")
	}
	f.mustRelease(f.must(b, f.try()))
}

// lose returns a lease that has ended by itself.
func (f *fixture) lose(b Backend) *holder {
	f.Helper()
	r := f.request(f.fleeting())
	r.NoRenew = true
	h := f.must(b, r)
	f.wantLost(h)
	return h
}

func extendNeverRevives(f *fixture) {
	a, b := f.client(), f.client()
	h := f.lose(a)
	deadline := h.Deadline()
	f.wantErr("Extend of a lost lease", h.Extend(f.Context()), lockerr.ErrLost)
	// The name is free for others, no matter how often the loser asks.
	rival := f.must(b, f.request(f.lasting()))
	f.wantErr("Extend of a lost lease", h.Extend(f.Context()), lockerr.ErrLost)
	// A backend may compute the time from another clock, so two results may differ slightly.
	if moved := h.Deadline().Sub(deadline); moved > time.Millisecond {
		f.Errorf("the deadline of a lost lease moved by %v", moved)
	}
	f.mustRelease(rival)
	f.wantErr("Extend of a lost lease", h.Extend(f.Context()), lockerr.ErrLost)
	f.mustRelease(f.must(b, f.try()))
}

func releaseTwice(f *fixture) {
	a, b := f.client(), f.client()
	h := f.must(a, f.request(f.lasting()))
	f.mustRelease(h)
	rival := f.must(b, f.try())
	if err := h.Release(f.Context()); err != nil {
		f.Errorf("the second Release returned %v, the first nil", err)
	}
	f.wantHeld(a)
	f.wantQuiet(h)
	f.mustRelease(rival)
}

func releaseOnDeadContext(f *fixture) {
	a, b := f.client(), f.client()
	h := f.must(a, f.request(f.lasting()))
	ctx, cancel := context.WithCancel(f.Context())
	cancel()
	begin := time.Now()
	if err := h.Release(ctx); err != nil {
		f.Errorf("Release on a dead context: %v", err)
	}
	if took := time.Since(begin); took > f.slack(promptly) {
		f.Errorf("Release on a dead context took %v", took)
	}
	f.mustRelease(f.must(b, f.try()))
}

func releaseOfLost(f *fixture) {
	a, b := f.client(), f.client()
	h := f.lose(a)
	rival := f.must(b, f.request(f.lasting()))
	f.wantErr("Release of a lost lease", h.Release(f.Context()), lockerr.ErrLost)
	f.wantErr("the second Release of a lost lease", h.Release(f.Context()), lockerr.ErrLost)
	// Releasing the lost lease must not have freed the rival's lock.
	f.wantHeld(a)
	f.wantHeld(b)
	f.mustExtend("Extend of the successor's lease", rival)
	f.wantQuiet(rival)
	f.mustRelease(rival)
}
