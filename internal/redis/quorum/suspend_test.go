package quorum

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/monotime/hostclock"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/report"
	"example.com/redlock/internal/testutil/testaid"
)

// The process and its timers are suspended for an hour, while the nodes keep running. Afterwards no call
// claims that the lease is held, and the loss is reported within a second.
// Faults: F50.
func TestASuspendedMachineLosesItsLeases(t *testing.T) {
	for _, slept := range []time.Duration{5 * time.Second, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			var asleep atomic.Int64
			b, err := New([]Node{memnode.New("a"), memnode.New("b"), memnode.New("c")},
				&Config{Logger: slog.New(slog.DiscardHandler)})
			if err != nil {
				t.Fatal(err)
			}
			b.Init(t.Context(), backend.InitOptions{Force: true})
			b.clock = hostclock.NewAsleep(func() time.Duration { return time.Duration(asleep.Load()) })
			lost := make(chan error, 2)
			request := contract.Request{
				Name: "x", TTL: 10 * time.Second, NoRenew: true, Lost: func(err error) { lost <- err },
			}
			l, err := b.Acquire(t.Context(), request)
			if err != nil {
				t.Fatal(err)
			}
			asleep.Add(int64(slept))
			wantLost := slept > 10*time.Second
			if err := l.Extend(t.Context()); errors.Is(err, lockerr.ErrLost) != wantLost {
				t.Errorf("suspended for %v: Extend returned %v, want ErrLost: %v", slept, err, wantLost)
			}
			// The loss of a second lease is reported without any call on it.
			request.Name = "y"
			other, err := b.Acquire(t.Context(), request)
			if err != nil {
				t.Fatal(err)
			}
			asleep.Add(int64(time.Hour))
			time.Sleep(report.WatchEvery + time.Millisecond)
			if left := time.Until(other.Deadline()); left > 0 {
				t.Errorf("the lease has %v left a second after the suspension, want it expired", left)
			}
			if len(lost) != 2 {
				t.Fatalf("%d leases were reported as lost, want 2", len(lost))
			}
			for range 2 {
				if err := <-lost; !strings.Contains(err.Error(), "lease lost: not renewed in time (the machine was suspended for 1h") {
					t.Errorf("got %v, want a loss that says for how long the machine was suspended", err)
				}
			}
			if err := b.Close(t.Context()); err != nil {
				t.Error(err)
			}
		})
	}
}

// The process is stopped between reading the time and setting the timer. The end of a lease is still reported
// in time.
func TestStoppedBeforeTheTimerIsSet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 1)
		b := c.open(nil)
		lost := make(chan time.Time, 1)
		l := c.acquire(b, contract.Request{Name: "x", TTL: time.Second, NoRenew: true, Lost: func(error) { lost <- time.Now() }})
		until := l.Deadline()
		time.Sleep(100 * time.Millisecond) // nothing else is due any more
		b.lockAndReadClock()
		b.runDueTimers()
		b.timer.Stop()
		time.Sleep(500 * time.Millisecond)
		b.flushAndUnlock()
		if late := (<-lost).Sub(until); late > 0 {
			t.Errorf("the loss was reported %v after the deadline, want no delay", late)
		}
	})
}

// After a suspend, a node's first message is the reply to a hello, which was due or followed a broken
// connection. The client must not conclude that the node's clock has jumped.
func TestSleepNoticedByAHello(t *testing.T) {
	for _, broken := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			var asleep atomic.Int64
			log := &eventLog{}
			b, ms := newThreeNodeBackend(t, &Config{Observer: log.observe})
			b.clock = hostclock.NewAsleep(func() time.Duration { return time.Duration(asleep.Load()) })
			_ = mustAcquire(t, b, "warm", "").Release(t.Context())
			time.Sleep(client.HelloInterval)
			each := func(do func(*memnode.Node)) {
				for _, m := range ms {
					do(m)
				}
			}
			if broken {
				each(func(m *memnode.Node) { m.Down(true) })
				_, _ = b.Acquire(t.Context(), contract.Request{Name: "y", TTL: 10 * time.Second, MaxAttempts: 1})
				each(func(m *memnode.Node) { m.Down(false) })
				ms[2].Down(true) // so that not all clocks seem to have moved
			}
			asleep.Add(int64(time.Hour))
			each(func(m *memnode.Node) { m.ShiftClock(time.Hour) })
			time.Sleep(time.Second)
			l, err := b.Acquire(t.Context(), contract.Request{Name: "x", TTL: 10 * time.Second, Wait: 5 * time.Second})
			if err != nil {
				t.Errorf("connections broken %v: %v", broken, err)
			} else {
				_ = l.Release(t.Context())
			}
			synctest.Wait()
			for _, e := range log.take() {
				if e.Kind == backend.EventClockMoved {
					t.Errorf("connections broken %v: unexpected EventClockMoved for node %s: %v", broken, e.Node, e.Err)
				}
			}
			_ = b.Close(t.Context())
		})
	}
}

