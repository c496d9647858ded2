package backendtest

import (
	"errors"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

// keepingClients connects two clients. It skips the case if the store has no minimum holds.
func (f *fixture) keepingClients() (a, b Backend) {
	f.Helper()
	a = f.client()
	f.need("kept names", f.limits.MaxKeep > 0)
	return a, f.client()
}

// longKeep is a minimum hold that does not end during a case.
func (f *fixture) longKeep() time.Duration { return min(10*time.Minute, f.limits.MaxKeep) }

// mustKeep acquires a lock and gives it a minimum hold of d.
func (f *fixture) mustKeep(b Backend, r contract.Request, d time.Duration) *holder {
	f.Helper()
	h := f.must(b, r)
	if err := h.Keep(f.Context(), d); err != nil {
		f.Fatalf("Keep: %v", err)
	}
	return h
}

// leaveKept returns a released lease whose minimum hold lasts for d.
func (f *fixture) leaveKept(b Backend, d time.Duration) *holder {
	f.Helper()
	h := f.mustKeep(b, f.request(f.lasting()), d)
	f.mustRelease(h)
	return h
}

func (f *fixture) mustUnkeep(h *holder) {
	f.Helper()
	if err := h.Unkeep(f.Context()); err != nil {
		f.Fatalf("Unkeep: %v", err)
	}
}

// wantKept checks that Acquire fails with a KeptError. Until the store has seen the
// end of the lease, it may return a plain ErrHeld.
func (f *fixture) wantKept(b Backend) (kept *backend.KeptError) {
	f.Helper()
	f.eventually("Acquire returns a KeptError", func() bool {
		_, err := f.acquire(f.Context(), b, f.try())
		if !errors.Is(err, lockerr.ErrHeld) {
			f.Fatalf("Acquire of a kept name: got error %v, want %v", err, lockerr.ErrHeld)
		}
		return errors.As(err, &kept)
	})
	return kept
}

func keptAfterRelease(f *fixture) {
	a, b := f.keepingClients()
	r, d, begin := f.request(f.lasting()), f.longKeep(), time.Now()
	r.Owner = "who has ended"
	f.mustRelease(f.mustKeep(a, r, d))
	for _, client := range []Backend{a, b} {
		kept := f.wantKept(client)
		if kept.Owner != r.Owner || kept.Until.Sub(begin) < d-f.slack(promptly) || time.Until(kept.Until) > d+f.slack(promptly) {
			f.Errorf("%q had the name kept until %v, and the error is %+v", r.Owner, begin.Add(d), *kept)
		}
	}
	shared := f.try()
	shared.Mode = backend.Shared
	if _, err := f.acquire(f.Context(), b, shared); !errors.Is(err, errors.ErrUnsupported) {
		f.wantErr("Acquire, shared, of a kept name", err, lockerr.ErrHeld)
	}
}

func keptAfterLoss(f *fixture) {
	a, b := f.keepingClients()
	h := f.mustKeep(a, f.request(f.steady()), f.longKeep())
	h.StopRenewal()
	f.wantLost(h)
	f.wantKept(b)
}

func keptIsSeen(f *fixture) {
	a, b := f.keepingClients()
	r, d, begin := f.request(f.lasting()), f.longKeep(), time.Now()
	h := f.mustKeep(a, r, d)
	s := f.mustInspect(b)
	if !s.Held || s.Kept {
		f.Errorf("Inspect while the holder lives: %+v", s)
	}
	f.mustRelease(h)
	f.eventually("Inspect says that the name is kept", func() bool {
		s = f.mustInspect(b)
		return s.Held && s.Kept
	})
	wrongToken := s.Token != 0 && s.Token != h.Token()
	if s.Owner != r.Owner || wrongToken {
		f.Errorf("Inspect of a name that %q had with token %d: %+v", r.Owner, h.Token(), s)
	}
	if s.Remaining < d-time.Since(begin)-f.slack(promptly) || s.Remaining > d+f.slack(promptly) {
		f.Errorf("Inspect says %v remain of a minimum hold of %v", s.Remaining, d)
	}
	f.eventually("List has the kept name", func() bool {
		got, err := b.List(f.Context(), f.name)
		return err == nil && len(got) == 1 && got[0].Kept
	})
}

func keptUntilADate(f *fixture) {
	a, b := f.keepingClients()
	h, end := f.must(a, f.request(f.lasting())), time.Now().Add(f.longKeep())
	if err := h.KeepUntil(f.Context(), end); err != nil {
		f.Fatalf("KeepUntil: %v", err)
	}
	f.mustRelease(h)
	if kept := f.wantKept(b); kept.Until.Sub(end).Abs() > f.slack(promptly) {
		f.Errorf("the name is kept until %v, want %v", kept.Until, end)
	}
	f.mustUnkeep(h)
	f.mustRelease(f.must(b, f.request(f.lasting())))
}

func keptEnds(f *fixture) {
	a, b := f.keepingClients()
	d, begin := min(time.Second, f.limits.MaxKeep), time.Now()
	h := f.leaveKept(a, d)
	next := f.must(b, f.request(f.lasting()))
	// The store's clock may be a little faster than ours.
	if took := time.Since(begin); took < d-d/50 {
		f.Errorf("a waiter got in after %v of a minimum hold of %v", took, d)
	}
	f.wantOrder(h, next)
	f.mustRelease(next)
}

func breakFreesKept(f *fixture) {
	a, b := f.keepingClients()
	for _, now := range []bool{false, true} {
		f.leaveKept(a, f.longKeep())
		f.wantKept(b)
		f.mustBreak(b, now)
		f.wantFree(b)
	}
}

func unkeepFrees(f *fixture) {
	a, b := f.keepingClients()
	h := f.mustKeep(a, f.request(f.lasting()), f.longKeep())
	f.mustUnkeep(h)
	f.wantUndisturbed(h, b)
	f.wantFree(b)
	// It works after the end of the lease, too.
	f.mustUnkeep(f.leaveKept(a, f.longKeep()))
	f.wantFree(b)
}

func unkeepSparesSuccessor(f *fixture) {
	a, b := f.keepingClients()
	first := f.leaveKept(a, min(100*time.Millisecond, f.limits.MaxKeep))
	f.leaveKept(b, f.longKeep())
	f.mustUnkeep(first)
	f.wantKept(a)
}

func keepTooLate(f *fixture) {
	a, b := f.keepingClients()
	released := f.must(a, f.request(f.lasting()))
	f.mustRelease(released)
	for how, h := range map[string]*holder{"released": released, "lost": f.lose(b)} {
		if err := h.Keep(f.Context(), f.longKeep()); err == nil {
			f.Errorf("Keep of a lease that was %s returned nil", how)
		}
	}
}
