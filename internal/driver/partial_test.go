package driver_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

// partlyFailingStore is a store on which the requests of a crowd meet a fault. A Try meets it unless only
// renewals are to.
type partlyFailingStore struct {
	driver.Store
	fault        fault
	onlyRenewals bool
}

type failingClaim struct {
	driver.Claim
	store partlyFailingStore
}

func (s partlyFailingStore) Claim(r contract.Request, wake func()) driver.Claim {
	c := s.Store.Claim(r, wake)
	if strings.HasPrefix(r.Name, "crowd/") {
		return failingClaim{c, s}
	}
	return c
}

func (c failingClaim) Try(ctx context.Context) (driver.Turn, error) {
	if c.store.onlyRenewals {
		return c.Claim.Try(ctx)
	}
	return driver.Turn{}, c.store.fault(ctx, nil)
}

func (c failingClaim) Renew(ctx context.Context) (time.Duration, error) {
	return 0, c.store.fault(ctx, nil)
}

// Faults: F105.
func TestLeasesThatFailCostNoOther(t *testing.T) {
	for _, failing := range []int{30, 300} {
		run(t, func(f *fixture) {
			f.b = driver.New(partlyFailingStore{f.store, fails(errDown), true}, f.config)
			f.acquire()
			f.request.TTL = time.Minute
			f.holdMany(failing)
			time.Sleep(time.Minute)
			f.equal("losses", len(f.lost), 0)
		})
	}
}

func TestAFailedRenewalIsRepeatedBesideAFewLeasesThatFail(t *testing.T) {
	run(t, func(f *fixture) {
		f.b = driver.New(partlyFailingStore{f.store, fails(errDown), true}, f.config)
		f.request.TTL = time.Minute
		f.holdMany(60)
		time.Sleep(30 * time.Second)
		f.request.TTL = ttl
		f.acquire()
		f.next(1, "Renew", fails(errDown))
		time.Sleep(ttl)
		f.equal("losses", len(f.lost), 0)
	})
}

func TestNamesThatFailHoldUpNoOther(t *testing.T) {
	for _, failure := range []fault{fails(errDown), hangs} {
		run(t, func(f *fixture) {
			f.b = driver.New(partlyFailingStore{f.store, failure, false}, f.config)
			request, done := f.request, make(chan struct{})
			go func() {
				defer close(done)
				f.crowd(100, func(request contract.Request) { _, _ = f.b.Acquire(f.Context(), request) })
			}()
			time.Sleep(4 * time.Second) // the first tries have ended
			// Each answer lets all failing callers retry at once, which must not delay the next caller.
			for range 4 {
				time.Sleep(time.Second)
				synctest.Wait()
				l, err := f.b.Acquire(f.Context(), request)
				f.is(err, nil)
				f.is(l.Release(f.Context()), nil)
			}
			f.took(8*time.Second, 8*time.Second)
			<-done
		})
	}
}

func TestABreakIsHeardAfterAnExtendThatWasCancelled(t *testing.T) {
	run(t, func(f *fixture) {
		l := f.acquire()
		f.next(1, "Renew", hangs)
		ctx, cancel := context.WithCancel(f.Context())
		time.AfterFunc(time.Millisecond, cancel)
		f.is(l.Extend(ctx), context.Canceled)
		f.is(f.b.Break(f.Context(), name, true), nil)
		f.is(<-f.lost, lockerr.ErrLost)
		f.took(0, 50*time.Millisecond)
	})
}

func TestAnOverloadedStoreRefusesATryAndDelaysADrop(t *testing.T) {
	run(t, func(f *fixture) {
		f.next(1, "Try", fails(lockerr.ErrOverloaded))
		f.refused(f.Context(), lockerr.ErrOverloaded)
		f.next(1, "Drop", fails(lockerr.ErrOverloaded))
		f.is(f.acquire().Release(f.Context()), nil)
		f.entries(0)
	})
}
