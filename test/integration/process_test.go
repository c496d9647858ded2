package integration

import (
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
)

// TestAStoppedHolderKnowsItsLoss: the process is stopped for longer than its TTL,
// and somebody else takes the lock. On waking its context ends by itself, and no call
// says that it still holds.
// Faults: F51, B26.
func TestAStoppedHolderKnowsItsLoss(t *testing.T) {
	t.Parallel()
	rs := start(t, 3)
	rival := rs.open(nil) // declares the nodes
	holder, out := rs.spawn(roleHold)
	first, err := strconv.ParseUint(readLine(t, out), 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	stop(t, holder)
	stopped := time.Now()
	l := mustAcquire(t, rival, "x", &redlock.AcquireOptions{TTL: longTTL})
	if uint64(l.Token()) <= first {
		t.Errorf("token %d after %d", l.Token(), first)
	}
	elapse(2*time.Second - time.Since(stopped)) // the holder takes a gap of this length for the stop
	signalTo(t, holder, syscall.SIGCONT)
	if got := readLine(t, out); got != "true true true" {
		t.Errorf("context ended by itself, ErrLost, deadline passed: %s", got)
	}
	release(t, l)
}

// TestLeasesWorkUnderFIPS140: a process that is allowed FIPS 140 algorithms only takes and
// gives back leases. SHA-1 names scripts, and protects nothing.
// Faults: B78.
func TestLeasesWorkUnderFIPS140(t *testing.T) {
	t.Parallel()
	rs := start(t, 2)            // both have to answer
	closeLocker(t, rs.open(nil)) // declares the nodes
	byName := []int{rs.calls(0, "evalsha"), rs.calls(1, "evalsha")}
	_, out := rs.spawn(roleCycle, "GODEBUG=fips140=only")
	if got := readLine(t, out); got != "done" {
		t.Errorf("the child printed %q, want \"done\"", got)
	}
	for i := range byName {
		if rs.calls(i, "evalsha") < byName[i]+2 {
			t.Errorf("node %d: the scripts that extend and release were not called by their names", i+1)
		}
	}
}

// TestOneConnectionIsEnough: a hundred callers share one connection to each
// node, wait for each other's leases, and all get theirs.
// Faults: B95.
func TestOneConnectionIsEnough(t *testing.T) {
	t.Parallel()
	rs := start(t, 3)
	lk := rs.open(nil)
	inParallel(100, 100, func(i int) {
		release(t, mustAcquire(t, lk, "x"+strconv.Itoa(i%20), nil))
	})
	await.True(t, patience, "one connection of the client to each node", func() bool {
		for i := range 3 {
			// The other one is ours.
			if n := strings.Count(rs.Text(i, "CLIENT", "LIST", "TYPE", "normal"), "\n"); n != 2 {
				return false
			}
		}
		return true
	})
}
