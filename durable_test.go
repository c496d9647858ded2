package redlock_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/locktest"
)

// TestARestartCostsADurableNodeNothing: a restart costs a durable node nothing, as long as it is
// seen to be one, and has its data.
// Faults: F03.
func TestARestartCostsADurableNodeNothing(t *testing.T) {
	for name, test := range map[string]struct {
		restart func(s *locktest.Service)
		votes   bool // at once
	}{
		"with its data": {func(s *locktest.Service) { s.Nodes[0].Restart(true) }, true},
		"without":       {func(s *locktest.Service) { s.Nodes[0].Restart(false) }, false},
		"flushed":       {func(s *locktest.Service) { s.Nodes[0].Wipe() }, false},
		"promoted":      {func(s *locktest.Service) { s.Nodes[0].Promote() }, false},
		"begun without a log": {func(s *locktest.Service) {
			s.Nodes[0].Durable(false)
			s.Nodes[0].Restart(true)
			s.Nodes[0].Durable(true)
		}, false},
		"restarted in between": {func(s *locktest.Service) { s.Nodes[0].Restart(true); s.Nodes[0].Restart(true) }, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			lk, s := locktest.New(t, 1, nil)
			if _, err := lk.Init(t.Context(), &redlock.InitOptions{Durable: true}); !errors.Is(err, redlock.ErrUnfit) {
				t.Errorf("%s: a node without a disk is durable: got %v, want ErrUnfit", name, err)
			}
			s.Nodes[0].Durable(true)
			if states, err := lk.Init(t.Context(), &redlock.InitOptions{Durable: true}); err != nil || !states[0].Durable {
				t.Fatalf("%s: Init returned %+v, %v, want a durable node", name, states, err)
			}
			held := acquire(t, lk, "held", nil)
			test.restart(s)
			began := time.Now()
			free(t, acquire(t, lk, "x", nil))
			if took := time.Since(began); (took < time.Second) != test.votes {
				t.Errorf("%s: voted after %v", name, took)
			}
			if test.votes {
				_, err := lk.TryAcquire(t.Context(), "held", nil)
				if !errors.Is(err, redlock.ErrHeld) || held.Context().Err() != nil {
					t.Errorf("%s: TryAcquire returned %v and the holder's context has %v, want ErrHeld and nil", name, err, held.Context().Err())
				}
			}
		})
	}
}

// TestDurableNodeWithoutALog: it comes back with its mark, whatever it has granted since the
// log was switched off. So it grants nothing until it writes one again.
func TestDurableNodeWithoutALog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 1, nil)
		s.Nodes[0].Durable(true)
		if _, err := lk.Init(t.Context(), &redlock.InitOptions{Durable: true}); err != nil {
			t.Fatal(err)
		}
		held := acquire(t, lk, "held", nil)
		s.Nodes[0].Durable(false)
		if _, err := lk.TryAcquire(t.Context(), "x", nil); !errors.Is(err, redlock.ErrUnfit) {
			t.Errorf("it grants: got %v, want ErrUnfit", err)
		}
		<-held.Context().Done()
		if states, err := lk.Init(t.Context(), &redlock.InitOptions{Forgetful: true}); !errors.Is(err, redlock.ErrUnfit) || !states[0].Durable {
			t.Errorf("its mark is gone, but not from the log: %+v, %v", states, err)
		}
		s.Nodes[0].Durable(true)
		time.Sleep(time.Second)
		free(t, acquire(t, lk, "x", nil))
		if states, err := lk.Init(t.Context(), &redlock.InitOptions{Forgetful: true}); err != nil || states[0].Durable {
			t.Errorf("Init with Forgetful returned %+v, %v, want a node that is not durable", states, err)
		}
		s.Nodes[0].Durable(false)
		free(t, acquire(t, lk, "x", nil))
	})
}

func TestForgetfulNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 1, nil)
		s.Nodes[0].Durable(true)
		for _, o := range []redlock.InitOptions{{Durable: true}, {Forgetful: true}} {
			if states, err := lk.Init(t.Context(), &o); err != nil || states[0].Durable != o.Durable {
				t.Fatalf("Init with %+v returned %+v, %v, want a node whose Durable is %v", o, states, err, o.Durable)
			}
		}
		s.Nodes[0].Restart(true)
		began := time.Now()
		free(t, acquire(t, lk, "x", nil))
		if took := time.Since(began); took < 45*time.Second {
			t.Errorf("voted after %v", took)
		}
	})
}
