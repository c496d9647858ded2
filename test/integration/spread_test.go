package integration

import (
	"testing"
	"time"

	"example.com/redlock"
)

// TestALeaseMovesToTheNodeThatRefusedIt: a rival had the third node when the lease was won, and one
// of the other two is killed before the first renewal.
// Faults: F85.
func TestALeaseMovesToTheNodeThatRefusedIt(t *testing.T) {
	t.Parallel()
	rs := start(t, 3)
	lk := rs.open(&redlock.Options{NodeTimeout: 5 * time.Second})
	rs.occupy("x", "ffffffffffffffffffffffffffffffff", 30*time.Second, 2)
	l := mustAcquire(t, lk, "x", &redlock.AcquireOptions{TTL: 30 * time.Second, NoRenew: true})
	if _, err := lk.Inspect(t.Context(), "x"); err != nil { // its answers come behind the refusal
		t.Fatal(err)
	}
	rs.forget("x", 2)
	rs.Kill(1)
	if err := l.Extend(t.Context()); err != nil {
		t.Fatal(err)
	}
	if rs.held(2, "x") != rs.held(0, "x") {
		t.Errorf("the third node has %q", rs.held(2, "x"))
	}
	release(t, l)
}
