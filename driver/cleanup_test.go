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

	"example.com/redlock/backend"
	"example.com/redlock/driver"
)

// manyLeases is far more than the worker pool has workers.
const manyLeases = 1000

// loseMany takes manyLeases leases, and loses them in an outage. The store applies their renewals
// without an answer, so it still has them. It returns when all their releases are due.
func (r *rig) loseMany() {
	r.Helper()
	lost := r.holdMany(manyLeases)
	r.next(always, "Renew", losesReply)
	r.next(always, "Drop", fails(errDown))
	time.Sleep(r.request.TTL + time.Second)
	synctest.Wait()
	r.equal("leases lost", lost.Load(), int64(manyLeases))
}

// releaseBehindMany releases lease in an outage, in the middle of manyLeases with a TTL of 5 * ttl.
// The earlier half takes all workers, and the later half goes ahead of lease in the queue.
func (r *rig) releaseBehindMany(lease backend.Lease) {
	r.Helper()
	crowd := make([]backend.Lease, manyLeases)
	for i := range crowd {
		l, err := r.b.Acquire(r.Context(), backend.Request{Name: fmt.Sprint("crowd/", i), TTL: 5 * ttl})
		r.is(err, nil)
		crowd[i] = l
	}
	r.next(always, "Drop", fails(errDown))
	var releases sync.WaitGroup
	for _, l := range slices.Insert(crowd, manyLeases/2, lease) {
		releases.Go(func() { _ = l.Release(r.Context()) })
		time.Sleep(time.Nanosecond) // they give up, and join the queue, in this order
	}
	releases.Wait()
}

// crowdEntries counts what the store has under the names of loseMany.
func (r *rig) crowdEntries() (n int) {
	for i := range manyLeases {
		n += r.store.Entries(fmt.Sprint("crowd/", i))
	}
	return n
}

// Faults: F104.
func TestLostLeasesShareTheGoroutinesOfTheirReleases(t *testing.T) {
	run(t, func(r *rig) {
		before := runtime.NumGoroutine()
		r.loseMany()
		r.between("new goroutines", runtime.NumGoroutine()-before, 1, manyLeases/2)
	})
}

func TestQueuedReleasesAreSentWhenTheStoreIsBack(t *testing.T) {
	run(t, func(r *rig) {
		r.loseMany()
		r.equal("entries in the outage", r.crowdEntries(), manyLeases)
		r.next(0, "Drop", nil)
		time.Sleep(time.Second)
		r.equal("entries after it", r.crowdEntries(), 0)
		r.equal("open claims", r.store.Claims.Load(), int64(0))
	})
}

func TestAQueuedReleaseEndsInTimeBehindLongerOnes(t *testing.T) {
	run(t, func(r *rig) {
		r.releaseBehindMany(r.acquire())
		r.equal("open claims with the short one", r.store.Claims.Load(), int64(manyLeases+1))
		time.Sleep(2 * ttl)
		r.equal("open claims after its TTL", r.store.Claims.Load(), int64(manyLeases))
	})
}

func TestCloseEndsQueuedReleases(t *testing.T) {
	run(t, func(r *rig) {
		r.loseMany()
		r.is(r.b.Close(r.Context()), nil)
		synctest.Wait()
		r.equal("open claims", r.store.Claims.Load(), int64(0))
	})
}

// undroppable is a store on which every Drop of a crowd fails.
type undroppable struct{ driver.Store }

type undroppableClaim struct{ driver.Claim }

func (s undroppable) Claim(r backend.Request, wake func()) driver.Claim {
	c := s.Store.Claim(r, wake)
	if strings.HasPrefix(r.Name, "crowd/") {
		return undroppableClaim{c}
	}
	return c
}

func (undroppableClaim) Drop(context.Context) error { return errDown }

// Faults: F105.
func TestReleasesThatKeepFailingStarveNoOther(t *testing.T) {
	run(t, func(r *rig) {
		r.b = driver.New(undroppable{r.store}, r.config)
		r.request.TTL = 5 * ttl
		r.releaseBehindMany(r.acquire())
		r.entries(1)
		r.next(0, "Drop", nil)
		for range 100 { // other callers show that the store is up
			other, err := r.b.Acquire(r.Context(), backend.Request{Name: "other", TTL: ttl})
			r.is(err, nil)
			r.is(other.Release(r.Context()), nil)
			time.Sleep(100 * time.Millisecond)
		}
		r.entries(0)
	})
}

// Faults: F105.
func TestANewReleaseGoesAheadOfThoseThatKeepFailing(t *testing.T) {
	run(t, func(r *rig) {
		r.b = driver.New(undroppable{r.store}, r.config)
		r.request.TTL = 5 * ttl
		r.loseMany()
		r.is(r.acquire().Release(r.Context()), backend.ErrNoQuorum)
		r.next(0, "Drop", nil)
		_, err := r.b.Acquire(r.Context(), backend.Request{Name: "other", TTL: 5 * ttl}) // the only answer
		r.is(err, nil)
		time.Sleep(time.Second)
		r.entries(0)
	})
}

// A claim on ZooKeeper outlasts its TTL, so without this release the name waits for the janitor.
func TestAnExpiredLeaseIsReleasedAmongReleasesThatKeepFailing(t *testing.T) {
	run(t, func(r *rig) {
		r.b = driver.New(undroppable{r.store}, r.config)
		r.request.TTL = 5 * ttl
		r.loseMany()
		r.next(0, "Drop", nil)
		r.request.TTL = ttl
		r.request.NoRenew = true
		r.acquire()
		time.Sleep(ttl + time.Second)
		r.equal("drops", r.sent("Drop"), 1)
	})
}

func TestALowLimitOnRequestsDoesNotHideAnOutageFromReleases(t *testing.T) {
	run(t, func(r *rig) {
		r.boundTries(1)
		r.request.TTL = 5 * ttl
		r.loseMany()
		before := r.sent("Drop")
		time.Sleep(2 * ttl)
		probes := int(2 * ttl / (200 * time.Millisecond))
		r.between("drops", r.sent("Drop")-before, 1, probes+1)
	})
}

func TestTheLastRequestOfAReleaseHasItsWholeTimeout(t *testing.T) {
	run(t, func(r *rig) {
		r.acquire()
		r.next(always, "Renew", fails(errDown))
		r.next(always, "Drop", func(ctx context.Context, _ func() error) error {
			deadline, _ := ctx.Deadline()
			r.equal("the time for a request", time.Until(deadline), ttl/4)
			return errDown
		})
		time.Sleep(3 * ttl)
		r.between("drops", r.sent("Drop"), 10, 60)
		r.equal("open claims", r.store.Claims.Load(), int64(0))
	})
}
