package redlock_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/locktest"
	"example.com/redlock/memnode"
)

// storedOn returns the keys of all nodes, and their values.
func storedOn(s *locktest.Service) map[string]string {
	stored := make(map[string]string)
	for _, n := range s.Nodes {
		for _, key := range n.Keys() {
			stored[n.Name()+" "+key], _, _ = n.Get(key)
		}
	}
	return stored
}

func wantPing(t *testing.T, lk *redlock.Locker, want error) {
	t.Helper()
	if err := lk.Ping(t.Context()); !errors.Is(err, want) {
		t.Fatalf("Ping = %v, want %v", err, want)
	}
}

// TestPingPredictsAcquire tries every combination of states of three nodes, in both modes.
func TestPingPredictsAcquire(t *testing.T) {
	states := []struct {
		name  string
		enter func(*memnode.Node)
	}{
		{"healthy", func(*memnode.Node) {}},
		{"down", func(n *memnode.Node) { n.Down(true) }},
		{"silent", (*memnode.Node).Freeze},
		{"empty", func(n *memnode.Node) { n.Restart(false) }},
		{"restarted", func(n *memnode.Node) { n.Restart(true) }},
	}
	for i, a := range states {
		for j, b := range states[i:] {
			for _, c := range states[i+j:] {
				for _, bestEffort := range []bool{false, true} {
					t.Run(fmt.Sprint(a.name, ",", b.name, ",", c.name, ",bestEffort=", bestEffort), func(t *testing.T) {
						synctest.Test(t, func(t *testing.T) { comparePingWithAcquire(t, bestEffort, a.enter, b.enter, c.enter) })
					})
				}
			}
		}
	}
}

func comparePingWithAcquire(t *testing.T, bestEffort bool, faults ...func(*memnode.Node)) {
	_, s := locktest.New(t, len(faults), nil)
	synctest.Wait()
	for i, fault := range faults {
		fault(s.Nodes[i])
	}
	lk := s.Open(t, &redlock.Options{BestEffort: bestEffort, FailFast: true})
	before := storedOn(s)
	probe, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
	defer cancel()
	pingErr := lk.Ping(probe)
	time.Sleep(time.Hour)
	if after := storedOn(s); !maps.Equal(before, after) {
		t.Errorf("Ping changed the nodes from %q to %q", before, after)
	}
	_, acquireErr := lk.TryAcquire(t.Context(), "job", nil)
	for _, kind := range []error{nil, redlock.ErrNoQuorum, redlock.ErrQuarantined, redlock.ErrUndeclared} {
		if errors.Is(pingErr, kind) != errors.Is(acquireErr, kind) {
			t.Errorf("only one error matches %v:\nPing = %v\nTryAcquire = %v", kind, pingErr, acquireErr)
		}
	}
}

func TestPingThroughAQuarantine(t *testing.T) {
	for _, keepData := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			_, s := locktest.New(t, 1, nil)
			lk := s.Open(t, nil)
			wantPing(t, lk, nil)
			synctest.Wait()
			s.Nodes[0].Restart(keepData)
			wantNotBegun := func(want bool) {
				t.Helper()
				err := lk.Ping(t.Context())
				if !errors.Is(err, redlock.ErrQuarantined) || strings.Contains(err.Error(), "may not begin until a client asks for a lock") != want {
					t.Fatalf("Ping = %v, want ErrQuarantined; not begun: %v", err, want)
				}
			}
			wantNotBegun(true)
			time.Sleep(time.Hour)
			wantNotBegun(true)

			// A short-lived client begins the quarantine, and is gone when its time is over.
			job := s.Open(t, &redlock.Options{FailFast: true})
			_, err := job.TryAcquire(t.Context(), "job", nil)
			if err = errors.Join(err, job.Close(t.Context())); !errors.Is(err, redlock.ErrQuarantined) {
				t.Fatalf("TryAcquire = %v, want ErrQuarantined", err)
			}
			time.Sleep(40 * time.Second)
			wantNotBegun(false)
			time.Sleep(10 * time.Second)
			wantPing(t, s.Open(t, &redlock.Options{CounterOnly: true}), redlock.ErrQuarantined)
			wantPing(t, lk, nil)
			if _, err := lk.Acquire(t.Context(), "job", &redlock.AcquireOptions{Wait: time.Second}); err != nil {
				t.Fatal(err)
			}
		})
	}
}

func TestPingAfterADurableNodeRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 1, nil)
		s.Nodes[0].Durable(true)
		if _, err := lk.Init(t.Context(), &redlock.InitOptions{Durable: true}); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		s.Nodes[0].Restart(true)
		wantPing(t, lk, nil)
	})
}

func TestPingDuringThePauseOfBestEffort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, s := locktest.New(t, 1, nil)
		lk := s.Open(t, &redlock.Options{BestEffort: true})
		if _, err := lk.Acquire(t.Context(), "job", nil); err != nil {
			t.Fatal(err)
		}
		s.Nodes[0].Restart(false)
		time.Sleep(500 * time.Millisecond)
		wantPing(t, lk, redlock.ErrNoQuorum)
		time.Sleep(time.Second)
		wantPing(t, lk, nil)
	})
}

func TestPingWaitsOnlyBrieflyForAMinority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, nil)
		s.Nodes[0].Freeze()
		began := time.Now()
		wantPing(t, lk, nil)
		if took := time.Since(began); took > 50*time.Millisecond {
			t.Errorf("Ping took %v with one silent node, want at most 50ms", took)
		}
		s.Nodes[0].Thaw()

		// One node with a different configuration stops all locks, even if it answers last.
		s.Nodes[0].Restart(false)
		other := (&locktest.Service{Nodes: s.Nodes[:1]}).Open(t, nil)
		if _, err := other.Init(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
		s.Nodes[0].Delay(10 * time.Millisecond)
		wantPing(t, s.Open(t, nil), redlock.ErrMismatch)
	})
}

// nodesOnly is a backend of the user's own, whose Nodes takes a second.
type nodesOnly struct {
	backend.Backend
	errs  []error
	calls atomic.Int64
}

func (b *nodesOnly) Limits() backend.Limits { return backend.Limits{MaxTTL: time.Minute} }

func (b *nodesOnly) Close(context.Context) error { return nil }

func (b *nodesOnly) Nodes(ctx context.Context) (states []backend.NodeState) {
	b.calls.Add(1)
	select {
	case <-time.After(time.Second):
	case <-ctx.Done():
	}
	for i, err := range b.errs {
		states = append(states, backend.NodeState{Node: fmt.Sprint(i), Err: err})
	}
	return states
}

func (b *nodesOnly) locker(t *testing.T) *redlock.Locker {
	lk, err := redlock.New(b, nil)
	if err != nil {
		t.Fatal(err)
	}
	return lk
}

func TestPingOfAUsersBackendNeedsAMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		down := errors.New("down")
		wantPing(t, (&nodesOnly{errs: []error{nil, down, nil}}).locker(t), nil)
		wantPing(t, (&nodesOnly{errs: []error{nil, down}}).locker(t), redlock.ErrNoQuorum)
		wantPing(t, (&nodesOnly{errs: []error{redlock.ErrNotPermitted}}).locker(t), redlock.ErrNotPermitted)
		wantPing(t, (&nodesOnly{}).locker(t), redlock.ErrNoQuorum)
	})
}

func TestConcurrentPingsShareARequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &nodesOnly{errs: []error{nil}}
		lk := b.locker(t)
		impatient, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		began := time.Now()
		if err := lk.Ping(impatient); !errors.Is(err, context.DeadlineExceeded) || time.Since(began) != time.Millisecond {
			t.Errorf("Ping = %v after %v, want DeadlineExceeded after 1ms", err, time.Since(began))
		}
		var callers sync.WaitGroup
		for range 500 {
			callers.Go(func() {
				if err := lk.Ping(t.Context()); err != nil {
					t.Error(err)
				}
			})
		}
		callers.Wait()
		if calls := b.calls.Load(); calls != 1 {
			t.Errorf("the backend got %d requests, want 1", calls)
		}
	})
}

func TestCloseEndsPing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk := (&nodesOnly{errs: []error{nil}}).locker(t)
		time.AfterFunc(time.Millisecond, func() { _ = lk.Close(t.Context()) })
		began := time.Now()
		wantPing(t, lk, redlock.ErrClosed)
		if took := time.Since(began); took != time.Millisecond {
			t.Errorf("Ping took %v, want it to end with Close after 1ms", took)
		}
	})
}
