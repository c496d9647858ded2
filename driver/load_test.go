package driver_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
)

const roundTrip = 20 * time.Millisecond

// meter is a way that takes a round trip, and notes how many requests were on it at once.
type meter struct {
	mu        sync.Mutex // guards what follows
	now, most int
}

func (m *meter) add(n int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.now += n
	m.most = max(m.most, m.now)
}

func (m *meter) way(_ context.Context, arrive func() error) error {
	m.add(1)
	defer m.add(-1)
	time.Sleep(roundTrip)
	return arrive()
}

// crowd runs do for n requests with names of their own, side by side, and waits for all.
func (r *rig) crowd(n int, do func(backend.Request)) {
	var all sync.WaitGroup
	for i := range n {
		request := r.request
		request.Name = fmt.Sprint("crowd/", i)
		all.Go(func() { do(request) })
	}
	all.Wait()
}

// holdMany takes n leases, and returns the count of those that were lost.
func (r *rig) holdMany(n int) *atomic.Int64 {
	var lost atomic.Int64
	r.crowd(n, func(request backend.Request) {
		request.Lost = func(error) { lost.Add(1) }
		if _, err := r.b.Acquire(r.Context(), request); err != nil {
			r.Error(err)
		}
	})
	return &lost
}

func (r *rig) between(what string, got, least, most int) {
	r.Helper()
	if got < least || got > most {
		r.Errorf("%s: %d, want %d to %d", what, got, least, most)
	}
}

func TestTriesAndDropsAreBounded(t *testing.T) {
	run(t, func(r *rig) {
		var tries, drops meter
		r.next(always, "Try", tries.way)
		r.next(always, "Drop", drops.way)
		r.crowd(400, func(request backend.Request) {
			l, err := r.b.Acquire(r.Context(), request)
			if err == nil {
				time.Sleep(time.Until(r.begun.Add(time.Second)))
				err = l.Release(r.Context())
			}
			if err != nil {
				r.Error(err)
			}
		})
		r.equal("tries at once", tries.most, 64)
		r.equal("drops at once", drops.most, 256)
	})
}

// Faults: F103.
func TestAQueueIsNoOutageAndHoldersAndWaitersPassIt(t *testing.T) {
	run(t, func(r *rig) {
		r.boundTries(1)
		holder := r.acquire()
		served := make(chan time.Time, 1)
		go func() {
			_, _ = r.b.Acquire(r.Context(), r.request)
			served <- time.Now()
		}()
		synctest.Wait()
		r.next(always, "Try", new(meter).way)
		time.AfterFunc(2*ttl, func() { _ = holder.Release(r.Context()) })
		r.request.NoRenew, r.request.MaxAttempts = true, 1
		r.holdMany(int(3 * ttl / roundTrip))
		r.equal("the hand-over", (<-served).Sub(r.begun) <= 2*ttl+2*roundTrip, true)
		r.equal("losses", len(r.lost), 0)
	})
}

func TestACallerThatGivesUpInTheQueueSendsNothing(t *testing.T) {
	run(t, func(r *rig) {
		r.boundTries(1)
		r.next(1, "Try", answersAfter(2*time.Second))
		go r.holdMany(1)
		synctest.Wait()
		ctx, cancel := context.WithTimeout(r.Context(), time.Second)
		defer cancel()
		err := r.refused(ctx, backend.ErrOverloaded)
		r.is(err, context.DeadlineExceeded)
		r.took(time.Second, time.Second)
		r.equal("is an outage", errors.Is(err, backend.ErrNoQuorum), false)
		r.equal("may be held", backend.MayBeHeld(err), false)
		r.equal("requests", r.sent("Try")+r.sent("Drop"), 1)
		time.Sleep(time.Second)
		synctest.Wait()
	})
}

func TestOverloadWithDeadlinesStillServes(t *testing.T) {
	run(t, func(r *rig) {
		const lasts = 5 * time.Second
		r.boundTries(1)
		r.next(always, "Try", new(meter).way)
		var served atomic.Int64
		var all sync.WaitGroup
		for i := 0; time.Since(r.begun) < lasts; i++ { // ten times what the store can do
			request := r.request
			request.Name, request.NoRenew, request.Lost = fmt.Sprint(i), true, nil
			all.Go(func() {
				ctx, cancel := context.WithTimeout(r.Context(), 10*roundTrip)
				defer cancel()
				if _, err := r.b.Acquire(ctx, request); err == nil {
					served.Add(1)
				}
			})
			time.Sleep(roundTrip / 10)
		}
		all.Wait()
		r.between("callers served", int(served.Load()), int(lasts/roundTrip)*9/10, always)
	})
}

