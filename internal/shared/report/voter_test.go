package report_test

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/locktest"
)

// wantVoters checks which nodes vote according to their latest events, and that no node reports the same
// state twice in a row.
func (f *fixture) wantVoters(want ...string) {
	f.Helper()
	last := map[string]redlock.EventKind{}
	for _, e := range f.observed(redlock.EventNodeVoting, redlock.EventNodeNotVoting) {
		if last[e.Node] == e.Kind {
			f.Errorf("got %q twice in a row for %s, want only changes", e.Kind, e.Node)
		}
		last[e.Node] = e.Kind
	}
	maps.DeleteFunc(last, func(_ string, kind redlock.EventKind) bool { return kind != redlock.EventNodeVoting })
	if got := slices.Sorted(maps.Keys(last)); !slices.Equal(got, want) {
		f.Fatalf("got voters %v, want %v", got, want)
	}
}

func TestTheVotesOfRedisNodesAreReported(t *testing.T) {
	onQuorum(t, func(f *fixture) {
		third := f.nodes[2]
		third.Down(true)
		f.use(time.Second)
		f.wantVoters("node1", "node2")
		if silent := f.observed(redlock.EventNodeNotVoting); len(silent) != 1 || silent[0].Node != "node3" {
			f.Errorf("got the events %+v, want one EventNodeNotVoting for node3", silent)
		}
		for _, fault := range []struct{ begin, end func() }{
			{func() { third.Down(true) }, func() { third.Down(false) }},
			{third.Freeze, third.Thaw},
			{third.Wipe, func() {}},
			{func() { third.ShiftClock(time.Hour) }, func() {}},
		} {
			fault.begin()
			f.use(3 * time.Second)
			f.wantVoters("node1", "node2")
			fault.end()
			f.use(2 * time.Minute)
			f.wantVoters("node1", "node2", "node3")
		}
		f.is(f.lk.Close(f.Context()), nil)
		f.wantVoters()
	})
}

func TestANodeThatComesBackWithAnotherConfigurationIsUpButDoesNotVote(t *testing.T) {
	onQuorum(t, func(f *fixture) {
		f.nodes[2].Down(true)
		f.use(time.Second)
		f.nodes[2].Wipe()
		f.nodes[2].Down(false)
		alone := &locktest.Service{Nodes: f.nodes[2:]}
		_, err := alone.Open(f.T, nil).Init(f.Context(), &redlock.InitOptions{Force: true})
		f.is(err, nil)
		f.use(3 * time.Second)
		f.wantVoters("node1", "node2")
		var kinds []redlock.EventKind
		for _, e := range f.observed(redlock.EventNodeDown, redlock.EventNodeUp, redlock.EventNodeRefused) {
			kinds = append(kinds, e.Kind)
		}
		if got, want := fmt.Sprintf("%q", kinds), `["node down" "node up" "node refused"]`; got != want {
			f.Errorf("got the events %s, want %s", got, want)
		}
	})
}

func TestADriverStoreVotesAsOneNode(t *testing.T) {
	onDriver(t, func(f *fixture) {
		for _, err := range []error{errDown, lockerr.ErrUnfit, lockerr.ErrNotPermitted, lockerr.ErrMismatch} {
			f.storeErr.Store(&err)
			f.use(time.Second)
			f.wantVoters()
			f.storeErr.Store(&lockerr.ErrLost) // does not prove that the store is up: a claim may return it without a request
			f.use(time.Second)
			f.wantVoters()
			f.storeErr.Store(nil)
			f.use(time.Second)
			f.wantVoters("memory")
		}
		f.acquire(f.rival, nil)
		f.use(time.Second)
		f.wantVoters("memory")
		f.is(f.lk.Close(f.Context()), nil)
		f.wantVoters()
	})
}
