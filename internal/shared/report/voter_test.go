package report_test

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/locktest"
)

// wantVoters checks which nodes vote, by the last event of each. It also demands that each event is a change.
func (r *rig) wantVoters(want ...string) {
	r.Helper()
	last := map[string]redlock.EventKind{}
	for _, e := range r.heard(redlock.EventNodeVoting, redlock.EventNodeNotVoting) {
		if last[e.Node] == e.Kind {
			r.Errorf("%q twice in a row for %s", e.Kind, e.Node)
		}
		last[e.Node] = e.Kind
	}
	maps.DeleteFunc(last, func(_ string, kind redlock.EventKind) bool { return kind != redlock.EventNodeVoting })
	if got := slices.Sorted(maps.Keys(last)); !slices.Equal(got, want) {
		r.Fatalf("%v vote, want %v", got, want)
	}
}

func TestTheVotesOfRedisNodesAreReported(t *testing.T) {
	onQuorum(t, func(r *rig) {
		third := r.nodes[2]
		third.Down(true)
		r.use(time.Second)
		r.wantVoters("node1", "node2")
		if silent := r.heard(redlock.EventNodeNotVoting); len(silent) != 1 || silent[0].Node != "node3" {
			r.Errorf("a node that is down from the start has the events %+v", silent)
		}
		for _, fault := range []struct{ begin, end func() }{
			{func() { third.Down(true) }, func() { third.Down(false) }},
			{third.Freeze, third.Thaw},
			{third.Wipe, func() {}},
			{func() { third.ShiftClock(time.Hour) }, func() {}},
		} {
			fault.begin()
			r.use(3 * time.Second)
			r.wantVoters("node1", "node2")
			fault.end()
			r.use(2 * time.Minute)
			r.wantVoters("node1", "node2", "node3")
		}
		r.is(r.lk.Close(r.Context()), nil)
		r.wantVoters()
	})
}

func TestANodeThatComesBackWithAnotherConfigurationIsUpButDoesNotVote(t *testing.T) {
	onQuorum(t, func(r *rig) {
		r.nodes[2].Down(true)
		r.use(time.Second)
		r.nodes[2].Wipe()
		r.nodes[2].Down(false)
		alone := &locktest.Service{Nodes: r.nodes[2:]}
		_, err := alone.Open(r.T, nil).Init(r.Context(), nil)
		r.is(err, nil)
		r.use(3 * time.Second)
		r.wantVoters("node1", "node2")
		var kinds []redlock.EventKind
		for _, e := range r.heard(redlock.EventNodeDown, redlock.EventNodeUp, redlock.EventNodeRefused) {
			kinds = append(kinds, e.Kind)
		}
		if got, want := fmt.Sprintf("%q", kinds), `["node down" "node up" "node refused"]`; got != want {
			r.Errorf("got the events %s, want %s", got, want)
		}
	})
}

func TestAnotherStoreVotesAsOneNode(t *testing.T) {
	onDriver(t, func(r *rig) {
		for _, err := range []error{errDown, backend.ErrUnfit, backend.ErrNotPermitted, backend.ErrMismatch} {
			r.storeErr.Store(&err)
			r.use(time.Second)
			r.wantVoters()
			r.storeErr.Store(&backend.ErrLost) // a claim may know that without a request
			r.use(time.Second)
			r.wantVoters()
			r.storeErr.Store(nil)
			r.use(time.Second)
			r.wantVoters("memory")
		}
		r.acquire(r.rival, nil)
		r.use(time.Second)
		r.wantVoters("memory")
		r.is(r.lk.Close(r.Context()), nil)
		r.wantVoters()
	})
}
