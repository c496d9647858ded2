package driver_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/driver"
)

// partly is a store on which the requests of a crowd meet a fault. A Try meets it unless only
// renewals are to.
type partly struct {
	driver.Store
	fault        fault
	onlyRenewals bool
}

type failingClaim struct {
	driver.Claim
	store partly
}

func (s partly) Claim(r backend.Request, wake func()) driver.Claim {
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
		run(t, func(r *rig) {
			r.b = driver.New(partly{r.store, fails(errDown), true}, r.config)
			r.acquire()
			r.request.TTL = time.Minute
			r.holdMany(failing)
			time.Sleep(time.Minute)
			r.equal("losses", len(r.lost), 0)
		})
	}
}

func TestAFailedRenewalIsRepeatedBesideAFewLeasesThatFail(t *testing.T) {
	run(t, func(r *rig) {
		r.b = driver.New(partly{r.store, fails(errDown), true}, r.config)
		r.request.TTL = time.Minute
		r.holdMany(60)
		time.Sleep(30 * time.Second)
		r.request.TTL = ttl
		r.acquire()
		r.next(1, "Renew", fails(errDown))
		time.Sleep(ttl)
		r.equal("losses", len(r.lost), 0)
	})
}

func TestNamesThatFailHoldUpNoOther(t *testing.T) {
	for _, f := range []fault{fails(errDown), hangs} {
		run(t, func(r *rig) {
			r.b = driver.New(partly{r.store, f, false}, r.config)
			request, done := r.request, make(chan struct{})
			go func() {
				defer close(done)
				r.crowd(100, func(request backend.Request) { _, _ = r.b.Acquire(r.Context(), request) })
			}()
			time.Sleep(7 * time.Second)
			synctest.Wait()
			l, err := r.b.Acquire(r.Context(), request)
			r.is(err, nil)
			r.is(l.Release(r.Context()), nil)
			r.took(7*time.Second, 7*time.Second)
			<-done
		})
	}
}

func TestABreakIsHeardAfterAnExtendThatWasCancelled(t *testing.T) {
	run(t, func(r *rig) {
		l := r.acquire()
		r.next(1, "Renew", hangs)
		ctx, cancel := context.WithCancel(r.Context())
		time.AfterFunc(time.Millisecond, cancel)
		r.is(l.Extend(ctx), context.Canceled)
		r.is(r.b.Break(r.Context(), name, true), nil)
		r.is(<-r.lost, backend.ErrLost)
		r.took(0, 50*time.Millisecond)
	})
}

func TestAnOverloadedStoreRefusesATryAndDelaysADrop(t *testing.T) {
	run(t, func(r *rig) {
		r.next(1, "Try", fails(backend.ErrOverloaded))
		r.refused(r.Context(), backend.ErrOverloaded)
		r.next(1, "Drop", fails(backend.ErrOverloaded))
		r.is(r.acquire().Release(r.Context()), nil)
		r.entries(0)
	})
}
