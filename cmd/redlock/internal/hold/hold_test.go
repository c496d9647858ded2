package hold

import (
	"log/slog"
	"os"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/inspect"
	"example.com/redlock/cmd/redlock/internal/signals"
	"example.com/redlock/locktest"
)

// A store without minimum holds is still asked for one, so that it returns an error.
func TestMinHoldIsNeverIgnored(t *testing.T) {
	t.Parallel()
	if got := InStore(time.Minute, redlock.Exclusive, false, redlock.Limits{}); got != time.Minute {
		t.Errorf("InStore() = %v, want the whole minute", got)
	}
}

func TestARefusedCallerDoesNotEndTheWaitForAHold(t *testing.T) {
	kept, rival := redlock.Status{Held: true, Kept: true, Token: 5}, redlock.Status{Held: true, Token: 6}
	for _, c := range []struct {
		before, now redlock.Status
		gone        bool
	}{
		{kept, kept, false}, {kept, rival, false}, {kept, redlock.Status{Partial: true, Token: 6}, false},
		{rival, redlock.Status{Held: true, Token: 7}, false}, {rival, rival, true}, {kept, redlock.Status{}, true},
	} {
		if got := holdIsGone(5, c.before, c.now); got != c.gone {
			t.Errorf("from %+v to %+v, holdIsGone() = %t, want %t", c.before, c.now, got, c.gone)
		}
	}
}

// newHold returns the hold of a command that has just ended. The name is "n".
func newHold(t *testing.T, minHold, inStore time.Duration) (*Hold, chan<- os.Signal) {
	t.Helper()
	const ttl = 30 * time.Second
	lk, _ := locktest.New(t, 1, &redlock.Options{NodeTimeout: 5 * time.Second, TTL: ttl})
	lease, err := lk.Acquire(t.Context(), "n", &redlock.AcquireOptions{MinHold: inStore})
	if err != nil {
		t.Fatal(err)
	}
	caught := make(chan os.Signal, 1)
	return &Hold{
		Lease: lease, TTL: ttl, MinHold: minHold, InStore: inStore, Until: time.Now().Add(minHold),
		Signals: caught, IsReload: signals.IsReload,
		Inspector: inspect.Inspector{Locker: lk}, Log: slog.New(slog.DiscardHandler),
	}, caught
}

func (h *Hold) status(t *testing.T) redlock.Status {
	t.Helper()
	lock, err := h.Inspector.Lock(t.Context(), "n")
	if err != nil {
		t.Fatal(err)
	}
	return lock.Status
}

func TestFinishWaitsForTheHoldAndFreesTheName(t *testing.T) {
	t.Parallel()
	const minHold = 50 * time.Millisecond
	for _, inStore := range []time.Duration{0, minHold} {
		h, _ := newHold(t, minHold, inStore)
		if err := h.Finish(); err != nil || h.left() > 0 || h.status(t).Held {
			t.Errorf("with %v in the store, Finish returned %v with %v left and %+v, want no error, no time left and a free lock",
				inStore, err, h.left(), h.status(t))
		}
	}
}

func TestASignalEndsTheWaitButNotTheHold(t *testing.T) {
	t.Parallel()
	h, caught := newHold(t, time.Hour, time.Hour)
	caught <- os.Interrupt
	if err := h.Finish(); err != nil || !h.status(t).Kept {
		t.Errorf("Finish returned %v and left %+v, want no error and a lock that is kept", err, h.status(t))
	}
}

func TestAbandonEndsTheHold(t *testing.T) {
	t.Parallel()
	h, _ := newHold(t, time.Hour, time.Hour)
	Abandon(h.Log, h.Lease)
	if st := h.status(t); st.Held {
		t.Errorf("Abandon left %+v, want a free lock", st)
	}
}
