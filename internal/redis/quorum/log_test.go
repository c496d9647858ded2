package quorum

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/shared/contract"
)

func TestAStuckLogDoesNotHideTheEndOfALease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		gate := make(chan struct{})
		b, ms := newThreeNodeBackend(t, &Config{Logger: StuckLog(gate)})
		lost := make(chan error, 1)
		l, err := b.Acquire(context.Background(), contract.Request{Name: "x", TTL: 400 * time.Millisecond, Lost: func(err error) { lost <- err }})
		if err != nil {
			t.Fatal(err)
		}
		until := l.Deadline()
		ms[2].Down(true) // the next Acquire notices this outage, and logging it blocks
		go b.Acquire(context.Background(), contract.Request{Name: "other", TTL: 10 * time.Second})
		time.Sleep(50 * time.Millisecond)
		ms[0].Freeze()
		ms[1].Freeze()
		defer ms[0].Thaw()
		defer ms[1].Thaw()
		select {
		case <-lost:
			t.Logf("told %v after the deadline", time.Since(until))
		case <-time.After(2 * time.Second):
			if len(lost) == 0 {
				t.Errorf("the loss has not been reported %v after the deadline", time.Since(until))
			}
		}
		close(gate)
		for _, m := range ms {
			m.Down(false)
		}
		_ = b.Close(context.Background())
	})
}

// A node leaves its quarantine, and the Logger blocks on that message.
func TestCloseDoesNotWaitForAStuckLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var stuck atomic.Bool
		free := make(chan struct{})
		log := callbackLogger(func() {
			if stuck.Load() {
				<-free
			}
		})
		b, ms := newThreeNodeBackend(t, &Config{Logger: log})
		ms[0].Restart(true)
		_ = mustAcquire(t, b, "x", "").Release(t.Context())
		stuck.Store(true)
		time.Sleep(47 * time.Second)
		if !votes(t, b, 0) {
			t.Fatal("the node is still in quarantine")
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		begun := time.Now()
		_ = b.Close(ctx)
		if took := time.Since(begun); took > time.Second {
			t.Errorf("Close took %v, want at most its timeout of 1s", took)
		}
		close(free)
	})
}

// The Logger blocks on the message that a node is down, but the other nodes still grant the lock. This test runs in
// real time, because a synctest clock does not advance while a goroutine waits for a mutex.
func TestTheLogIsNotCalledWithTheLockHeld(t *testing.T) {
	gate := make(chan struct{})
	b, ms := newThreeNodeBackend(t, &Config{Logger: StuckLog(gate)})
	ms[0].Down(true)
	stalled := time.AfterFunc(5*time.Second, func() { close(gate) })
	_, err := b.Acquire(t.Context(), request10s)
	if stalled.Stop() {
		close(gate)
	} else {
		t.Error("Acquire waited for the log")
	}
	if err := errors.Join(err, b.Close(t.Context())); err != nil {
		t.Error(err)
	}
}

// A new client's Logger blocks on the message that a clock has moved. The hellos that wait for the clock check
// still complete.
func TestABlockedLoggerDelaysNoHello(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, ms := newThreeNodeBackend(t, nil)
		_ = mustAcquire(t, b, "x", "").Release(t.Context()) // clocks are recorded
		ms[1].ShiftClock(time.Minute)
		ms[2].Delay(2 * time.Millisecond) // so that node 2 is checked after node 1
		free := make(chan struct{})
		late := openWithHelloHook(t, ms, StuckLog(free), memnode.Request.Pass)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		l, err := late.Acquire(ctx, contract.Request{Name: "x", TTL: time.Second, NoRenew: true})
		if err != nil {
			t.Errorf("got %v, want a lease from the two healthy nodes", err)
		} else {
			_ = l.Release(t.Context())
		}
		close(free)
		_ = late.Close(t.Context())
		_ = b.Close(t.Context())
	})
}

// callbackLogger returns a logger that calls do for each record, at any level.
func callbackLogger(do func()) *slog.Logger { return slog.New(callingLog{slog.DiscardHandler, do}) }

type callingLog struct {
	slog.Handler
	do func()
}

func (callingLog) Enabled(context.Context, slog.Level) bool { return true }

func (l callingLog) Handle(context.Context, slog.Record) error {
	l.do()
	return nil
}

// While a login is refused, hellos alternate with batches that need no hello, such as releases.
func TestALastingRefusalIsLoggedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &logLines{}
		b, err := New([]Node{memnode.New("a").Client()}, &Config{Logger: slog.New(slog.NewTextHandler(log, nil))})
		if err != nil {
			t.Fatal(err)
		}
		defer b.Close(t.Context())
		denied := &backend.UnfitError{Reason: backend.UnfitPermission, Text: "WRONGPASS"}
		b.lockAndReadClock()
		for range 3 {
			b.peers[0].reject(denied)
			b.peers[0].markDown(denied)
		}
		b.flushAndUnlock()
		synctest.Wait()
		if lines := log.about("a"); len(lines) != 1 {
			t.Errorf("%d lines, want 1: %q", len(lines), lines)
		}
	})
}
