package quorum

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/contract"
)

// idleProcess is a backend that has held one lock, and the count of its hellos.
type idleProcess struct {
	*Backend
	hellos *atomic.Int64
}

// distantNode delays each hello by a millisecond. A test can then close the node's connections by
// taking it down and up again, without a hello finding it down in between.
type distantNode struct{ Node }

func (n distantNode) Hello(ctx context.Context, h protocol.Hello) (protocol.HelloReply, error) {
	select {
	case <-time.After(time.Millisecond):
	case <-ctx.Done():
	}
	return n.Node.Hello(ctx, h)
}

func (c *memCluster) openCounted(cfg Config) idleProcess {
	hellos := new(atomic.Int64)
	b := c.openWith(&cfg, func(_ int, n *memnode.Client) Node { return distantNode{helloCountingNode{n, hellos}} })
	return idleProcess{b, hellos}
}

func (c *memCluster) openIdle(cfg Config) idleProcess {
	p := c.openCounted(cfg)
	_ = c.acquire(p.Backend, request10s).Release(c.t.Context())
	time.Sleep(time.Minute)
	p.hellos.Store(0)
	return p
}

// wantLockAtOnce checks that b acquires a lock without waiting.
func (c *memCluster) wantLockAtOnce(b *Backend) {
	c.t.Helper()
	began := time.Now()
	l, err := b.Acquire(c.t.Context(), contract.Request{Name: "x", TTL: 10 * time.Second, NoWait: true})
	if took := time.Since(began); err != nil || took > 20*time.Millisecond {
		c.t.Fatalf("got %v after %v, want a lease within 20ms", err, took)
	}
	_ = l.Release(c.t.Context())
}

func inBothModes(t *testing.T, test func(t *testing.T, c *memCluster, cfg Config)) {
	for name, bestEffort := range map[string]bool{"checked": false, "best effort": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, newMemCluster(t, 1), Config{BestEffort: bestEffort, FailFast: true}) })
		})
	}
}

func TestIdleBackendRecoversFromARestart(t *testing.T) {
	inBothModes(t, func(t *testing.T, c *memCluster, cfg Config) {
		p := c.openIdle(cfg)
		for _, outage := range []time.Duration{0, time.Second, time.Hour} {
			c.nodes[0].Down(true)
			time.Sleep(outage)
			c.nodes[0].Restart(false)
			c.nodes[0].Down(false)
			time.Sleep(time.Minute)
			c.wantLockAtOnce(p.Backend)
		}
	})
}

func TestIdleBackendSendsFewHellos(t *testing.T) {
	inBothModes(t, func(t *testing.T, c *memCluster, cfg Config) {
		p := c.openIdle(cfg)
		wantHellos := func(what string, most int64) {
			t.Helper()
			synctest.Wait()
			if got := p.hellos.Swap(0); got > most {
				t.Errorf("%s: %d hellos in an hour, want at most %d", what, got, most)
			}
		}
		time.Sleep(time.Hour)
		wantHellos("a healthy server", 0)

		c.nodes[0].Down(true)
		time.Sleep(time.Hour)
		wantHellos("a server that is down", 1000)
		c.nodes[0].Down(false)
		time.Sleep(time.Minute)
		p.hellos.Store(0)

		for range 3600 {
			c.nodes[0].Down(true) // only its connections end
			c.nodes[0].Down(false)
			time.Sleep(time.Second)
		}
		wantHellos("a server that closes idle connections", 130) // a checked client also stores a clock record each time
		c.nodes[0].Restart(false)
		time.Sleep(2 * time.Minute)
		c.wantLockAtOnce(p.Backend)
	})
}

func TestABackendThatOnlyInspectsDoesNotReconnect(t *testing.T) {
	inBothModes(t, func(t *testing.T, c *memCluster, cfg Config) {
		p := c.openCounted(cfg)
		if _, err := p.Inspect(t.Context(), "x"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		p.hellos.Store(0)
		c.nodes[0].Restart(false)
		time.Sleep(time.Hour)
		if got := p.hellos.Load(); got > 0 {
			t.Errorf("got %d hellos, want none", got)
		}
	})
}
