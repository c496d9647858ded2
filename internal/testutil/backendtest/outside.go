package backendtest

import (
	"errors"
	"time"

	"example.com/redlock/internal/shared/lockerr"
)

// doomed returns a lease whose session the case is going to end, and its client.
func (f *fixture) doomed() (*holder, Backend) {
	f.Helper()
	f.need("Harness.EndSessions", f.harness.EndSessions != nil)
	b := f.client()
	return f.must(b, f.try()), b
}

// wantAtOnce checks that the end of a session was noticed sooner than a renewal would have revealed it.
func (f *fixture) wantAtOnce(ended time.Time) {
	f.Helper()
	if took := time.Since(ended); f.harness.Sessions && took > f.slack(2*promptly) {
		f.Errorf("the end of the session was noticed after %v", took)
	}
}

func holderLosesSession(f *fixture) {
	h, a := f.doomed()
	f.harness.EndSessions(f.T, f.name)
	ended := time.Now()
	if !f.harness.Sessions {
		f.eventually("Extend fails with ErrLost", func() bool { return errors.Is(h.Extend(f.Context()), lockerr.ErrLost) })
	}
	f.wantLost(h)
	f.wantAtOnce(ended)
	f.wantErr("Release after the session", h.Release(f.Context()), lockerr.ErrLost)
	f.wantNoEntries()
	next := f.must(a, f.request(f.lasting()))
	f.wantOrder(h, next)
	f.wantUndisturbed(next, a)
}

func waiterLosesSession(f *fixture) {
	f.need("Harness.Entries", f.harness.Entries != nil)
	h, a := f.doomed()
	b := f.client()
	w := f.wait(f.Context(), b, f.request(f.lasting()))
	f.eventually("the waiter knows of the holder", func() bool { return errors.Is((<-w.waiting).Err, lockerr.ErrHeld) })
	f.eventually("the waiter has a place", func() bool { return f.mustInspect(a).Waiting == 1 })
	f.harness.EndSessions(f.T, f.name)
	ended := time.Now()
	got := w.result(f)
	f.wantAtOnce(ended)
	if got.err != nil || f.harness.Sessions {
		f.wantErr("Acquire whose session has ended", got.err, lockerr.ErrLost)
	}
	if got.err == nil {
		f.wantOrder(h, got.h)
		f.mustRelease(got.h)
	}
	_ = h.Release(f.Context()) // a slow node of a quorum may have got the lease only now
	f.wantNoEntries()
	f.wantFree(b)
}

// foreignEntry lets a store ignore the entry or yield to it. It must neither remove the entry,
// nor let two holders in because of it.
func foreignEntry(f *fixture) {
	f.need("Harness.Plant", f.harness.Plant != nil)
	a, b := f.client(), f.client()
	remove := f.harness.Plant(f.T, f.name)
	switch h, err := f.acquire(f.Context(), a, f.try()); {
	case err == nil:
		f.wantUndisturbed(h, b)
	case errors.Is(err, lockerr.ErrHeld):
		if s := f.mustInspect(b); !s.Held || !s.Foreign {
			f.Errorf("Inspect of a name that another program holds: %+v", s)
		}
	default:
		f.wantErr("Acquire of a name with a foreign entry", err, lockerr.ErrForeignKey)
	}
	remove()
	f.wantFree(a)
}
