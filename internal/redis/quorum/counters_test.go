package quorum

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/shared/contract"
)

// A client is idle while a node is flushed and completes its quarantine, so the process and the guard look
// unchanged. Only this node issued the token that the client remembers, so its counter restarts below that.
// This must not cause another quarantine, but a later rollback of the data must.
func TestCountersRestartedUnderTheSameGuard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		events := &eventLog{}
		b, ms := newThreeNodeBackend(t, nil)
		idle, err := New([]Node{ms[0].Client(), ms[1].Client(), ms[2].Client()},
			&Config{Logger: slog.New(slog.DiscardHandler), Observer: events.observe})
		if err != nil {
			t.Fatal(err)
		}
		_ = mustAcquire(t, idle, "x", "").Release(t.Context())
		issueTokenAt(t, idle, ms, 0)
		putBack := ms[0].Snapshot()
		time.Sleep(time.Minute)
		ms[0].Wipe()
		b.peers[0].lockAndStartHello() // b finds the quarantine and starts timing it
		time.Sleep(time.Minute)
		if !votes(t, b, 0) {
			t.Fatal("the quarantine does not end")
		}
		events.take()
		_ = mustAcquire(t, idle, "x", "").Release(t.Context())
		time.Sleep(time.Second)
		for _, e := range events.take() {
			if e.Kind == backend.EventNodeQuarantined {
				t.Errorf("in quarantine again: %v", e.Err)
			}
		}
		for range 3 { // issues tokens that are newer than the snapshot
			_ = mustAcquire(t, idle, "x", "").Release(t.Context())
		}
		putBack()
		_ = mustAcquire(t, idle, "x", "").Release(t.Context())
		time.Sleep(time.Second)
		if votes(t, b, 0) {
			t.Error("the node still votes after its data was rolled back")
		}
		_ = b.Close(t.Context())
		_ = idle.Close(t.Context())
	})
}

// A client is idle while a node restarts and completes its quarantine. Only this node issued the token that
// the client remembers, so its counter restarts below that. This must not cause another quarantine.
func TestCountersFromBeforeARestartAreIgnored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, ms := newThreeNodeBackend(t, nil)
		idle := (&memCluster{t, ms}).open(nil)
		_ = mustAcquire(t, idle, "x", "").Release(t.Context())
		issueTokenAt(t, idle, ms, 0)
		time.Sleep(time.Minute)
		ms[0].Restart(false)
		b.peers[0].lockAndStartHello() // b finds the quarantine and starts timing it
		time.Sleep(time.Minute)
		if !votes(t, b, 0) {
			t.Fatal("the quarantine does not end")
		}
		_ = mustAcquire(t, idle, "x", "").Release(t.Context())
		time.Sleep(time.Second)
		if s := b.Nodes(t.Context())[0]; s.Err != nil {
			t.Errorf("in quarantine again: %v", s.Err)
		}
		_ = b.Close(t.Context())
		_ = idle.Close(t.Context())
	})
}

// issueTokenAt makes only node i issue a token for x, which b sees.
func issueTokenAt(t *testing.T, b *Backend, ms []*memnode.Node, i int) {
	t.Helper()
	others := func(do func(*memnode.Node)) {
		for j, m := range ms {
			if j != i {
				do(m)
			}
		}
	}
	others((*memnode.Node).Freeze)
	if _, err := b.Acquire(t.Context(), contract.Request{Name: "x", TTL: 10 * time.Second, MaxAttempts: 1}); err == nil {
		t.Fatal("Acquire succeeded with only one node")
	}
	others(func(m *memnode.Node) { m.Down(true); m.Thaw(); m.Down(false) }) // discards the requests that arrived while frozen
}
