package quorum

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

// longestError is the maximum length of an error message. The goal is about 200 characters, given the lock names and
// addresses of these tests.
const longestError = 220

// newClusterAtAddresses returns a memCluster whose nodes may evict, and have names as long as real ones.
func newClusterAtAddresses(t *testing.T, n int) *memCluster {
	c := &memCluster{t: t}
	for i := range n {
		c.nodes = append(c.nodes, memnode.New(fmt.Sprintf("10.20.30.4%d:6379/0", i)))
		c.nodes[i].MayEvict(true)
	}
	c.open(nil).Init(t.Context(), backend.InitOptions{Force: true})
	return c
}

// The faults are applied to the nodes round-robin, so a case with several faults has a mix of causes.
func TestAQuarantineErrorIsShortAndAdvisesInitOnlyForBlankNodes(t *testing.T) {
	restart := func(n *memnode.Node) { n.Restart(true) }
	down := func(n *memnode.Node) { n.Down(true) }
	jump := func(n *memnode.Node) { n.ShiftClock(time.Hour) }
	wipe, evict := (*memnode.Node).Wipe, (*memnode.Node).Evict
	type faults []func(*memnode.Node)
	for name, test := range map[string]struct {
		faults faults
		// newcomer makes the failing client one that has not seen the nodes before.
		newcomer, counterOnly bool
		says                  string
	}{
		"blank":             {faults: faults{wipe}, newcomer: true, says: "no redlock data"},
		"flushed":           {faults: faults{wipe}, says: "lost its data"},
		"restarted":         {faults: faults{restart}, says: "restarted"},
		"evicted":           {faults: faults{evict}, says: "evicted keys"},
		"clock":             {faults: faults{jump, down, restart}, says: "clock moved"},
		"stuck":             {faults: faults{wipe}, counterOnly: true, says: "CounterOnly is set"},
		"restarted, blank":  {faults: faults{restart, wipe, wipe}, newcomer: true, says: "quarantine"},
		"all different":     {faults: faults{evict, restart, wipe, down, jump}, says: "quarantine"},
		"restarted or down": {faults: faults{restart, down, restart}, says: "restarted"},
	} {
		for _, n := range []int{1, 3, 5} {
			t.Run(fmt.Sprint(name, "/", n), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := newClusterAtAddresses(t, n)
					open := func() *Backend { return c.openWith(&Config{CounterOnly: test.counterOnly}, nil) }
					b := open()
					if _, err := b.Acquire(t.Context(), request10s); err != nil {
						t.Fatal(err)
					}
					if test.newcomer {
						kill(b)
						b = open()
					}
					for i, s := range c.nodes {
						test.faults[i%len(test.faults)](s)
					}
					r := contract.Request{Name: "invoice/42", TTL: time.Second, Wait: time.Second}
					if test.counterOnly {
						r.Wait = time.Minute
					}
					_, err := b.Acquire(t.Context(), r)
					if !errors.Is(err, lockerr.ErrQuarantined) {
						t.Fatalf("got %v, want ErrQuarantined", err)
					}
					text := err.Error()
					if len(text) > longestError || !strings.Contains(text, test.says) || strings.Contains(text, "init") != (name == "blank") {
						t.Errorf("got %d characters: %s\nwant at most %d that contain %q, and mention init only for blank nodes", len(text), text, longestError, test.says)
					}
				})
			})
		}
	}
}

func TestErrorsOfALeaseAreShort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClusterAtAddresses(t, 5)
		b := c.open(nil)
		_, tooLong := b.Acquire(t.Context(), contract.Request{Name: "invoice/42", TTL: time.Hour})
		lost := make(chan error, 1)
		l := c.acquire(b, contract.Request{Name: "invoice/42", TTL: time.Second, Lost: func(err error) { lost <- err }})
		c.nodes[0].Freeze()
		for _, n := range c.nodes[1:] {
			n.Down(true)
		}
		for _, err := range []error{tooLong, l.Extend(t.Context()), <-lost} {
			if err == nil || len(err.Error()) > longestError {
				t.Errorf("got %d characters: %v\nwant an error of at most %d", len(fmt.Sprint(err)), err, longestError)
			}
		}
		c.nodes[0].Thaw()
	})
}

func TestBestEffortIsToldHowToEndTheQuarantineOfAChange(t *testing.T) {
	for _, n := range []int{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			c := newClusterAtAddresses(t, n)
			c.acquire(c.open(nil), request10s)
			if _, err := c.openWith(&Config{PlainKeys: true}, nil).Reconfigure(t.Context(), nil); err != nil {
				t.Fatal(err)
			}
			b := c.openWith(&Config{PlainKeys: true, BestEffort: true}, nil)
			_, err := b.Acquire(t.Context(), contract.Request{Name: "invoice/42", TTL: time.Second, Wait: time.Second})
			if text := fmt.Sprint(err); len(text) > longestError || !strings.HasSuffix(text, "; acquire any lock without best effort") {
				t.Errorf("got %d characters: %s\nwant at most %d that end with the advice to use the checked mode", len(text), text, longestError)
			}
		})
	}
}
