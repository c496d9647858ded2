package quorum

import (
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/shared/contract"
)

const keyOfX, traceOfX = "redlock:{x}", "redlock:{x}:trace"

// acquireOnTwoNodes takes a lease that the third node has refused, as it does when a rival tries at the same time.
func (c *memCluster) acquireOnTwoNodes(b *Backend, r contract.Request) contract.Lease {
	c.nodes[2].Set(keyOfX, "a rival", time.Second)
	defer c.nodes[2].Delete(keyOfX)
	defer synctest.Wait()
	return c.acquire(b, r)
}

// Faults: F85.
func TestALeaseOnABareQuorumOutlivesOneOfItsNodes(t *testing.T) {
	for name, fault := range map[string]func(n *memnode.Node){
		"down":            func(n *memnode.Node) { n.Down(true) },
		"frozen":          (*memnode.Node).Freeze,
		"flushed":         (*memnode.Node).Wipe,
		"restarted empty": func(n *memnode.Node) { n.Restart(false) },
		"restored": func(n *memnode.Node) {
			n.Delete(keyOfX)
			n.Restart(true)
		},
	} {
		for _, r := range []contract.Request{request10s, shared("x")} {
			for _, hold := range []time.Duration{0, time.Minute} {
				synctest.Test(t, func(t *testing.T) {
					c := newMemCluster(t, 3)
					l := c.acquireOnTwoNodes(c.open(nil), r)
					c.nodes[0].Delay(time.Millisecond) // so that the faulty node answers first
					fault(c.nodes[1])
					defer c.nodes[1].Thaw()
					time.Sleep(hold)
					if err := l.Release(t.Context()); err != nil {
						t.Errorf("%s, %v, held for %v: %v", name, r.Mode, hold, err)
					}
				})
			}
		}
	}
}

func TestHandleCopiesTheLeaseToNodesThatLackIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		handle, err := c.acquireOnTwoNodes(c.open(nil), request10s).Handle()
		if err != nil {
			t.Fatal(err)
		}
		c.nodes[1].Down(true)
		if _, err := c.open(nil).Resume(t.Context(), handle, request10s); err != nil {
			t.Error(err)
		}
	})
}
