//go:build linux

package postgres

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/testkit/faultproxy"
)

// atOnce runs n calls concurrently, and fails the test unless all succeed.
func (s setup) atOnce(n int, call func(i int) error) {
	s.Helper()
	errs := make([]error, n)
	var calls sync.WaitGroup
	for i := range n {
		calls.Go(func() { errs[i] = call(i) })
	}
	calls.Wait()
	for _, err := range errs {
		s.must(err)
	}
}

// batched is like atOnce, but also checks that the calls were batched into at most n/2 requests.
func (s setup) batched(st *store, n int, call func(i int) error) {
	s.Helper()
	before := st.route.admission.requests.Load()
	s.atOnce(n, call)
	if sent := int(st.route.admission.requests.Load() - before); sent > n/2 {
		s.Errorf("%d calls took %d requests, want at most %d", n, sent, n/2)
	}
}

func TestKeepsAndUnkeepsShareRoundTrips(t *testing.T) {
	s := newSetup(t)
	far, proxy := s.proxied()
	st, _ := far.store()
	claims := s.holders(st, 60)
	proxy.SetDelay(faultproxy.ToServer, 20*time.Millisecond)
	s.batched(st, len(claims), func(i int) error { return claims[i].Keep(s.Context(), 2*time.Hour) })
	if n := s.sql("SELECT FROM @.leases WHERE state LIKE 'kept %' AND expires = renewed + interval '2 h'"); n != len(claims) {
		s.Errorf("got %d minimum holds, want %d", n, len(claims))
	}
	s.batched(st, len(claims), func(i int) error { return claims[i].Unkeep(s.Context()) })
	if n := s.sql("SELECT FROM @.leases WHERE state LIKE 'kept %'"); n != 0 {
		s.Errorf("got %d minimum holds after Unkeep, want 0", n)
	}
}

func TestBatchOfTriesDoesNotNeedExecuteOnKeep(t *testing.T) {
	s := newSetup(t)
	role := s.newUser()
	s.sql("REVOKE EXECUTE ON FUNCTION @.keep FROM PUBLIC, " + role)
	st, _ := s.as(role).store()
	c := claimOf(st, "job")
	s.tryInOneBatch(c, claimOf(st, "other"))
	s.want(c.Keep(t.Context(), time.Hour), redlock.ErrNotPermitted)
}

func TestTriesOfBusyNamesShareRoundTrips(t *testing.T) {
	s := newSetup(t)
	far, proxy := s.proxied()
	st, _ := far.store()
	s.holders(st, 10)
	proxy.SetDelay(faultproxy.ToServer, 20*time.Millisecond)
	// Fake the Busy answers, because real contention is too brief to affect every try.
	st.changes.skipping = driver.NewBatcher(1, 1, func(context.Context, []operation) ([]*answer, error) {
		return []*answer{{Busy: true}}, nil
	})
	s.batched(st, 60, func(i int) error {
		_, err := claimOf(st, fmt.Sprint(i%10)).Try(t.Context())
		return err
	})
}

func TestNameThatStaysBusyStopsNoOtherWaiter(t *testing.T) {
	s := newSetup(t)
	st, _ := s.store()
	s.holders(st, 20)
	waiters := manyClaimsOf(st)[:20]
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	try := func(i int) error {
		_, err := waiters[i].Try(ctx)
		return err
	}
	s.atOnce(len(waiters), try)
	s.sql("DELETE FROM @.leases WHERE token > 0")
	tx := s.uncommitted("SELECT @.enter('10')")
	var others sync.WaitGroup
	others.Add(len(waiters) - 1)
	s.atOnce(len(waiters)+1, func(i int) error {
		if i == len(waiters) {
			others.Wait()
			return tx.Commit(ctx)
		}
		if i != 10 {
			defer others.Done()
		}
		return try(i)
	})
}

// Two batches would deadlock otherwise.
func TestBatchWaitsForNamesInAscendingOrder(t *testing.T) {
	s := blankSetup(t)
	tx := s.uncommitted("SELECT pg_advisory_xact_lock(2)")
	s.freezeIn(s.begin(), awaitNames(operation{Key: 3}, operation{Key: 2}, operation{Key: 1}))
	const locks = "SELECT FROM pg_locks WHERE locktype = 'advisory' AND classid = 0 AND "
	s.await(locks + "NOT granted")
	if s.sql(locks+"objid = 1") != 1 || s.sql(locks+"objid = 3") != 0 {
		t.Error("while waiting for advisory lock 2, the batch lacks lock 1 or holds lock 3; want ascending order")
	}
	s.must(tx.Commit(t.Context()))
}

func TestDropReturnsErrLostEvenAfterALockWaitTimedOut(t *testing.T) {
	s := newSetup(t)
	holder := s.caller()
	holder.try(true)
	s.sql("DELETE FROM @.leases")
	tx := s.uncommitted("SELECT @.enter('job')")
	dropped := make(chan error, 1)
	go func() { dropped <- holder.Drop(t.Context()) }()
	// Wait for a second lock wait with a later start time, which shows that the first has timed out.
	const waits = "SELECT FROM pg_locks WHERE locktype = 'advisory' AND NOT granted AND (classid::bigint << 32 | objid::bigint) = @.hash('job')"
	s.await(waits)
	s.await(waits + " AND waitstart > '" + time.Now().Add(100*time.Millisecond).Format(time.RFC3339Nano) + "'")
	s.must(tx.Commit(t.Context()))
	s.want(<-dropped, lockerr.ErrLost)
}
