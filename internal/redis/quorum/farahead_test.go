package quorum

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/shared/contract"
)

const twoDays = 48 * time.Hour

var unrenewed = contract.Request{Name: "x", TTL: 30 * time.Second, NoRenew: true}

func refusesClock(err error) bool {
	unfit, ok := errors.AsType[*backend.UnfitError](err)
	return ok && unfit.Reason == backend.UnfitClock
}

func onOneAndThreeNodes(t *testing.T, test func(*testing.T, *memCluster)) {
	for _, n := range []int{1, 3} {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, newMemCluster(t, n)) })
		})
	}
}

// shiftClocks moves all nodes' clocks. Redis soon deletes what has expired, even if nothing reads it.
func (c *memCluster) shiftClocks(by time.Duration) {
	c.onEachNode(func(n *memnode.Node) {
		n.ShiftClock(by)
		n.Get("redlock:{x}")
		n.Get("redlock:{x}:trace")
	})
}

// wantAfter checks that a new client acquires the lock, but only after held has ended.
func (c *memCluster) wantAfter(held contract.Lease) contract.Lease {
	c.t.Helper()
	l, err := c.open(nil).Acquire(c.t.Context(), contract.Request{Name: "x", TTL: time.Second, Wait: time.Minute})
	if err != nil {
		c.t.Fatal(err)
	}
	if left := time.Until(held.Deadline()); left > 0 {
		c.t.Errorf("two holders: the first lease is valid for another %v", left)
	}
	return l
}

func TestAClockDaysAheadIsRefusedAndItsCorrectionIsSafe(t *testing.T) {
	onOneAndThreeNodes(t, func(t *testing.T, c *memCluster) {
		held := c.acquire(c.open(nil), unrenewed)
		time.Sleep(2 * time.Second)
		c.shiftClocks(twoDays)

		refused := c.open(nil)
		err := tryOnce(t, refused, "x")
		const clocks = "the server's clock (2000-01-03) is 48 hours ahead of this machine's (2000-01-01)"
		if !refusesClock(err) || !strings.Contains(err.Error(), clocks) {
			t.Fatalf("got %v, want a refusal that names both clocks", err)
		}
		_ = refused.Close(t.Context())

		c.shiftClocks(-twoDays)
		if token := c.wantAfter(held).Token(); token <= held.Token() || int64(token) > time.Now().Add(time.Second).UnixMicro() {
			t.Errorf("got the token %d after %d, want a larger one that is not from the future", token, held.Token())
		}
	})
}

// With three nodes, the jump looks like a suspension of the client's own machine, which alone costs no vote.
func TestAConnectedClientRefusesAClockDaysAheadBeforeItsNextHello(t *testing.T) {
	onOneAndThreeNodes(t, func(t *testing.T, c *memCluster) {
		c.acquire(c.open(nil), unrenewed)
		connected := c.open(nil)
		c.acquire(connected, contract.Request{Name: "other", TTL: time.Second, NoRenew: true})
		synctest.Wait()
		c.shiftClocks(twoDays)
		_, err := connected.Acquire(t.Context(), contract.Request{Name: "x", TTL: time.Second, Wait: 5 * time.Second})
		if !refusesClock(err) {
			t.Fatalf("got %v, want the clock refused", err)
		}

		time.Sleep(time.Hour)
		c.shiftClocks(-twoDays)
		if _, err := connected.Acquire(t.Context(), contract.Request{Name: "x", TTL: time.Second, Wait: time.Minute}); err != nil {
			t.Errorf("after the correction: %v", err)
		}
	})
}

func TestATraceCoversTheLargestJumpThatIsAccepted(t *testing.T) {
	onOneAndThreeNodes(t, func(t *testing.T, c *memCluster) {
		held := c.acquire(c.open(nil), unrenewed)
		c.shiftClocks(client.MaxClockLead - time.Second)
		c.wantAfter(held)
	})
}

func TestAClientWhoseClockIsDaysSlowHarmsNoOther(t *testing.T) {
	onOneAndThreeNodes(t, func(t *testing.T, c *memCluster) {
		slow := c.open(nil)
		slow.wall = func() time.Time { return time.Now().Add(-twoDays) }
		if err := tryOnce(t, slow, "x"); !refusesClock(err) {
			t.Errorf("got %v, want the clock refused", err)
		}
		_ = slow.Close(t.Context())
		if err := tryOnce(t, c.open(nil), "x"); err != nil {
			t.Errorf("a client with the right time: %v", err)
		}
	})
}

func TestBestEffortAcceptsAClockDaysAhead(t *testing.T) {
	onOneAndThreeNodes(t, func(t *testing.T, c *memCluster) {
		c.shiftClocks(twoDays)
		b := c.openBestEffort()
		if err := tryOnce(t, b, "x"); err != nil {
			t.Error(err)
		}
		if findings, _ := b.Doctor(t.Context()); slices.ContainsFunc(findings, func(f backend.Finding) bool { return refusesClock(f.Err) }) {
			t.Errorf("doctor refuses the clock: %+v", findings)
		}
	})
}

func TestOneClockDaysAheadCostsOnlyItsVote(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newBlankNodes(t, 3)
		c.nodes[0].ShiftClock(twoDays)
		b := c.open(nil)
		wantOneRefused := func(what string, states []backend.NodeState) {
			if !refusesClock(states[0].Err) || states[1].Err != nil || states[2].Err != nil {
				t.Errorf("%s: got %+v, want only the first node refused", what, states)
			}
		}
		wantOneRefused("Init", b.Init(t.Context(), backend.InitOptions{Force: true}))
		l := c.acquire(b, contract.Request{Name: "x", TTL: 10 * time.Second})
		time.Sleep(time.Minute)
		if err := l.Extend(t.Context()); err != nil {
			t.Errorf("after a minute of renewals: %v", err)
		}
		wantOneRefused("Nodes", b.Nodes(t.Context()))

		all, _ := b.Doctor(t.Context())
		findings := map[string]backend.Finding{}
		for _, f := range all {
			if f.Node == "" || f.Node == b.peers[0].node.Name() {
				findings[f.Check] = f
			}
		}
		if f := findings["time"]; !refusesClock(f.Err) || f.Severity != backend.SeverityFailure || f.Remedy == "" {
			t.Errorf("doctor found %+v, want the clock refused, with a remedy", f)
		}
		if f := findings["votes"]; f.Severity != backend.SeverityOK || !strings.HasPrefix(f.Text, "2 of 3") {
			t.Errorf("doctor found %+v, want two votes", f)
		}
	})
}
