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
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

// openWithHelloHook returns a client of ms whose hellos go through the hook.
func openWithHelloHook(t *testing.T, ms []*memnode.Node, log *slog.Logger, hello memnode.Hook) *Backend {
	t.Helper()
	var nodes []Node
	for _, m := range ms {
		nodes = append(nodes, m.Client().On(memnode.Hello, hello))
	}
	b, err := New(nodes, &Config{Logger: log, ConnectWait: time.Second})
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// A node may fail to store a record, for example when it is out of memory. It is then asked again from time to
// time, and not by every hello.
func TestAFailedClockRecordIsRetriedWithBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, ms := newThreeNodeBackend(t, nil)
		var asked atomic.Int64
		late := openWithHelloHook(t, ms, slog.New(slog.DiscardHandler), func(r memnode.Request) {
			h := r.Body.(protocol.Hello)
			time.Sleep(time.Millisecond)
			if h.Record != "" {
				asked.Add(1)
			}
			h.Record = ""
			r.Body = h
			r.Pass()
		})
		_, _ = late.Acquire(t.Context(), contract.Request{Name: "x", TTL: time.Second, NoRenew: true})
		time.Sleep(10 * time.Second)
		if n := asked.Load(); n < 3 || n > 3*11 {
			t.Errorf("three nodes got %d clock records in 10s, want 3 to 33", n)
		}
		_ = late.Close(t.Context())
		_ = b.Close(t.Context())
	})
}

// A client holds the lock on nodes 0 and 1, and the clock of node 1 jumps ahead. A new client notices the
// jump, but its clock check gets no answers. It must not acquire a lock until that check completes.
func TestANewClientAcquiresNothingUntilClocksAreVerified(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, ms := newThreeNodeBackend(t, nil)
		_ = mustAcquire(t, b, "y", "").Release(t.Context()) // clocks are recorded
		ms[2].Down(true)
		held := mustAcquire(t, b, "x", "")
		ms[2].Down(false)
		ms[1].ShiftClock(time.Minute)
		var lost atomic.Bool
		lost.Store(true)
		late := openWithHelloHook(t, ms, slog.New(slog.DiscardHandler), func(r memnode.Request) {
			h := r.Body.(protocol.Hello)
			if h.Intent != protocol.IntentReadOnly || !lost.Load() {
				r.Pass()
			}
		})
		request := contract.Request{Name: "x", TTL: time.Second, NoRenew: true, Wait: time.Second}
		if _, err := late.Acquire(t.Context(), request); err == nil {
			t.Error("two holders")
		}
		lost.Store(false)
		_ = held.Release(t.Context())
		request.Wait = 5 * time.Second
		l, err := late.Acquire(t.Context(), request)
		if err != nil {
			t.Fatalf("once the clocks can be checked: got %v, want a lease", err)
		}
		_ = l.Release(t.Context())
		_ = late.Close(t.Context())
		_ = b.Close(t.Context())
	})
}

// An idle node is restored from a snapshot. The first call detects that while a regular hello is in flight,
// and the reply to the hello must not erase what the call found.
func TestAQuarantineRequestSurvivesAHelloInFlight(t *testing.T) {
	for _, by := range []time.Duration{0, time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			a, b, c := memnode.New("a:1/0"), memnode.New("b:2/0"), memnode.New("c:3/0")
			var late atomic.Bool
			q, err := New([]Node{a.Client().On(memnode.Hello, while(&late, delayReply(by))), b.Client(), c.Client()}, nil)
			if err != nil {
				t.Fatal(err)
			}
			q.Init(t.Context(), backend.InitOptions{Force: true})
			putBack := a.Snapshot()
			_ = mustAcquire(t, q, "x", "").Release(t.Context())
			time.Sleep(client.HelloInterval)
			putBack()
			a.Delay(time.Millisecond)
			late.Store(by > 0)
			l := mustAcquire(t, q, "x", "")
			time.Sleep(time.Second)
			if votes(t, q, 0) {
				t.Errorf("hello delayed by %v: the node still votes after its data was rolled back", by)
			}
			_ = l.Release(t.Context())
			_ = q.Close(t.Context())
		})
	}
}

// Acquire keeps failing on a node with a different configuration, even after the back-off of one second has expired.
func TestMismatchPersistsAfterTheBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ms := []*memnode.Node{memnode.New("a"), memnode.New("b"), memnode.New("c")}
		foreign, b := openMismatched(t, ms)
		ms[0].Delay(time.Millisecond)
		ms[1].Delay(time.Millisecond)
		ms[2].Delay(3 * time.Millisecond)
		req := contract.Request{Name: "x", TTL: 10 * time.Second}
		for i := range 3 {
			l, err := b.Acquire(t.Context(), req)
			if !errors.Is(err, lockerr.ErrMismatch) {
				t.Errorf("acquire %d: %v, want ErrMismatch", i+1, err)
			}
			if l != nil {
				_ = l.Release(t.Context())
			}
			time.Sleep(1500 * time.Millisecond)
		}
		// The operator wipes the misconfigured node.
		ms[2].Wipe()
		time.Sleep(1500 * time.Millisecond)
		_, err := b.Acquire(t.Context(), req)
		if err != nil { // this call has sent the hello that finds the change
			time.Sleep(1500 * time.Millisecond)
			_, err = b.Acquire(t.Context(), req)
		}
		if err != nil {
			t.Errorf("acquire after the node was wiped: %v, want a lease", err)
		}
		_ = b.Close(t.Context())
		_ = foreign.Close(t.Context())
	})
}

