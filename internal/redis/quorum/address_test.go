package quorum

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/lockerr"
)

func elsewhere(_ int, c *memnode.Client) Node { return c.Named("other-" + c.Name()) }

func TestOneNodeMayHaveAnyAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 1)
		declared, _, _ := c.nodes[0].Get("redlock:node")
		c.acquire(c.open(elsewhere), request10s)
		if _, err := try(t, c.open(nil)); !errors.Is(err, lockerr.ErrHeld) {
			t.Errorf("with the address used by init: got %v, want ErrHeld", err)
		}
		if shown, _, _ := c.nodes[0].Get("redlock:node"); shown != declared {
			t.Errorf("guard = %q, want it unchanged as %q", shown, declared)
		}
		_, err := try(t, c.openWith(&Config{MaxTTL: time.Minute}, elsewhere))
		if !errors.Is(err, lockerr.ErrMismatch) || strings.Contains(err.Error(), "list of nodes") {
			t.Errorf("with a different max TTL: got %v, want an ErrMismatch that does not blame the list of nodes", err)
		}
		if _, err := try(t, c.openWith(&Config{Cluster: "named"}, nil)); !errors.Is(err, lockerr.ErrMismatch) {
			t.Errorf("with a cluster name: got %v, want ErrMismatch", err)
		}
	})
}

// Both masters are called "mymaster" by their sentinels.
func TestMoveBetweenNodesWithTheSameName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newLetteredCluster(t)
		master := func(name string) []Node {
			named := alter(func(r *protocol.HelloReply) { r.Placement = protocol.BehindSentinel })
			return []Node{c.at[name].Client().Named("mymaster/0").On(memnode.Hello, named)}
		}
		old := c.openNodes(master("a"), Config{})
		old.Init(t.Context(), backend.InitOptions{Force: true})
		before := mustAcquire(t, old, "x", "")
		_, err := c.openNodes(master("b"), Config{}).Reconfigure(t.Context(), master("a"))
		if !errors.Is(err, lockerr.ErrBadOption) || !strings.Contains(err.Error(), "--cluster") {
			t.Fatalf("without a new cluster name: got %v, want an ErrBadOption that suggests --cluster", err)
		}
		next := c.openNodes(master("b"), Config{Cluster: "new"})
		if _, err := next.Reconfigure(t.Context(), master("a")); err != nil {
			t.Fatal(err)
		}
		after := mustAcquire(t, next, "x", "")
		if _, err := try(t, old); !errors.Is(err, lockerr.ErrMismatch) || after.Token() <= before.Token() {
			t.Errorf("got %v from the old master and token %d from the new one, want ErrMismatch and a token above %d", err, after.Token(), before.Token())
		}
	})
}

func TestAReplacedSingleNodeIsAMismatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newLetteredCluster(t)
		old := c.openAndInit("a", Config{})
		if _, err := c.open("b", Config{}).Reconfigure(t.Context(), c.nodes("a")); err != nil {
			t.Fatal(err)
		}
		for _, b := range []*Backend{old, c.open("a", Config{BestEffort: true})} {
			if _, err := try(t, b); !errors.Is(err, lockerr.ErrMismatch) || !strings.Contains(err.Error(), "list of nodes") {
				t.Errorf("on the old server: got %v, want an ErrMismatch about the list of nodes", err)
			}
		}
		mustAcquire(t, c.open("b", Config{}), "x", "")
	})
}
