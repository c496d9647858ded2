package driver_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

// slowAnswer is within every timeout, but two in a row are not.
const slowAnswer = 2 * time.Second

func answersSlowly(ctx context.Context, arrive func() error) error {
	select {
	case <-time.After(slowAnswer):
		return arrive()
	case <-ctx.Done():
		return ctx.Err()
	}
}

// inBatches sends each request through a Batcher, with so many in flight.
func inBatches(parallel int, way fault) fault {
	b := driver.NewBatcher(1, parallel, func(ctx context.Context, arrive []func() error) ([]error, error) {
		return []error{way(ctx, arrive[0])}, nil
	})
	return func(ctx context.Context, arrive func() error) error {
		answer, err := b.Do(ctx, arrive)
		return errors.Join(answer, err)
	}
}

// onOneConnection makes requests wait for each other in the store.
func onOneConnection(way fault) fault {
	busy := make(chan struct{}, 1)
	return func(ctx context.Context, arrive func() error) error {
		leave := driver.Queued(ctx)
		defer leave()
		select {
		case busy <- struct{}{}:
			defer func() { <-busy }()
			leave()
			return way(ctx, arrive)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// burst is many calls of one kind at once, which all have to pass one queue.
type burst struct {
	*fixture
	method string // of the store
	queue  string
	// besideRenewals has another lease renewed meanwhile, more often than any timeout.
	besideRenewals bool
}

const burstSize = 40

// eachBurst runs test for each kind of call in each kind of queue.
func eachBurst(t *testing.T, test func(burst)) {
	for _, method := range []string{"Try", "Renew", "Drop", "Keep", "Unkeep", "Inspect", "List", "Break"} {
		for _, queue := range []string{"limiter", "batcher", "store", "store behind batcher"} {
			t.Run(method+"/"+queue, func(t *testing.T) {
				run(t, func(f *fixture) { test(burst{fixture: f, method: method, queue: queue}) })
			})
		}
	}
}

// send makes the calls, whose requests go the given way, and returns the errors of those that have failed.
func (b burst) send(ctx context.Context, way fault) (errs []error) {
	switch b.queue {
	case "limiter":
		b.boundTries(1)
	case "batcher":
		way = inBatches(1, way)
	case "store":
		way = onOneConnection(way)
	default:
		way = inBatches(burstSize, onOneConnection(way))
	}
	if b.besideRenewals {
		_, err := b.b.Acquire(ctx, contract.Request{Name: "renewed", TTL: time.Second})
		b.is(err, nil)
	}
	b.request.TTL, b.request.MaxAttempts, b.request.Lost = 10*time.Minute, 1, nil
	b.next(always, b.method, way)
	var mu sync.Mutex // guards errs and leases
	var leases []contract.Lease
	b.crowd(burstSize, func(r contract.Request) {
		l, err := b.b.Acquire(ctx, r)
		if err == nil {
			err = b.call(ctx, l)
		}
		mu.Lock()
		defer mu.Unlock()
		if l != nil {
			leases = append(leases, l)
		}
		if err != nil {
			errs = append(errs, err)
		}
	})
	b.next(0, b.method, nil)
	for _, l := range leases {
		_ = l.Release(ctx)
	}
	return errs
}

func (b burst) call(ctx context.Context, l contract.Lease) (err error) {
	switch b.method {
	case "Renew":
		err = l.Extend(ctx)
	case "Drop":
		err = l.Release(ctx)
	case "Keep":
		err = l.Keep(ctx, time.Hour)
	case "Unkeep":
		err = l.Unkeep(ctx)
	case "Inspect":
		_, err = b.b.Inspect(ctx, name)
	case "List":
		_, err = b.b.List(ctx, "")
	case "Break":
		err = b.b.Break(ctx, name, true)
	}
	return err
}

func TestEveryCallOutlastsAQueueThatMoves(t *testing.T) {
	eachBurst(t, func(b burst) {
		for _, err := range b.send(b.Context(), answersSlowly) {
			b.is(err, nil)
		}
	})
}

func TestACallerWhoseTimeRunsOutInAQueueIsToldOfOverload(t *testing.T) {
	eachBurst(t, func(b burst) {
		// A try that has left the limiter is judged on its own, so its answer must come within the grace period.
		ctx, cancel := context.WithTimeout(b.Context(), 5*slowAnswer-time.Millisecond)
		defer cancel()
		overloaded := false
		for _, err := range b.send(ctx, answersSlowly) {
			b.is(err, context.DeadlineExceeded)
			b.equal(err.Error()+" is an outage", errors.Is(err, lockerr.ErrNoQuorum), false)
			overloaded = overloaded || errors.Is(err, lockerr.ErrOverloaded)
		}
		// Release ignores its context, and renewals bypass the limiter.
		exempt := b.method == "Drop" || (b.method == "Renew" && b.queue == "limiter")
		b.equal("overloaded", overloaded, !exempt)
	})
}

func TestAQueueDoesNotHideASilentStore(t *testing.T) {
	eachBurst(t, func(b burst) {
		if b.method == "Try" {
			b.next(always, "Drop", hangs) // an answer to an undo would be a sign of life
		}
		errs := b.send(b.Context(), hangs)
		b.equal("failed calls", len(errs), burstSize)
		for _, err := range errs {
			b.is(err, lockerr.ErrNoQuorum)
		}
		if b.method == "List" {
			b.took(time.Minute, time.Minute)
		} else {
			b.took(2*time.Second, 16*time.Second)
		}
	})
}

// So it is when renewals have their own connection, and the application has used up the pool for all else.
func TestRenewalsDoNotExcuseAQueueWhoseRequestsFail(t *testing.T) {
	eachBurst(t, func(b burst) {
		if b.method == "Renew" || b.method == "Try" { // a try waits in the limiter for as long as its caller allows
			return
		}
		b.besideRenewals = true
		errs := b.send(b.Context(), hangs)
		b.equal("failed calls", len(errs), burstSize)
		for _, err := range errs {
			b.is(err, lockerr.ErrNoQuorum)
		}
		if b.method == "List" {
			b.took(time.Minute, 2*time.Minute)
		} else {
			b.took(2*time.Second, 16*time.Second)
		}
	})
}

func TestTheQueueAfterAnOutageIsNoPartOfIt(t *testing.T) {
	run(t, func(f *fixture) {
		f.boundTries(1)
		f.next(always, "Try", fails(errDown))
		time.AfterFunc(time.Second, func() { f.next(always, "Try", answersSlowly) })
		f.holdMany(burstSize)
	})
}

func TestAQueuedKeepReturnsByTheDeadlineOfItsLease(t *testing.T) {
	run(t, func(f *fixture) {
		f.next(always, "Keep", inBatches(1, answersSlowly))
		f.request.NoRenew, f.request.Lost = true, nil
		f.crowd(burstSize, func(r contract.Request) {
			if l, err := f.b.Acquire(f.Context(), r); err == nil {
				_ = l.Keep(f.Context(), time.Hour)
			}
		})
		f.took(validity, validity)
	})
}