func TestASleepThatOneLeaseNoticesEndsTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var asleep atomic.Int64
		b, _ := newThreeNodeBackend(t, nil)
		b.clock = hostclock.NewAsleep(func() time.Duration { return time.Duration(asleep.Load()) })
		lostAt := make(chan time.Time, 2)
		take := func(name string) contract.Lease {
			l, err := b.Acquire(t.Context(), contract.Request{Name: name, TTL: 10 * time.Second, NoRenew: true,
				Lost: func(error) { lostAt <- time.Now() }})
			if err != nil {
				t.Fatal(err)
			}
			return l
		}
		x := take("x")
		_ = take("y")
		time.Sleep(100 * time.Millisecond)
		asleep.Add(int64(time.Hour))
		woke := time.Now()
		_ = x.Release(t.Context()) // this call notices the suspension
		<-lostAt                   // the first of the two losses
		at := <-lostAt
		t.Logf("y told %v after waking", at.Sub(woke))
		if at.Sub(woke) > 1100*time.Millisecond {
			t.Errorf("the second loss was reported %v after the suspension, want at most a second", at.Sub(woke))
		}
		_ = b.Close(t.Context())
	})
}

// The machine sleeps while the answers to an acquire are on their way.
func TestSleepDuringAcquire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var asleep atomic.Int64
		b, ms := newThreeNodeBackend(t, nil)
		b.clock = hostclock.NewAsleep(func() time.Duration { return time.Duration(asleep.Load()) })
		_ = mustAcquire(t, b, "warm", "").Release(t.Context())
		time.Sleep(3 * time.Second)
		for _, m := range ms {
			m.Delay(10 * time.Millisecond)
		}
		time.AfterFunc(5*time.Millisecond, func() { asleep.Add(int64(time.Hour)) })
		l, err := b.Acquire(t.Context(), contract.Request{Name: "x", TTL: 10 * time.Second, NoRenew: true, MinValidity: 5 * time.Second, MaxAttempts: 1})
		if err == nil {
			t.Errorf("a lease that ended an hour ago was returned; Deadline says %v left", time.Until(l.Deadline()))
		} else {
			t.Log(err)
		}
		_ = b.Close(t.Context())
	})
}

func TestTheDeadlineIsRightAfterASleep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var asleep atomic.Int64
		b, _ := newThreeNodeBackend(t, nil)
		b.clock = hostclock.NewAsleep(func() time.Duration { return time.Duration(asleep.Load()) })
		l, err := b.Acquire(t.Context(), contract.Request{Name: "x", TTL: 10 * time.Second, NoRenew: true})
		if err != nil {
			t.Fatal(err)
		}
		asleep.Add(int64(time.Hour))
		if left := time.Until(l.Deadline()); left > 0 {
			t.Errorf("Deadline says %v left after an hour asleep", left)
		}
		_ = b.Close(t.Context())
	})
}

// suspendableHolder is a client of one server that holds a lease.
type suspendableHolder struct {
	backend *Backend
	server  *memnode.Node
	lease   contract.Lease
	suspend func(time.Duration)
	lost    chan error
	log     testaid.Buffer
}

func newSuspendableHolder(t *testing.T, ttl time.Duration) *suspendableHolder {
	c := newMemCluster(t, 1)
	h := &suspendableHolder{server: c.nodes[0], lost: make(chan error, 1)}
	b, err := New([]Node{h.server.Client()}, &Config{Logger: slog.New(slog.NewTextHandler(&h.log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = b.Close(context.Background()) })
	h.backend = b
	asleep := Suspendable(h.backend)
	h.suspend = func(d time.Duration) {
		asleep(d)
		h.server.ShiftClock(d)
	}
	h.lease = c.acquire(h.backend, contract.Request{Name: "x", TTL: ttl, Lost: func(err error) { h.lost <- err }})
	synctest.Wait()
	return h
}

func TestALossNamesTheSuspensionOfTheProcess(t *testing.T) {
	for _, ttl := range []time.Duration{200 * time.Millisecond, 2 * time.Second, 30 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			h := newSuspendableHolder(t, ttl)
			h.backend.timer.Stop()
			time.Sleep(ttl)
			h.backend.tick()
			err := <-h.lost
			_, rest, _ := strings.Cut(err.Error(), "lease lost: not renewed in time (the process was suspended for at least ")
			if d, _ := time.ParseDuration(strings.TrimSuffix(rest, ")")); d < ttl/2 || d > ttl {
				t.Errorf("got %q, want a suspension of up to %v", err, ttl)
			}
		})
	}
}

// awaitRequest returns as soon as a request to the server is in flight.
func (h *suspendableHolder) awaitRequest() {
	for idle := true; idle; time.Sleep(time.Millisecond) {
		h.backend.mu.Lock()
		idle = h.backend.quorumIdle()
		h.backend.mu.Unlock()
	}
}

