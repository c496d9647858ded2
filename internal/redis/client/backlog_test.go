package client

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// backloggedRig has three times as many leases as fit into a backlog, and all their renewals are due.
func backloggedRig(t *testing.T) (r *rig, leases []*Attempt) {
	r = newRig(t, 0, 0, 0)
	for i := range 3 * maxBacklog {
		a := r.begin(fmt.Sprint(i))
		a.req.NoRenew = false
		r.answerAll(0, 1, 2)
		leases = append(leases, a)
	}
	r.pass(4 * time.Second)
	for node := range r.links {
		if queued := r.links[node].queued(); queued != maxBacklog {
			t.Fatalf("%d extensions wait for node %d, want %d", queued, node, maxBacklog)
		}
	}
	return r, leases
}

// answerAll lets these nodes answer until nothing is left for them.
func (r *rig) answerAll(nodes ...int) {
	for slices.ContainsFunc(nodes, func(node int) bool { return r.links[node].HasBatch() }) {
		for _, node := range nodes {
			if b := r.NextBatch(r.now, node); b != nil {
				r.land(b)
			}
		}
	}
}

func TestASlowMinorityPostponesNoRenewal(t *testing.T) {
	r, leases := backloggedRig(t)
	before := leases[0].ValidUntil()
	r.answerAll(0, 1)
	for i, a := range leases {
		if a.ValidUntil() <= before || a.timerAt == 0 {
			t.Fatalf("lease %d was not renewed, or will not be again", i)
		}
	}
}

func TestAPostponedRenewalCanBeStopped(t *testing.T) {
	r, _ := backloggedRig(t)
	a := r.overdue.all()[0]
	before := a.ValidUntil()
	r.Do(r.now, a, EventStopRenewal)
	r.answerAll(0, 1, 2)
	if a.ValidUntil() != before {
		t.Error("it was renewed")
	}
}

func TestAnExtensionByHandReplacesAPostponedRenewal(t *testing.T) {
	r, _ := backloggedRig(t)
	overdue := r.overdue.all()
	a := overdue[len(overdue)-1]
	before := a.ValidUntil()
	r.Do(r.now, a, EventExtend)
	for a.ValidUntil() == before {
		for node := range r.links {
			batch := r.NextBatch(r.now, node)
			if batch == nil {
				t.Fatal("the lease was not extended")
			}
			r.land(batch)
		}
	}
	if r.overdue.len() == 0 {
		t.Fatal("the renewal has started before the extension was done")
	}
	extended := a.ValidUntil()
	r.pass(time.Millisecond)
	r.answerAll(0, 1, 2)
	if a.ValidUntil() != extended {
		t.Error("it was renewed once more")
	}
}

func TestALeaseExpiresWhileItsRenewalIsPostponed(t *testing.T) {
	r, leases := backloggedRig(t)
	r.pass(leases[0].ValidUntil().Sub(r.now))
	r.answerAll(0, 1, 2)
	if i := slices.IndexFunc(leases, (*Attempt).Held); i >= 0 || r.overdue.len() > 0 {
		t.Errorf("lease %d is held, and %d renewals are overdue", i, r.overdue.len())
	}
}
