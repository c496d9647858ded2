package quorum

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/testutil/testaid"
)

// openUsed returns a process that has held a lock, so that it notices a restart by itself.
func (c *memCluster) openUsed(cfg *Config, wrap func(int, *memnode.Client) Node) *Backend {
	b := c.openWith(cfg, wrap)
	_ = c.acquire(b, request10s).Release(c.t.Context())
	return b
}

func (c *memCluster) isQuarantined(node int) bool {
	text, _, _ := c.nodes[node].Get("redlock:node")
	guard, _ := protocol.ParseGuard(text)
	return guard.Nonce != ""
}

// Faults: F139.
func TestIdleClientsPollAFewTimesAndLiftOnTime(t *testing.T) {
	testaid.Long(t, "it simulates a thousand clients")
	const quarantine = 45300 * time.Millisecond
	for clients, late := range map[int]time.Duration{1: 50 * time.Millisecond, 10: 50 * time.Millisecond, 1000: 300 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			c := newMemCluster(t, 1)
			var mu sync.Mutex
			var perSecond [90]int
			total, began := 0, time.Now()
			count := func(r memnode.Request) {
				mu.Lock()
				total++
				perSecond[time.Since(began)/time.Second]++
				mu.Unlock()
				r.Pass()
			}
			for range clients {
				c.openUsed(&Config{}, func(_ int, n *memnode.Client) Node { return n.On(memnode.Watch, count) })
			}
			synctest.Wait() // a hello that the restart cuts off would be repeated only after a back-off
			c.nodes[0].Restart(false)
			time.Sleep(quarantine - time.Millisecond)
			early := !c.isQuarantined(0)
			time.Sleep(late)
			if early || c.isQuarantined(0) {
				t.Errorf("with %d clients, the quarantine did not end on time (early: %v)", clients, early)
			}
			time.Sleep(30 * time.Second)
			mu.Lock()
			defer mu.Unlock()
			if peak := slices.Max(perSecond[1:]); total > 9*clients || peak > 200 {
				t.Errorf("%d clients sent %d polls, and up to %d in a second, want at most %d and 200", clients, total, peak, 9*clients)
			}
		})
	}
}

func TestAnIdleClientIsNotRefusedByAQuarantineThatHasEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 1)
		c.delay(20 * time.Millisecond)
		idle := c.openUsed(&Config{FailFast: true}, nil)
		c.nodes[0].Restart(false)
		time.Sleep(3 * time.Second)
		c.open(nil).Init(t.Context(), backend.InitOptions{Force: true})
		r := request10s
		r.MaxAttempts = 1
		c.acquire(idle, r)
	})
}

func TestAnIdleClientCanBreakALockAfterAQuarantine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		idle := c.openUsed(&Config{}, nil)
		time.Sleep(time.Second)
		c.nodes[0].Restart(false)
		time.Sleep(3 * time.Second)
		c.open(nil).Init(t.Context(), backend.InitOptions{Force: true})
		c.nodes[2].Down(true)
		if err := idle.Break(t.Context(), "x", false); err != nil {
			t.Error(err)
		}
	})
}

func TestAWaitingCallerSoonNoticesTheEndOfAQuarantine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 1)
		b, operator := c.openUsed(&Config{}, nil), c.open(nil)
		c.nodes[0].Restart(false)
		time.Sleep(time.Second)
		const forcedAfter = 2 * time.Second
		time.AfterFunc(forcedAfter, func() { operator.Init(t.Context(), backend.InitOptions{Force: true}) })
		began := time.Now()
		c.acquire(b, request10s)
		if late := time.Since(began) - forcedAfter; late > 2*maxPollInterval {
			t.Errorf("the caller was served %v after the quarantine, want at most %v", late, 2*maxPollInterval)
		}
	})
}