// resetConnection fails the requests in flight. The server answers later ones.
func (h *suspendableHolder) resetConnection() {
	h.server.Down(true)
	h.server.Down(false)
	h.server.Thaw()
}

// The failure of the interrupted renewal is the first thing that the process sees when it continues.
func TestALossDuringARenewalNamesOnlyTheSuspension(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newSuspendableHolder(t, 9*time.Second)
		h.server.Freeze()
		h.awaitRequest()
		h.backend.timer.Stop()
		time.Sleep(time.Minute)
		h.resetConnection()
		text := (<-h.lost).Error()
		if !strings.Contains(text, "the process was suspended") || strings.Contains(text, memnode.ErrReset.Error()) {
			t.Errorf("got %q, want only the suspension", text)
		}
	})
}

// The loss blames neither an interrupted renewal nor a connection that has not survived the suspension.
func TestALossNamesTheSuspensionOfTheMachine(t *testing.T) {
	const ttl = 9 * time.Second
	for _, interrupted := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			h := newSuspendableHolder(t, ttl)
			if interrupted {
				h.server.Freeze()
				h.awaitRequest()
			}
			h.suspend(time.Hour)
			h.resetConnection()
			const want = "lease lost: not renewed in time (the machine was suspended for 1h0m0s)"
			if err := <-h.lost; !errors.Is(err, lockerr.ErrLost) || !strings.HasSuffix(err.Error(), want) {
				t.Errorf("interrupted %v: got %q, want an ErrLost that ends in %q", interrupted, err, want)
			}
			time.Sleep(ttl)
			if log := h.log.String(); !strings.Contains(log, "the machine was suspended") {
				t.Errorf("interrupted %v: want the suspension in the log:\n%s", interrupted, log)
			}
		})
	}
}

func TestASuspensionDoesNotHideAnOutage(t *testing.T) {
	const ttl = 9 * time.Second
	for _, suspendedLast := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			h := newSuspendableHolder(t, ttl)
			h.suspend(ttl / 2) // the lease survives this
			time.Sleep(ttl)
			h.server.Down(true)
			if suspendedLast {
				time.Sleep(ttl / 2)
				h.suspend(time.Hour)
			}
			text := (<-h.lost).Error()
			if !strings.Contains(text, memnode.ErrDown.Error()) || strings.Contains(text, "suspended") != suspendedLast {
				t.Errorf("got %q, want the outage, and a suspension: %v", text, suspendedLast)
			}
		})
	}
}

// A context that notices an expiry before the timer does stops the renewal, and reports what Validity says.
func TestAnExpiryThatAContextNoticesFirstKeepsItsDetails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lost := make(chan backend.LossReason, 1)
		b, nodes := newThreeNodeBackend(t, &Config{Observer: func(e backend.Event) {
			if e.Kind == backend.EventLost {
				lost <- e.Loss
			}
		}})
		l, err := b.Acquire(t.Context(), contract.Request{Name: "x", TTL: 10 * time.Second})
		if err != nil {
			t.Fatal(err)
		}
		for _, n := range nodes {
			n.Down(true)
		}
		time.Sleep(8 * time.Second)
		synctest.Wait()
		_, loss := l.Validity(b.clock.Now().Add(2 * time.Second))
		if failed, ok := errors.AsType[*backend.QuorumError](loss); !ok || len(failed.Votes) != len(nodes) {
			t.Errorf("the loss does not say what the nodes answered: %v", loss)
		}
		b.clock.Skip(2 * time.Second)
		l.StopRenewal()
		if why := <-lost; why != backend.LossExpired {
			t.Errorf("the reason is %q, want %q", why, backend.LossExpired)
		}
	})
}

// A context asks for the validity, and the engine may call that context while it holds its mutex.
func TestValidityNeedsNeitherTheMutexNorATimer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var asleep atomic.Int64
		b, _ := newThreeNodeBackend(t, &Config{Logger: slog.New(slog.DiscardHandler)})
		b.clock = hostclock.NewAsleep(func() time.Duration { return time.Duration(asleep.Load()) })
		l, err := b.Acquire(t.Context(), contract.Request{Name: "x", TTL: 10 * time.Second})
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		deadline := l.Deadline()
		b.mu.Lock()
		defer b.mu.Unlock()
		if until, loss := l.Validity(b.clock.Peek()); loss != nil || !b.clock.Time(until).Equal(deadline) {
			t.Errorf("after renewals: valid until %v (%v), want %v", b.clock.Time(until), loss, deadline)
		}
		asleep.Add(int64(time.Hour))
		if _, loss := l.Validity(b.clock.Peek()); !errors.Is(loss, lockerr.ErrLost) || !strings.Contains(loss.Error(), "machine was suspended") {
			t.Errorf("after a suspension: %v", loss)
		}
	})
}
