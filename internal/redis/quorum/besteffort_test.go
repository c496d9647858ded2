package quorum

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

func newBlankCluster(t *testing.T) *memCluster { return newBlankNodes(t, 1) }

func (c *memCluster) openBestEffort() *Backend { return c.openWith(&Config{BestEffort: true}, nil) }

func TestBestEffortNeedsNoQuarantine(t *testing.T) {
	for name, lose := range map[string]func(*memnode.Node){
		"restarted":  func(m *memnode.Node) { m.Restart(false) },
		"flushed":    (*memnode.Node).Wipe,
		"promoted":   (*memnode.Node).Promote,
		"evicting":   (*memnode.Node).Evict,
		"clock jump": func(m *memnode.Node) { m.ShiftClock(time.Hour) },
	} {
		for _, declared := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				c := newBlankCluster(t)
				if declared {
					c = newEvictingCluster(t, 1)
				}
				b, began := c.openBestEffort(), time.Now()
				first := c.acquire(b, request10s)
				_ = first.Release(t.Context())
				lose(c.nodes[0])
				next := c.acquire(b, request10s)
				limit := 200 * time.Millisecond
				if name == "restarted" {
					limit += client.LossPause
				}
				if took := time.Since(began); took > limit || next.Token() <= first.Token() || !next.TokenByClock() {
					t.Errorf("%s: token %d after %d, by clock %v, took %v, want a larger, clock-based token within %v", name, next.Token(), first.Token(), next.TokenByClock(), took, limit)
				}
			})
		}
	}
}

func TestBestEffortStoresNoGuard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newBlankCluster(t)
		b := c.openBestEffort()
		if state := b.Init(t.Context(), backend.InitOptions{Force: true})[0]; state.Err != nil {
			t.Error(state.Err)
		}
		l := c.acquire(b, contract.Request{Name: "x", TTL: 24 * time.Hour})
		time.Sleep(time.Minute)
		if err := errors.Join(l.Extend(t.Context()), l.Release(t.Context())); err != nil {
			t.Error(err)
		}
		if _, err := b.Doctor(t.Context()); err != nil {
			t.Error(err)
		}
		if keys := c.nodes[0].Keys(); !slices.Equal(keys, []string{"redlock:counters", "redlock:needs"}) {
			t.Errorf("the node stores %q, want only redlock:counters and redlock:needs", keys)
		}
	})
}

func TestBothModesShareOneQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		levels := []*Backend{c.openBestEffort(), c.open(nil)}
		q := waiters{cluster: c}
		for i := range 6 {
			q.wait(i, levels[i%2], 15*time.Second)
		}
		q.want(6)
	})
}

func TestBestEffortRespectsTheConfiguration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newBlankCluster(t)
		c.openWith(&Config{MaxTTL: time.Hour}, nil).Init(t.Context(), backend.InitOptions{Force: true})
		b := c.openBestEffort()
		c.acquire(b, contract.Request{Name: "long", TTL: time.Hour})
		_, err := b.Acquire(t.Context(), contract.Request{Name: "longer", TTL: 2 * time.Hour})
		if !errors.Is(err, lockerr.ErrMismatch) || !strings.Contains(err.Error(), "above 1h0m0s") {
			t.Errorf("with a TTL above the stored max TTL: got %v, want an ErrMismatch that gives the limit", err)
		}
		if _, _, stored := c.nodes[0].Get("redlock:{longer}"); stored {
			t.Error("the refused lease was stored on the node")
		}
		_, err = try(t, c.openWith(&Config{BestEffort: true, PlainKeys: true}, nil))
		if !errors.Is(err, lockerr.ErrMismatch) || strings.Contains(err.Error(), "max TTL") {
			t.Errorf("with plain keys: got %v, want an ErrMismatch that does not blame the max TTL", err)
		}
		if _, err := c.openBestEffort().Acquire(t.Context(), contract.Request{Name: "long", TTL: time.Second, NoWait: true}); !errors.Is(err, lockerr.ErrHeld) {
			t.Errorf("got %v, want ErrHeld", err)
		}
		if _, left, _ := c.nodes[0].Get("redlock:{long}"); left < 59*time.Minute {
			t.Errorf("a rival shortened the lease to %v, want at least 59m", left)
		}
	})
}

// Leases of the old configuration may still be held, although no node has forgotten anything.
func TestBestEffortWaitsOutAChangeOfConfiguration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		c.acquire(c.open(nil), request10s)
		checked, b := c.openWith(&Config{PlainKeys: true}, nil), c.openWith(&Config{PlainKeys: true, BestEffort: true}, nil)
		if _, err := checked.Reconfigure(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
		_, refused := b.Acquire(t.Context(), request10s)
		_, examined := b.Doctor(t.Context())
		for _, err := range []error{refused, examined, b.Nodes(t.Context())[0].Err} {
			if !errors.Is(err, lockerr.ErrQuarantined) || !strings.Contains(err.Error(), "in the checked mode") {
				t.Errorf("during the quarantine: got %v, want an ErrQuarantined that suggests the checked mode", err)
			}
		}
		mustAcquire(t, checked, "y", "")
		c.acquire(b, request10s)
	})
}

func TestBestEffortRejectsIncompatibleOptions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newBlankCluster(t)
		_, counterOnly := New([]Node{c.nodes[0].Client()}, &Config{BestEffort: true, CounterOnly: true})
		_, reconfigure := c.openBestEffort().Reconfigure(t.Context(), nil)
		_, aboveMaxTTL := try(t, c.openWith(&Config{BestEffort: true, MaxTTL: 2 * time.Second}, nil))
		durable := c.openBestEffort().Init(t.Context(), backend.InitOptions{Durable: true})[0].Err
		for i, err := range []error{counterOnly, reconfigure, aboveMaxTTL, durable} {
			if !errors.Is(err, lockerr.ErrBadOption) {
				t.Errorf("case %d: got %v, want ErrBadOption", i, err)
			}
		}
	})
}
