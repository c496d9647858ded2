package quorum

import (
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/shared/contract"
)

// A lease is on two of three nodes, and expires early on one of them because its clock jumps. A client that starts
// afterwards has no earlier reading of that clock. In these two cases the lease's trace cannot help either, so only
// the node's clock record prevents a second holder.
func TestAClockRecordStopsANewClientWhereATraceCannot(t *testing.T) {
	for name, jump := range map[string]struct{ node, newClient time.Duration }{
		"the trace expires too":          {25 * time.Hour, 3 * time.Hour}, // a client that is further behind refuses the node
		"the new client shares the jump": {time.Hour, time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newMemCluster(t, 3)
				held := c.acquireOnTwoNodes(c.open(nil), contract.Request{Name: "x", TTL: 30 * time.Second, NoRenew: true})
				time.Sleep(time.Second)
				c.nodes[0].ShiftClock(jump.node)

				newClient := c.open(nil)
				newClient.wall = func() time.Time { return time.Now().Add(jump.newClient) }
				if _, err := newClient.Acquire(t.Context(), contract.Request{Name: "x", TTL: time.Second, Wait: 2 * time.Minute}); err != nil {
					t.Fatal(err)
				}
				if left := time.Until(held.Deadline()); left > 0 {
					t.Errorf("two holders: the first lease is valid for another %v", left)
				}
			})
		})
	}
}
