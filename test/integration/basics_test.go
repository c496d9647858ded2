package integration

import (
	"context"
	"fmt"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/fence"
)

// TestEveryNumberOfNodes takes a lease through its whole life on 1 to 5 nodes.
func TestEveryNumberOfNodes(t *testing.T) {
	t.Parallel()
	for n := 1; n <= 5; n++ {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			t.Parallel()
			rs := start(t, n)
			events := &eventLog{}
			a, b := rs.open(&redlock.Options{Observer: events.observe}), rs.open(nil)
			l := mustAcquire(t, a, "x", &redlock.AcquireOptions{TTL: firmTTL, Owner: "a"})
			rs.awaitLease("x", rs.All()...)
			_, err := b.TryAcquire(t.Context(), "x", nil)
			wantErrors(t, err, []error{redlock.ErrHeld}, redlock.ErrNoQuorum)
			events.await(t, redlock.EventExtended, "x", 0)
			if err := l.Context().Err(); err != nil {
				t.Errorf("the context of a renewed lease: %v", err)
			}
			status, err := b.Inspect(t.Context(), "x")
			if err != nil || !status.Held || status.Owner != "a" || status.Token != l.Token() {
				t.Errorf("inspect: %+v, %v, want token %d", status, err, l.Token())
			}
			release(t, l)
			rs.awaitNoLeases(rs.All()...)
			if cause := context.Cause(l.Context()); cause != redlock.ErrReleased {
				t.Errorf("cause %v after release", cause)
			}
		})
	}
}

// TestTokensOnlyGrow hands a name from client to client while each of them can
// reach another part of the nodes. At five nodes the tokens of two such parts
// can come out in the wrong order if a client asks too few nodes to agree.
func TestTokensOnlyGrow(t *testing.T) {
	t.Parallel()
	for _, n := range []int{1, 2, 3, 4, 5} {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			t.Parallel()
			rs := start(t, n)
			clients := []*redlock.Locker{rs.open(longLeases), rs.open(longLeases), rs.open(longLeases)}
			spare := n - (n/2 + 1) // nodes that may be away
			var last fence.Token
			for round := range 3 * n {
				var away []int
				for k := range spare {
					away = append(away, (round*2+k)%n)
				}
				// A counter far ahead of the others and of the clock forces the
				// agreement in two rounds.
				rs.setCounter(round*3%n, "x", max(uint64(last), uint64(time.Now().UnixMicro()))+1_000_000)
				rs.occupy("x", "e", time.Minute, away...)
				l := mustAcquire(t, clients[round%len(clients)], "x", nil)
				if l.Token() <= last {
					t.Errorf("round %d: token %d after %d", round, l.Token(), last)
				}
				last = l.Token()
				release(t, l)
				rs.forget("x", away...)
				rs.awaitNoLeases(rs.All()...)
			}
		})
	}
}
