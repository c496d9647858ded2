package quorum

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/nodetext"
	"example.com/redlock/internal/testutil/testaid"
)

// keepFor acquires the named lock, sets a minimum hold of d, and releases the lease.
func keepFor(t *testing.T, b *Backend, name string, d time.Duration) {
	t.Helper()
	l, err := b.Acquire(t.Context(), contract.Request{Name: name, TTL: time.Second, Owner: "cron"})
	if err == nil {
		err = errors.Join(l.Keep(t.Context(), d), l.Release(t.Context()))
	}
	if err != nil {
		t.Fatal(err)
	}
	synctest.Wait()
}

// tryOnce acquires the lock and releases it.
func tryOnce(t *testing.T, b *Backend, name string) error {
	l, err := b.Acquire(t.Context(), contract.Request{Name: name, TTL: time.Second, NoWait: true})
	if err != nil {
		return err
	}
	return l.Release(t.Context())
}

func wantKept(t *testing.T, b *Backend, name string, until time.Time) {
	t.Helper()
	err := tryOnce(t, b, name)
	if kept, ok := errors.AsType[*backend.KeptError](err); !ok || kept.Owner != "cron" || kept.Until.Sub(until).Abs() > time.Second {
		t.Fatalf("%s: got %v, want it kept until %v", name, err, until)
	}
}

// waitOutQuarantine makes b notice any faults of the nodes, and waits for longer than a quarantine.
func waitOutQuarantine(t *testing.T, b *Backend) {
	for range 3 {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		_, _ = b.Acquire(ctx, contract.Request{Name: "another", TTL: time.Second, NoRenew: true})
		cancel()
		time.Sleep(time.Minute)
	}
}

func TestMinimumHoldsSurviveRollingDataLoss(t *testing.T) {
	const names = 300 // more than a page
	for what, forget := range map[string]func(m *memnode.Node, putBack func()){
		"restart":  func(m *memnode.Node, _ func()) { m.Restart(false) },
		"flush":    func(m *memnode.Node, _ func()) { m.Wipe() },
		"snapshot": func(m *memnode.Node, putBack func()) { putBack(); m.Restart(true) },
		"clock":    func(m *memnode.Node, _ func()) { m.ShiftClock(2 * time.Hour) },
	} {
		t.Run(what, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newMemCluster(t, 3)
				b, until := c.open(nil), time.Now().Add(time.Hour)
				snapshots := map[*memnode.Node]func(){}
				for _, m := range c.nodes {
					snapshots[m] = m.Snapshot()
				}
				for i := range names {
					keepFor(t, b, fmt.Sprint(i), time.Hour+time.Duration(i/3)*time.Millisecond)
				}
				for _, m := range c.nodes {
					forget(m, snapshots[m])
					waitOutQuarantine(t, b)
					wantKept(t, b, "0", until)
				}
				if list, err := b.List(t.Context(), "[0-9]*"); err != nil || len(list) != names || !list[0].Kept {
					t.Errorf("List returned %d locks and %v, want %d locks with a minimum hold", len(list), err, names)
				}
				time.Sleep(time.Until(until) + time.Second)
				if err := tryOnce(t, b, "0"); err != nil {
					t.Error(err)
				}
				time.Sleep(protocol.TraceSpare * time.Millisecond)
				c.wantNoKeys(time.Second)
			})
		})
	}
}

// A node that missed the break must not copy its stale minimum hold to other nodes, even after a later hold has
// expired.
func TestABrokenMinimumHoldIsNotRestored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		b := c.open(nil)
		keepFor(t, b, "x", time.Hour)
		c.nodes[2].Down(true)
		if err := b.Break(t.Context(), "x", false); err != nil {
			t.Fatal(err)
		}
		keepFor(t, b, "x", time.Second)
		time.Sleep(time.Minute)
		c.nodes[2].Down(false)
		for _, m := range c.nodes[:2] {
			m.Restart(false)
			waitOutQuarantine(t, b)
			if err := tryOnce(t, b, "x"); err != nil {
				t.Fatal(err)
			}
		}
	})
}

func TestAQuarantineLastsUntilMinimumHoldsAreRestored(t *testing.T) {
	for _, failing := range []memnode.Kind{memnode.Scan, memnode.Call} {
		synctest.Test(t, func(t *testing.T) {
			c := newMemCluster(t, 3)
			var fails atomic.Bool
			b := c.open(func(_ int, n *memnode.Client) Node { return n.On(failing, while(&fails, refuse(errReset))) })
			keepFor(t, b, "x", time.Hour)
			c.nodes[0].Restart(false)
			for _, want := range []string{"quarantined", "ok"} {
				fails.Store(want != "ok")
				waitOutQuarantine(t, b)
				_, _, kept := c.nodes[0].Get("redlock:{x}:kept")
				if got := b.Nodes(t.Context())[0].Standing; got != want || kept != (want == "ok") {
					t.Errorf("the node is %s, want %s; it has the minimum hold: %v, want that only after the quarantine", got, want, kept)
				}
			}
		})
	}
}

// The only node that still has the minimum hold did not grant the lease.
func TestRestoringFromTooFewNodesLogsAWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		var log testaid.Buffer
		b, until := c.open(nil), time.Now().Add(time.Hour)
		b.roster.Logger = slog.New(slog.NewTextHandler(&log, nil))
		c.nodes[2].Set("redlock:{x}", "another client's", time.Second)
		keepFor(t, b, "x", time.Hour)
		c.nodes[0].Restart(false)
		c.nodes[1].Restart(false)
		waitOutQuarantine(t, b)
		wantKept(t, b, "x", until)
		if !strings.Contains(log.String(), "a minimum hold may end early") {
			t.Errorf("the log says %q, want a warning that a minimum hold may end early", log.String())
		}
	})
}

func TestMinimumHoldsMoveToNewNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newLetteredCluster(t)
		old, until := c.open("abc", Config{}), time.Now().Add(time.Hour)
		old.Init(t.Context(), backend.InitOptions{Force: true})
		keepFor(t, old, "x", time.Hour)
		c.at["a"].Down(true)
		b := c.open("def", Config{})
		c.reconfigure(b, "abc")
		waitOutQuarantine(t, b)
		wantKept(t, b, "x", until)
	})
}

func TestKeepNeedsAQuorum(t *testing.T) {
	keeps := func(r memnode.Request) bool { return carries(r, protocol.Keep) }
	for _, tt := range []struct {
		hook func() memnode.Hook
		want error
	}{
		{func() memnode.Hook { return atFirst(protocol.Keep, refuse(errReset)) }, nil},
		{func() memnode.Hook { return when(keeps, refuse(errReset)) }, lockerr.ErrNoQuorum},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newMemCluster(t, 3)
			l := c.acquire(c.open(func(i int, n *memnode.Client) Node {
				if i == 0 {
					return n
				}
				return n.On(memnode.Send, tt.hook())
			}), request10s)
			deadline := l.Deadline()
			if err := l.Keep(t.Context(), time.Hour); !errors.Is(err, tt.want) || time.Now().After(deadline) {
				t.Errorf("%v, %v before the deadline; want %v", err, time.Until(deadline), tt.want)
			}
		})
	}
}

func TestKeepDoesNotWaitForAFrozenNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		l := c.acquire(c.open(nil), request10s)
		c.nodes[0].Freeze()
		begun := time.Now()
		if err := l.Keep(t.Context(), time.Hour); err != nil || time.Since(begun) > 0 {
			t.Errorf("Keep returned %v after %v, want immediate success", err, time.Since(begun))
		}
	})
}

func TestAnOutdatedRecordIsNotReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		b := c.open(nil)
		keepFor(t, b, "x", time.Minute)
		c.nodes[0].Set("redlock:{x}:kept", "17 before", time.Hour)
		c.nodes[2].Delay(time.Millisecond)
		wantKept(t, b, "x", time.Now().Add(time.Minute))
	})
}

func TestBreakEndsAMinimumHoldStoredDuringItsInspection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		b := c.open(nil)
		l := c.acquire(b, request10s)
		for _, m := range c.nodes {
			m.DelayReplies(10 * time.Millisecond)
		}
		kept := make(chan error, 1)
		time.AfterFunc(5*time.Millisecond, func() { kept <- l.Keep(t.Context(), time.Hour) })
		if err := errors.Join(b.Break(t.Context(), "x", true), <-kept, tryOnce(t, b, "x")); err != nil {
			t.Error(err)
		}
	})
}

// The only other node that has the minimum hold fails the first request for its tokens.
func TestRestoringMinimumHoldsIsRetriedAfterAClockJump(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		var missed atomic.Bool
		b, until := c.open(only(1, func(_ int, n *memnode.Client) Node {
			return n.On(memnode.Tokens, when(func(memnode.Request) bool { return !missed.Swap(true) }, refuse(errReset)))
		})), time.Now().Add(time.Hour)
		keepFor(t, b, "x", time.Hour)
		c.nodes[2].Delete("redlock:{x}:kept")
		c.nodes[0].ShiftClock(2 * time.Hour)
		waitOutQuarantine(t, b)
		wantKept(t, b, "x", until)
	})
}

func TestAChangeOfConfigurationWarnsOfAJump(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newLetteredCluster(t)
		old, b := c.open("abc", Config{}), c.open("def", Config{})
		var log testaid.Buffer
		b.roster.Logger = slog.New(slog.NewTextHandler(&log, nil))
		old.Init(t.Context(), backend.InitOptions{Force: true})
		keepFor(t, old, "x", time.Hour)
		c.at["a"].ShiftClock(2 * time.Hour)
		_ = tryOnce(t, old, "y")
		time.Sleep(3 * time.Second)
		c.at["b"].Down(true)
		if c.reconfigure(b, "abc"); !strings.Contains(log.String(), nodetext.LogMinHoldsNotRestored) {
			t.Errorf("the log says %q, want %q", log.String(), nodetext.LogMinHoldsNotRestored)
		}
	})
}

func TestDistantShortLivedClientsEndAQuarantine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, cfg := newLetteredCluster(t), Config{MaxTTL: 2 * time.Second}
		observer := c.open("abc", cfg)
		observer.Init(t.Context(), backend.InitOptions{Force: true})
		c.at["a"].Restart(false)
		for _, m := range c.at {
			m.Delay(70 * time.Millisecond)
		}
		for runs := 0; observer.Nodes(t.Context())[0].Standing != "ok"; runs++ {
			b := c.open("abc", cfg)
			if err := errors.Join(tryOnce(t, b, "x"), b.Close(t.Context())); err != nil || runs > 100 {
				t.Fatalf("run %d: got error %v, want the quarantine to end within 100 successful runs", runs, err)
			}
		}
	})
}

func TestBreakFailsIfOnlyASilentNodeMayHaveTheMinimumHold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		keepFor(t, c.open(nil), "x", time.Hour)
		c.nodes[0].Restart(false)
		c.nodes[1].Down(true)
		c.nodes[2].Delete("redlock:{x}:kept")
		if err := c.open(nil).Break(t.Context(), "x", false); !errors.Is(err, lockerr.ErrNoQuorum) {
			t.Errorf("got %v, want ErrNoQuorum", err)
		}
	})
}
