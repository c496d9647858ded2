package integration

import (
	"context"
	"slices"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testutil/testaid"
)

// readers are how many share a name on node i.
func (rs *redisServers) readers(i int, name string) int64 {
	rs.T.Helper()
	n, err := rs.Do(i, "ZCARD", key(name)+":shared").AsInt64()
	if err != nil {
		rs.T.Fatal(err)
	}
	return n
}

// refused demands that a writer is refused.
func refused(t *testing.T, lk *redlock.Locker, name string) {
	t.Helper()
	if l, err := lk.TryAcquire(t.Context(), name, nil); err == nil {
		release(t, l)
		t.Error("a writer is let in")
	} else {
		wantErrors(t, err, []error{redlock.ErrHeld})
	}
}

// TestAShorterReaderCutsNobodyShort: neither while it reads nor when it has died.
// Faults: B37.
func TestAShorterReaderCutsNobodyShort(t *testing.T) {
	t.Parallel()
	const long, short = 10 * time.Second, time.Second
	rs := start(t, 3)
	lk := rs.open(nil)
	read := func(ttl time.Duration) *redlock.Lease {
		return mustAcquire(t, lk, "x", &redlock.AcquireOptions{Mode: redlock.Shared, TTL: ttl, NoRenew: true})
	}
	began := time.Now()
	first := read(long)
	second := read(short)
	awaitEnd(t, second)
	elapse(2*time.Second - time.Since(began))
	refused(t, lk, "x")
	if first.Context().Err() != nil {
		t.Errorf("the first reader has lost it after %v", time.Since(began))
	}
	release(t, mustAcquire(t, lk, "x", nil))
	if time.Now().Before(first.Deadline()) {
		t.Errorf("a writer got it %v before the first reader's deadline", time.Until(first.Deadline()))
	}
}

// TestADeadReaderIsNotKept by one that lives.
// Faults: B49.
func TestADeadReaderIsNotKept(t *testing.T) {
	t.Parallel()
	const ttl = firmTTL
	rs := start(t, 3)
	lk := rs.open(nil)
	mustAcquire(t, rs.open(nil), "x", &redlock.AcquireOptions{Mode: redlock.Shared, TTL: ttl, NoRenew: true}) // and dies
	living := mustAcquire(t, lk, "x", &redlock.AcquireOptions{Mode: redlock.Shared, TTL: ttl})
	await.True(t, patience, "all nodes have both", func() bool {
		return rs.readers(0, "x") == 2 && rs.readers(1, "x") == 2 && rs.readers(2, "x") == 2
	})
	await.True(t, patience, "only the living is left", func() bool {
		return rs.readers(0, "x") == 1 && rs.readers(1, "x") == 1 && rs.readers(2, "x") == 1
	})
	release(t, living)
	release(t, mustAcquire(t, lk, "x", nil))
}

// TestNothingIsRenewedAfterTheLastRelease, however often one process had the name.
// Faults: B49.
func TestNothingIsRenewedAfterTheLastRelease(t *testing.T) {
	testaid.Nightly(t, "it counts requests between two of the client's periodic checks")
	t.Parallel()
	const ttl = 2 * time.Second
	rs := start(t, 3)
	lk := rs.open(nil)
	var leases []*redlock.Lease
	for range 5 {
		leases = append(leases, mustAcquire(t, lk, "x", &redlock.AcquireOptions{Mode: redlock.Shared, TTL: ttl}))
	}
	renewing := rs.scripts(0)
	await.True(t, patience, "it is renewed while it is held, and that shows", func() bool { return rs.scripts(0) > renewing })
	for _, l := range leases {
		release(t, l)
	}
	rs.awaitNoLeases(rs.All()...)
	calls := func() (n []int) {
		for _, i := range rs.All() {
			n = append(n, rs.scripts(i))
		}
		return n
	}
	before := calls()
	await.True(t, patience, "nothing is left under way", func() bool {
		was := before
		elapse(ttl / 4)
		before = calls()
		return slices.Equal(was, before)
	})
	elapse(ttl)
	for _, i := range rs.All() {
		if n := rs.scripts(i) - before[i]; n > 0 {
			t.Errorf("node %d: %d calls after the last release", i+1, n)
		}
	}
}

// TestAReadLeaseIsRenewed, by itself and beside another.
// Faults: B50.
func TestAReadLeaseIsRenewed(t *testing.T) {
	t.Parallel()
	const ttl = firmTTL
	rs := start(t, 3)
	lk := rs.open(nil)
	for range 2 {
		l := mustAcquire(t, lk, "x", &redlock.AcquireOptions{Mode: redlock.Shared, TTL: ttl})
		defer release(t, l)
		for end := time.Now().Add(ttl + ttl/4); time.Now().Before(end); elapse(ttl / 4) {
			refused(t, lk, "x")
		}
		if l.Context().Err() != nil {
			t.Errorf("lost: %v", context.Cause(l.Context()))
		}
	}
}
