package quorum

import (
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
)

// A lease is held on nodes 0 and 1. Node 1, which is durable, restarts with its clock a minute ahead, so the lease
// expires there. A client that has read that clock before must reject the node's vote.
func TestTheClockOfADurableNodeJumpsWhileItRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		holder, ms := newThreeNodeBackend(t, nil)
		ms[1].Durable(true)
		holder.Init(t.Context(), backend.InitOptions{Force: true, Durable: true})
		rival := (&memCluster{t, ms}).open(nil)
		_ = mustAcquire(t, rival, "y", "").Release(t.Context()) // the rival reads the nodes' clocks
		ms[2].Down(true)
		mustAcquire(t, holder, "x", "")
		ms[2].Down(false)
		ms[1].Restart(true)
		ms[1].ShiftClock(time.Minute)
		if _, err := rival.Acquire(t.Context(), contract.Request{Name: "x", TTL: 10 * time.Second, MaxAttempts: 5}); err == nil {
			t.Error("two holders")
		}
		_ = holder.Close(t.Context())
		_ = rival.Close(t.Context())
	})
}

// An operator runs CONFIG SET appendfsync everysec, and a restart reverts the setting. The node looks durable again,
// but its append-only file may lack the latest writes.
func TestADurableNodeThatStopsSyncing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var off atomic.Bool
		syncsNoMore := alter(func(r *protocol.ExamReply) { r.Config["appendfsync"] = "everysec" })
		d := memnode.New("a")
		d.Durable(true)
		b, err := New([]Node{d.Client().On(memnode.Examine, while(&off, syncsNoMore))}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if s := b.Init(t.Context(), backend.InitOptions{Force: true, Durable: true})[0]; !s.Durable {
			t.Fatalf("Init returned %+v, want a durable node", s)
		}
		_ = mustAcquire(t, b, "x", "").Release(t.Context())
		off.Store(true)
		time.Sleep(client.HelloInterval)
		_ = mustAcquire(t, b, "x", "").Release(t.Context())
		off.Store(false)
		d.Restart(true)
		if l, err := b.Acquire(t.Context(), contract.Request{Name: "y", TTL: time.Second, Wait: time.Second}); err == nil {
			t.Errorf("got the lease %v right after the restart, want a quarantine", l)
		}
		_ = b.Close(t.Context())
	})
}

// A durable node restarts, and the first client lacks the permission to check its durability. Only that client
// is refused, and is told why. The next client has the permission and need not wait, and after that no client
// does.
func TestADurableNodeAndAClientWithoutConfigPermission(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := memnode.New("a")
		m.Durable(true)
		open := func(n Node) *Backend {
			b, err := New([]Node{n}, &Config{Logger: slog.New(slog.DiscardHandler)})
			if err != nil {
				t.Fatal(err)
			}
			return b
		}
		noConfigGet := alter(func(r *protocol.ExamReply) { r.Config = nil })
		seeing, blind := open(m.Client()), open(m.Client().On(memnode.Examine, noConfigGet))
		if s := seeing.Init(t.Context(), backend.InitOptions{Force: true, Durable: true})[0]; !s.Durable {
			t.Fatalf("Init returned %+v, want a durable node", s)
		}
		m.Restart(true)
		_, err := blind.Acquire(t.Context(), contract.Request{Name: "x", TTL: time.Second, Wait: time.Second})
		var u *backend.UnfitError
		if !errors.As(err, &u) || u.Reason != backend.UnfitPermission {
			t.Errorf("the client without CONFIG GET got %v, want UnfitPermission", err)
		}
		findings, _ := blind.Doctor(t.Context())
		if f := findingOf(findings, "quarantine"); f.Severity != backend.SeverityFailure || f.Remedy != durablePermissionAdvice {
			t.Errorf("Doctor found %+v, want a failure with the remedy %q", f, durablePermissionAdvice)
		}
		begun := time.Now()
		_ = mustAcquire(t, seeing, "x", "").Release(t.Context())
		time.Sleep(refusedBackoff)
		_ = mustAcquire(t, blind, "x", "").Release(t.Context())
		if took := time.Since(begun); took > refusedBackoff {
			t.Errorf("acquiring with both clients took %v, want at most %v", took, refusedBackoff)
		}
		_ = seeing.Close(t.Context())
		_ = blind.Close(t.Context())
	})
}

func findingOf(findings []backend.Finding, check string) (found backend.Finding) {
	for _, f := range findings {
		if f.Check == check {
			found = f
		}
	}
	return found
}
