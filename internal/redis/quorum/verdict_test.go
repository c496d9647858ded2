package quorum

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

// In these tests one of three nodes is unavailable, so the other two form a bare quorum.

// outcomesOf returns what each node answered to a call that has failed.
func outcomesOf(t *testing.T, err error) [3]backend.Outcome {
	t.Helper()
	e, ok := errors.AsType[*backend.QuorumError](err)
	if !ok || len(e.Votes) != 3 {
		t.Fatalf("got %v, want a QuorumError with three votes", err)
	}
	return [3]backend.Outcome{e.Votes[0].Outcome, e.Votes[1].Outcome, e.Votes[2].Outcome}
}

// handleBesideAQuarantine returns the handle of a lease that only the second node still has.
func handleBesideAQuarantine(c *memCluster) string {
	c.t.Helper()
	l := c.acquireOnTwoNodes(c.open(nil), request10s)
	c.nodes[2].Down(true)
	handle, err := l.Handle()
	if err != nil {
		c.t.Fatal(err)
	}
	c.nodes[2].Down(false)
	c.nodes[0].Restart(false)
	return handle
}

func TestALockIsHeldWhileOneOfItsNodesIsQuarantined(t *testing.T) {
	for _, r := range []contract.Request{{Wait: time.Second}, {NoWait: true}} {
		synctest.Test(t, func(t *testing.T) {
			c := newMemCluster(t, 3)
			handleBesideAQuarantine(c)
			r.Name, r.TTL = "x", 2*time.Second
			_, err := c.open(nil).Acquire(t.Context(), r)
			if !errors.Is(err, lockerr.ErrHeld) || errors.Is(err, lockerr.ErrQuarantined) {
				t.Errorf("wait %v: got %v, want ErrHeld and not ErrQuarantined", r.Wait, err)
			}
		})
	}
}

func TestAHandleIsReleasedOnceBesideAQuarantine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		handle := handleBesideAQuarantine(c)
		b := c.open(nil)
		if err := b.ReleaseHandle(t.Context(), handle); err != nil {
			t.Error(err)
		}
		if err := b.ReleaseHandle(t.Context(), handle); !errors.Is(err, lockerr.ErrLost) {
			t.Errorf("the second ReleaseHandle returned %v, want ErrLost", err)
		}
	})
}

func TestAFailedBreakSaysWhichNodeCarriedItOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		handleBesideAQuarantine(c)
		c.nodes[2].Down(true)
		err := c.open(nil).Break(t.Context(), "x", false)
		if outcomesOf(t, err) != [3]backend.Outcome{backend.OutcomeQuarantined, backend.OutcomeGranted, backend.OutcomeFailed} {
			t.Errorf("got %v, want the votes quarantined, granted and failed", err)
		}
	})
}

// delayThirdNode delays the third node's replies to operations, so that they arrive last.
func delayThirdNode() func(int, *memnode.Client) Node {
	return only(2, func(_ int, c *memnode.Client) Node { return c.On(memnode.Send, delayReply(5*time.Millisecond)) })
}

func TestExtendOfABrokenLeaseWaitsForTheDecidingAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		l := c.acquire(c.open(delayThirdNode()), request10s)
		time.Sleep(time.Second)
		c.nodes[0].Down(true)
		if err := c.open(nil).Break(t.Context(), "x", false); err != nil {
			t.Fatal(err)
		}
		if err := l.Extend(t.Context()); !errors.Is(err, lockerr.ErrLost) {
			t.Errorf("got %v, want ErrLost", err)
		}
	})
}

func TestAFailedExtendShowsNoEarlierGrant(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		l := c.acquire(c.open(delayThirdNode()), request10s)
		time.Sleep(time.Second)
		c.nodes[0].Down(true)
		c.nodes[1].Down(true)
		err := l.Extend(t.Context())
		if outcomesOf(t, err) != [3]backend.Outcome{backend.OutcomeFailed, backend.OutcomeFailed, backend.OutcomeOpen} {
			t.Errorf("got %v, want the votes failed, failed and open", err)
		}
	})
}
