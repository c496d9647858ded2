package redlock_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/engine"
	"example.com/redlock/internal/hidden"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/quorum"
	"example.com/redlock/internal/shared/report"
	"example.com/redlock/locktest"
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
		enter func(locktest.Node)
	}{
		{"healthy", func(locktest.Node) {}},
		{"down", func(n locktest.Node) { n.Down(true) }},
		{"silent", locktest.Node.Freeze},
		{"empty", func(n locktest.Node) { n.Restart(false) }},
		{"restarted", func(n locktest.Node) { n.Restart(true) }},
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

func comparePingWithAcquire(t *testing.T, bestEffort bool, faults ...func(locktest.Node)) {
	_, s := locktest.New(t, len(faults), nil)
	synctest.Wait()
	for i, fault := range faults {
		fault(s.Nodes[i])
	}
	lk := s.Open(t, &redlock.Options{BestEffort: bestEffort, FailFast: true})
	probe, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
	defer cancel()
	pingErr := lk.Ping(probe)
	_, acquireErr := lk.TryAcquire(t.Context(), "job", nil)
	for _, kind := range []error{nil, redlock.ErrNoQuorum, redlock.ErrQuarantined, redlock.ErrUndeclared} {
		if errors.Is(pingErr, kind) != errors.Is(acquireErr, kind) {
			t.Errorf("only one error matches %v:\nPing = %v\nTryAcquire = %v", kind, pingErr, acquireErr)
		}
	}
}

// A prober returns the function with which a service checks its connection.
type prober func(*testing.T, *locktest.Service) func() error

// longLived pings through one Locker.
func longLived(t *testing.T, s *locktest.Service) func() error {
	lk := s.Open(t, nil)
	return func() error { return lk.Ping(t.Context()) }
}

// shortLived pings in a new process each time, which exits without Close, as after log.Fatal.
func shortLived(t *testing.T, s *locktest.Service) func() error {
	return func() error {
		var clients []quorum.Node
		for _, n := range s.Nodes {
			clients = append(clients, n.(*memnode.Node).Client())
		}
		b, err := quorum.New(clients, &quorum.Config{Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		lk, err := hidden.NewLocker(b, nil)
		if err != nil {
			t.Fatal(err)
		}
		err = lk.Ping(t.Context())
		for _, c := range clients {
			_ = c.Close()
		}
		_ = lk.Close(t.Context()) // it only ends the goroutines, because no node can be reached
		return err
	}
}

// quarantineTime is a little longer than a quarantine with the default settings.
const quarantineTime = 47 * time.Second

// wantReadyAfterQuarantine probes at the given interval. The first probe must begin the quarantine, and the
// first probe after its end must succeed.
func wantReadyAfterQuarantine(t *testing.T, probe func() error, interval time.Duration) {
	t.Helper()
	began := time.Now()
	for {
		sent := time.Since(began)
		err := probe()
		if err == nil && time.Since(began) > 45*time.Second {
			return
		}
		if !errors.Is(err, redlock.ErrQuarantined) || sent > quarantineTime {
			t.Fatalf("after %v, Ping = %v", sent, err)
		}
		time.Sleep(interval)
	}
}

// inEachStyleOfProbing runs test on a fake clock, for each kind of prober and interval.
func inEachStyleOfProbing(t *testing.T, test func(*testing.T, prober, time.Duration)) {
	for name, p := range map[string]prober{"longLived": longLived, "shortLived": shortLived} {
		for _, interval := range []time.Duration{4 * time.Second, time.Minute} {
			t.Run(fmt.Sprint(name, ",every=", interval), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { test(t, p, interval) })
			})
		}
	}
}

// wantLockNow checks that a client that has not pinged gets a lock without waiting.
func wantLockNow(t *testing.T, s *locktest.Service) {
	t.Helper()
	if _, err := s.Open(t, &redlock.Options{FailFast: true}).TryAcquire(t.Context(), "job", nil); err != nil {
		t.Error(err)
	}
}

func TestPingBecomesReadyAfterARestart(t *testing.T) {
	for _, c := range []struct{ restarted, nodes int }{{1, 1}, {2, 3}, {3, 3}} {
		for _, keepData := range []bool{false, true} {
			t.Run(fmt.Sprint(c.restarted, "of", c.nodes, ",keepData=", keepData), func(t *testing.T) {
				inEachStyleOfProbing(t, func(t *testing.T, newProbe prober, interval time.Duration) {
					operator, s := locktest.New(t, c.nodes, nil)
					_ = operator.Close(t.Context())
					probe := newProbe(t, s)
					for range 2 {
						if err := probe(); err != nil {
							t.Fatal(err)
						}
						time.Sleep(time.Minute)
						for _, n := range s.Nodes[:c.restarted] {
							n.Delay(5 * time.Millisecond)
							n.Restart(keepData)
						}
						wantReadyAfterQuarantine(t, probe, interval)
					}
					wantLockNow(t, s)
				})
			})
		}
	}
}

func TestPingBecomesReadyWithoutInit(t *testing.T) {
	inEachStyleOfProbing(t, func(t *testing.T, newProbe prober, interval time.Duration) {
		s := &locktest.Service{Nodes: []locktest.Node{memnode.New("new")}}
		wantReadyAfterQuarantine(t, newProbe(t, s), interval)
		wantLockNow(t, s)
	})
}

// The quarantine of a minority must pass too, or the next restart would stop all locks.
func TestPingStaysReadyThroughARollingRestart(t *testing.T) {
	inEachStyleOfProbing(t, func(t *testing.T, newProbe prober, interval time.Duration) {
		operator, s := locktest.New(t, 3, nil)
		_ = operator.Close(t.Context())
		probe := newProbe(t, s)
		for _, n := range s.Nodes {
			n.Restart(false)
			for began := time.Now(); time.Since(began) < quarantineTime+interval; time.Sleep(interval) {
				if err := probe(); err != nil {
					t.Fatalf("%v after the restart of %s: %v", time.Since(began), n.Name(), err)
				}
			}
		}
		wantLockNow(t, s)
	})
}

func TestPingTakesOneRoundTripExceptAtTheEndsOfAQuarantine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const roundTrip = 10 * time.Millisecond
		_, s := locktest.New(t, 1, nil)
		s.Nodes[0].Delay(roundTrip)
		lk := s.Open(t, nil)
		for _, want := range []error{nil, redlock.ErrQuarantined} {
			wantPing(t, lk, want)
			began := time.Now()
			wantPing(t, lk, want)
			if took := time.Since(began); took != roundTrip {
				t.Errorf("Ping took %v to return %v, want %v", took, want, roundTrip)
			}
			s.Nodes[0].Restart(true)
		}
	})
}

func TestPingFailsIfTheQuarantineCannotEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		operator, s := locktest.New(t, 1, nil)
		_ = operator.Close(t.Context())
		s.Nodes[0].Restart(false)
		lk := s.Open(t, &redlock.Options{CounterOnly: true})
		for range 3 {
			wantPing(t, lk, redlock.ErrQuarantined)
			time.Sleep(time.Minute)
		}
	})
}

func TestPingWithWrongSettingsConfiguresNoNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		operator, s := locktest.New(t, 3, nil)
		_ = operator.Close(t.Context())
		s.Nodes[0].Restart(false)
		wrong := s.Open(t, &redlock.Options{MaxTTL: 10 * time.Second})
		for range 3 {
			wantPing(t, wrong, redlock.ErrMismatch)
			time.Sleep(time.Minute)
		}
		wantPing(t, s.Open(t, nil), nil)
		s.Nodes[1].Down(true)
		wantLockNow(t, s)
	})
}

func TestInspectingBeginsNoQuarantine(t *testing.T) {
	for _, keepData := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			operator, s := locktest.New(t, 1, nil)
			_ = operator.Close(t.Context())
			pinged := s.Open(t, nil)
			wantPing(t, pinged, nil)
			s.Nodes[0].Restart(keepData)
			before := storedOn(s)
			for _, lk := range []*redlock.Locker{pinged, s.Open(t, nil)} {
				lk.Nodes(t.Context())
				lk.Doctor(t.Context())
			}
			if !keepData { // Inspect does check a node that shows the client's own configuration
				_, _ = s.Open(t, nil).Inspect(t.Context(), "job")
			}
			time.Sleep(time.Hour)
			if after := storedOn(s); !maps.Equal(before, after) {
				t.Errorf("the nodes have changed from %q to %q", before, after)
			}
		})
	}
}

func TestPingWithBestEffortIsReadyAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &locktest.Service{Nodes: []locktest.Node{memnode.New("new")}}
		lk := s.Open(t, &redlock.Options{BestEffort: true})
		for _, keepData := range []bool{false, true, false} {
			wantPing(t, lk, nil)
			if stored := storedOn(s); len(stored) > 0 {
				t.Errorf("Ping has stored %q, want nothing", stored)
			}
			s.Nodes[0].Restart(keepData)
		}
	})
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
		if _, err := other.Init(t.Context(), &redlock.InitOptions{Force: true}); err != nil {
			t.Fatal(err)
		}
		s.Nodes[0].Delay(10 * time.Millisecond)
		wantPing(t, s.Open(t, nil), redlock.ErrMismatch)
	})
}

// slowPinger is a backend whose Ping takes a second.
type slowPinger struct {
	engine.Backend
	calls atomic.Int64
}

func (b *slowPinger) Limits() backend.Limits { return backend.Limits{MaxTTL: time.Minute} }

func (b *slowPinger) Reporter() (*report.Reporter, report.Clock) { return report.New(nil, nil), nil }

func (b *slowPinger) InOutage() bool { return false }

func (b *slowPinger) EndWaits() {}

func (b *slowPinger) Close(context.Context) error { return nil }

func (b *slowPinger) Ping(ctx context.Context) error {
	b.calls.Add(1)
	select {
	case <-time.After(time.Second):
	case <-ctx.Done():
	}
	return nil
}

func (b *slowPinger) locker(t *testing.T) *redlock.Locker {
	lk, err := hidden.NewLocker(b, nil)
	if err != nil {
		t.Fatal(err)
	}
	return lk
}

func TestConcurrentPingsShareARequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := new(slowPinger)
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
		lk := new(slowPinger).locker(t)
		time.AfterFunc(time.Millisecond, func() { _ = lk.Close(t.Context()) })
		began := time.Now()
		wantPing(t, lk, redlock.ErrClosed)
		if took := time.Since(began); took != time.Millisecond {
			t.Errorf("Ping took %v, want it to end with Close after 1ms", took)
		}
	})
}
