package client

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// newBackloggedHost has three times as many leases as fit into a backlog, and all their renewals are due.
func newBackloggedHost(t *testing.T) (h *testHost, leases []*Attempt) {
	h = newTestHost(t, 0, 0, 0)
	for i := range 3 * maxBacklog {
		a := h.begin(fmt.Sprint(i))
		a.req.NoRenew = false
		h.answerAll(0, 1, 2)
		leases = append(leases, a)
	}
	h.advance(4 * time.Second)
	for node := range h.links {
		if queued := h.links[node].queued(); queued != maxBacklog {
			t.Fatalf("%d extensions wait for node %d, want %d", queued, node, maxBacklog)
		}
	}
	return h, leases
}

// answerAll lets these nodes answer until nothing is left for them.
func (h *testHost) answerAll(nodes ...int) {
	for slices.ContainsFunc(nodes, func(node int) bool { return h.links[node].HasBatch() }) {
		for _, node := range nodes {
			if b := h.NextBatch(h.now, node); b != nil {
				h.answer(b)
			}
		}
	}
}

func TestASlowMinorityPostponesNoRenewal(t *testing.T) {
	h, leases := newBackloggedHost(t)
	before := leases[0].ValidUntil()
	h.answerAll(0, 1)
	for i, a := range leases {
		if a.ValidUntil() <= before || a.timerAt == 0 {
			t.Fatalf("lease %d was not renewed, or will not be again", i)
		}
	}
}

func TestAPostponedRenewalCanBeStopped(t *testing.T) {
	h, _ := newBackloggedHost(t)
	a := h.overdue.all()[0]
	before := a.ValidUntil()
	h.Do(h.now, a, EventStopRenewal)
	h.answerAll(0, 1, 2)
	if a.ValidUntil() != before {
		t.Error("it was renewed")
	}
}

func TestAManualExtensionReplacesAPostponedRenewal(t *testing.T) {
	h, _ := newBackloggedHost(t)
	overdue := h.overdue.all()
	a := overdue[len(overdue)-1]
	before := a.ValidUntil()
	h.Do(h.now, a, EventExtend)
	for a.ValidUntil() == before {
		for node := range h.links {
			batch := h.NextBatch(h.now, node)
			if batch == nil {
				t.Fatal("the lease was not extended")
			}
			h.answer(batch)
		}
	}
	if h.overdue.len() == 0 {
		t.Fatal("the renewal has started before the extension was done")
	}
	extended := a.ValidUntil()
	h.advance(time.Millisecond)
	h.answerAll(0, 1, 2)
	if a.ValidUntil() != extended {
		t.Error("it was renewed once more")
	}
}

func TestALeaseExpiresWhileItsRenewalIsPostponed(t *testing.T) {
	h, leases := newBackloggedHost(t)
	h.advance(leases[0].ValidUntil().Sub(h.now))
	h.answerAll(0, 1, 2)
	if i := slices.IndexFunc(leases, (*Attempt).Held); i >= 0 || h.overdue.len() > 0 {
		t.Errorf("lease %d is held, and %d renewals are overdue", i, h.overdue.len())
	}
}