// Faults: F104.
func TestAnOutageCostsFewRequests(t *testing.T) {
	for _, f := range []fault{fails(errDown), losesReply} {
		run(t, func(r *rig) {
			lost := r.holdMany(400)
			for _, request := range []string{"Try", "Renew", "Drop"} {
				r.next(always, request, f)
			}
			r.refused(r.Context(), backend.ErrNoQuorum)
			r.crowd(400, func(request backend.Request) {
				if _, err := r.b.Acquire(r.Context(), request); !errors.Is(err, backend.ErrNoQuorum) {
					r.Errorf("got error %v, want an outage", err)
				}
			})
			r.equal("leases lost", lost.Load(), int64(400))
			probes := int(time.Since(r.begun) / (200 * time.Millisecond))
			r.between("requests", r.sent("Try")+r.sent("Renew")+r.sent("Drop"), 20, 3*400+3*probes) // first renewals, tries and undos
		})
	}
}

func TestAllLeasesAreRenewedWhenAProbeIsAnswered(t *testing.T) {
	for _, f := range []fault{fails(errDown), hangs} {
		run(t, func(r *rig) {
			lost := r.holdMany(400)
			r.next(always, "Renew", f)
			time.Sleep(ttl - 4*time.Second)
			r.next(0, "Renew", nil)
			time.Sleep(ttl)
			r.equal("leases lost", lost.Load(), int64(0))
		})
	}
}

func TestTriesThatFailDoNotHoldUpRenewals(t *testing.T) {
	run(t, func(r *rig) {
		r.acquire()
		r.next(always, "Try", fails(errDown))
		r.next(always, "Drop", fails(errDown))
		for time.Since(r.begun) < 3*ttl {
			r.crowd(200, func(request backend.Request) { _, _ = r.b.Acquire(r.Context(), request) })
		}
		r.equal("losses", len(r.lost), 0)
	})
}

func TestOneLeaseThatFailsAmongOthersDoesNotSpin(t *testing.T) {
	run(t, func(r *rig) {
		r.acquire()
		r.next(always, "Renew", func(context.Context, func() error) error {
			other := backend.Request{Name: "other", TTL: ttl}
			if l, err := r.b.Acquire(r.Context(), other); err == nil { // the store answers meanwhile
				_ = l.Release(r.Context())
			}
			r.store.Wake(name)
			return errDown
		})
		r.is(<-r.lost, backend.ErrLost)
		r.between("renewals", r.sent("Renew"), 10, 50)
	})
}

func TestACrowdHearsOfASilentStoreInTime(t *testing.T) {
	run(t, func(r *rig) {
		r.next(always, "Try", hangs)
		r.request.MaxAttempts = 1
		r.crowd(400, func(request backend.Request) {
			if _, err := r.b.Acquire(r.Context(), request); !errors.Is(err, backend.ErrNoQuorum) {
				r.Errorf("got error %v, want an outage", err)
			}
		})
		r.took(ttl/4, ttl+time.Second)
	})
}

func TestTheConnectWaitBoundsACrowd(t *testing.T) {
	run(t, func(r *rig) {
		r.next(always, "Try", hangs)
		r.request.TTL = time.Minute
		r.crowd(400, func(request backend.Request) { _, _ = r.b.Acquire(r.Context(), request) })
		r.took(10*time.Second, 15*time.Second)
	})
}

func TestResumeAndDoctorPassTheQueue(t *testing.T) {
	run(t, func(r *rig) {
		r.boundTries(1)
		handle, err := r.acquire().Handle()
		r.is(err, nil)
		r.next(1, "Try", answersAfter(time.Second))
		go r.holdMany(1)
		synctest.Wait()
		_, err = r.b.Resume(r.Context(), handle, r.request)
		r.is(err, nil)
		_, err = r.b.Doctor(r.Context())
		r.is(err, nil)
		r.took(0, 0)
		time.Sleep(time.Second)
		synctest.Wait()
	})
}

func TestAShortWaitUnderOverloadIsNoOutage(t *testing.T) {
	run(t, func(r *rig) {
		r.boundTries(1)
		r.next(always, "Try", func(ctx context.Context, arrive func() error) error {
			time.Sleep(100 * time.Millisecond)
			return cmp.Or(ctx.Err(), arrive())
		})
		r.request.Wait, r.request.NoRenew, r.request.Lost = 50*time.Millisecond, true, nil
		r.crowd(20, func(request backend.Request) {
			if _, err := r.b.Acquire(r.Context(), request); err != nil && !errors.Is(err, backend.ErrOverloaded) {
				r.Error(err)
			}
		})
	})
}
