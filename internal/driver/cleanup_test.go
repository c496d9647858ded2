package driver_test

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

// manyLeases is far more than the worker pool has workers.
const manyLeases = 1000

// loseMany takes manyLeases leases, and loses them in an outage. The store applies their renewals
// without an answer, so it still has them. It returns when all their releases are due.
func (f *fixture) loseMany() {
	f.Helper()
	lost := f.holdMany(manyLeases)
	f.next(always, "Renew", losesReply)
	f.next(always, "Drop", fails(errDown))
	time.Sleep(f.request.TTL + time.Second)
	synctest.Wait()
	f.equal("leases lost", lost.Load(), int64(manyLeases))
}

// releaseBehindMany releases lease in an outage, in the middle of manyLeases with a TTL of 5 * ttl.
// The earlier half takes all workers, and the later half goes ahead of lease in the queue.
func (f *fixture) releaseBehindMany(lease contract.Lease) {
	f.Helper()
	crowd := make([]contract.Lease, manyLeases)
	for i := range crowd {
		l, err := f.b.Acquire(f.Context(), contract.Request{Name: fmt.Sprint("crowd/", i), TTL: 5 * ttl})
		f.is(err, nil)
		crowd[i] = l
	}
	f.next(always, "Drop", fails(errDown))
	var releases sync.WaitGroup
	for _, l := range slices.Insert(crowd, manyLeases/2, lease) {
		releases.Go(func() { _ = l.Release(f.Context()) })
		time.Sleep(time.Nanosecond) // they give up, and join the queue, in this order
	}
	releases.Wait()
}

// crowdEntries counts what the store has under the names of loseMany.
func (f *fixture) crowdEntries() (n int) {
	for i := range manyLeases {
		n += f.store.Entries(fmt.Sprint("crowd/", i))
	}
	return n
}

// Faults: F104.
func TestLostLeasesShareTheGoroutinesOfTheirReleases(t *testing.T) {
	run(t, func(f *fixture) {
		before := runtime.NumGoroutine()
		f.loseMany()
		f.between("new goroutines", runtime.NumGoroutine()-before, 1, manyLeases/2)
	})
}

func TestQueuedReleasesAreSentWhenTheStoreIsBack(t *testing.T) {
	run(t, func(f *fixture) {
		f.loseMany()
		f.equal("entries in the outage", f.crowdEntries(), manyLeases)
		f.next(0, "Drop", nil)
		time.Sleep(time.Second)
		f.equal("entries after it", f.crowdEntries(), 0)
		f.equal("open claims", f.store.Claims.Load(), int64(0))
	})
}

func TestAQueuedReleaseEndsInTimeBehindLongerOnes(t *testing.T) {
	run(t, func(f *fixture) {
		f.releaseBehindMany(f.acquire())
		f.equal("open claims with the short one", f.store.Claims.Load(), int64(manyLeases+1))
		time.Sleep(2 * ttl)
		f.equal("open claims after its TTL", f.store.Claims.Load(), int64(manyLeases))
	})
}

func TestCloseEndsQueuedReleases(t *testing.T) {
	run(t, func(f *fixture) {
		f.loseMany()
		f.is(f.b.Close(f.Context()), nil)
		synctest.Wait()
		f.equal("open claims", f.store.Claims.Load(), int64(0))
	})
}

// failingDropStore is a store on which every Drop of a crowd fails.
type failingDropStore struct{ driver.Store }

type failingDropClaim struct{ driver.Claim }

func (s failingDropStore) Claim(r contract.Request, wake func()) driver.Claim {
	c := s.Store.Claim(r, wake)
	if strings.HasPrefix(r.Name, "crowd/") {
		return failingDropClaim{c}
	}
	return c
}

func (failingDropClaim) Drop(context.Context) error { return errDown }

// Faults: F105.
func TestReleasesThatKeepFailingStarveNoOther(t *testing.T) {
	run(t, func(f *fixture) {
		f.b = driver.New(failingDropStore{f.store}, f.config)
		f.request.TTL = 5 * ttl
		f.releaseBehindMany(f.acquire())
		f.entries(1)
		f.next(0, "Drop", nil)
		for range 100 { // other callers show that the store is up
			other, err := f.b.Acquire(f.Context(), contract.Request{Name: "other", TTL: ttl})
			f.is(err, nil)
			f.is(other.Release(f.Context()), nil)
			time.Sleep(100 * time.Millisecond)
		}
		f.entries(0)
	})
}

// Faults: F105.
func TestANewReleaseGoesAheadOfThoseThatKeepFailing(t *testing.T) {
	run(t, func(f *fixture) {
		f.b = driver.New(failingDropStore{f.store}, f.config)
		f.request.TTL = 5 * ttl
		f.loseMany()
		f.is(f.acquire().Release(f.Context()), lockerr.ErrNoQuorum)
		f.next(0, "Drop", nil)
		_, err := f.b.Acquire(f.Context(), contract.Request{Name: "other", TTL: 5 * ttl}) // the only answer
		f.is(err, nil)
		time.Sleep(time.Second)
		f.entries(0)
	})
}

// A claim on ZooKeeper outlasts its TTL, so without this release the name waits for the janitor.
func TestAnExpiredLeaseIsReleasedAmongReleasesThatKeepFailing(t *testing.T) {
	run(t, func(f *fixture) {
		f.b = driver.New(failingDropStore{f.store}, f.config)
		f.request.TTL = 5 * ttl
		f.loseMany()
		f.next(0, "Drop", nil)
		f.request.TTL = ttl
		f.request.NoRenew = true
		f.acquire()
		time.Sleep(ttl + time.Second)
		f.equal("drops", f.sent("Drop"), 1)
	})
}

func TestALowLimitOnRequestsDoesNotHideAnOutageFromReleases(t *testing.T) {
	run(t, func(f *fixture) {
		f.boundTries(1)
		f.request.TTL = 5 * ttl
		f.loseMany()
		before := f.sent("Drop")
		time.Sleep(2 * ttl)
		probes := int(2 * ttl / (200 * time.Millisecond))
		f.between("drops", f.sent("Drop")-before, 1, probes+1)
	})
}

func TestTheLastRequestOfAReleaseHasItsWholeTimeout(t *testing.T) {
	run(t, func(f *fixture) {
		f.acquire()
		f.next(always, "Renew", fails(errDown))
		f.next(always, "Drop", func(ctx context.Context, _ func() error) error {
			deadline, _ := ctx.Deadline()
			f.equal("the time for a request", time.Until(deadline), ttl/4)
			return errDown
		})
		time.Sleep(3 * ttl)
		f.between("drops", f.sent("Drop"), 10, 60)
		f.equal("open claims", f.store.Claims.Load(), int64(0))
	})
}