// nodeFaults lists the ways in which a node can fail.
var nodeFaults = map[string]func(*memnode.Node){
	"frozen":    func(m *memnode.Node) { m.Freeze() },
	"mute":      func(m *memnode.Node) { m.DropReplies(true) },
	"down":      func(m *memnode.Node) { m.Down(true) },
	"slow":      func(m *memnode.Node) { m.Delay(requestTimeout - time.Millisecond) },
	"wiped":     func(m *memnode.Node) { m.Wipe() },
	"restarted": func(m *memnode.Node) { m.Restart(true) },
	"ahead":     func(m *memnode.Node) { m.ShiftClock(time.Hour) },
	"behind":    func(m *memnode.Node) { m.ShiftClock(-time.Hour) },
}

// No call hangs, including Close, however many nodes fail and even if the context never ends. The bubble also
// checks that no goroutine is left.
func TestFaultyNodesBlockNoCall(t *testing.T) {
	ctx := context.Background()
	asks := map[string]func(*Backend, contract.Lease){
		"doctor":  func(b *Backend, _ contract.Lease) { b.Doctor(ctx) },
		"list":    func(b *Backend, _ contract.Lease) { _, _ = b.List(ctx, "*") },
		"inspect": func(b *Backend, _ contract.Lease) { _, _ = b.Inspect(ctx, "x") },
		"break":   func(b *Backend, _ contract.Lease) { _ = b.Break(ctx, "x", true) },
		"nodes":   func(b *Backend, _ contract.Lease) { b.Nodes(ctx) },
		"init":    func(b *Backend, _ contract.Lease) { b.Init(ctx, backend.InitOptions{Force: true, Durable: true}) },
		"change":  func(b *Backend, _ contract.Lease) { _, _ = b.Reconfigure(ctx, nil) },
		"release": func(_ *Backend, l contract.Lease) { _ = l.Release(ctx) },
		"extend":  func(_ *Backend, l contract.Lease) { _ = l.Extend(ctx) },
		"acquire": func(b *Backend, _ contract.Lease) {
			_, _ = b.Acquire(ctx, contract.Request{Name: "y", TTL: time.Second, Wait: 2 * time.Second})
		},
		"close": func(*Backend, contract.Lease) {},
	}
	for fault, inject := range nodeFaults {
		for faulty := 1; faulty <= 3; faulty++ {
			for name, ask := range asks {
				synctest.Test(t, func(t *testing.T) {
					b, ms := newThreeNodeBackend(t, nil)
					l := mustAcquire(t, b, "x", "")
					for _, m := range ms[:faulty] {
						inject(m)
					}
					began := time.Now()
					ask(b, l)
					asked := time.Now()
					_ = b.Close(ctx)
					limit := 5 * requestTimeout
					if name == "init" || name == "change" {
						limit += b.cfg.ConnectWait + requestTimeout
					}
					if took, closed := asked.Sub(began), time.Since(asked); took > limit || closed > 2*requestTimeout {
						t.Errorf("%d nodes %s: %s took %v, Close then %v, want at most %v and %v", faulty, fault, name, took, closed, limit, 2*requestTimeout)
					}
				})
			}
		}
	}
}

// openMismatched initialises three nodes, and then reinitialises the third as the only node of foreign. b uses all
// three nodes, and has not yet noticed the mismatch.
func openMismatched(t *testing.T, ms []*memnode.Node) (foreign, b *Backend) {
	t.Helper()
	open := func(ms ...*memnode.Node) *Backend {
		var nodes []Node
		for _, m := range ms {
			nodes = append(nodes, m.Client())
		}
		b, err := New(nodes, &Config{Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	b, foreign = open(ms...), open(ms[2])
	b.Init(t.Context(), backend.InitOptions{Force: true})
	ms[2].Wipe()
	foreign.Init(t.Context(), backend.InitOptions{Force: true})
	return foreign, b
}

func TestACancelledCallerMarksNoNodeAsContacted(t *testing.T) {
	for _, impatient := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			ms := []*memnode.Node{memnode.New("a"), memnode.New("b"), memnode.New("c")}
			foreign, b := openMismatched(t, ms)
			ms[0].Delay(2 * time.Millisecond)
			ms[1].Delay(2 * time.Millisecond)
			ms[2].Delay(10 * time.Millisecond)
			req := contract.Request{Name: "x", TTL: 10 * time.Second, MaxAttempts: 1}
			if impatient {
				ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
				_, err := b.Acquire(ctx, req)
				t.Log("first:", err)
				cancel()
			}
			_, err := b.Acquire(t.Context(), req)
			if !errors.Is(err, lockerr.ErrMismatch) {
				t.Errorf("impatient first caller %v: second gets %v, want ErrMismatch", impatient, err)
			}
			time.Sleep(time.Second)
			_ = b.Close(t.Context())
			_ = foreign.Close(t.Context())
		})
	}
}
