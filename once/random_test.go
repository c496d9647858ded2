package once_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/cryptotest"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testutil/memstore"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/once"
)

var seeds = flag.Uint64("seeds", 30, "the number of runs of each random test on each store")

const (
	shortTTL = 2 * time.Second
	// faultLingers is how long a lease or a place in the queue may outlast a fault, including the wait for a reconnect.
	faultLingers = 8 * time.Second
)

// referee follows a random run from inside done and work, so it shares no state with the code under test.
type referee struct {
	t *testing.T

	mu sync.Mutex // guards what follows
	// exists is set while the result exists.
	exists bool
	// workers has the leases of the running calls of work.
	workers map[*redlock.Lease]bool
	// waiting has the time at which each current call began.
	waiting map[int]time.Time
	// activeAt is when work last ran, and calmAt is when the last fault stops having an effect.
	activeAt, calmAt time.Time
}

func newReferee(t *testing.T) *referee {
	return &referee{t: t, workers: map[*redlock.Lease]bool{}, waiting: map[int]time.Time{}}
}

// The seed decides the callers, the faults and the library's random numbers. The order of goroutines that wake together still varies.
func TestRandomFaults(t *testing.T) {
	for seed := range testaid.Sample(*seeds) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			cryptotest.SetGlobalRandom(t, seed)
			onEachStore(t, func(t *testing.T, s *store) {
				rnd := rand.New(rand.NewPCG(seed, 0))
				ps := s.openMany(2 + rnd.IntN(4))
				r := newReferee(t)
				var wg sync.WaitGroup
				after := func(d time.Duration, f func()) { wg.Go(func() { pass(d); f() }) }
				for round := range 4 {
					begin := time.Duration(round) * 15 * time.Second
					after(begin, r.evict)
					after(begin+upTo(rnd, 2*time.Second), r.evict)
					for i := range 30 {
						p, own := ps[rnd.IntN(len(ps))], rand.New(rand.NewPCG(seed, rnd.Uint64()))
						after(begin+upTo(rnd, 2*time.Second), func() { r.call(30*round+i, p, own) })
					}
					if lasts := upTo(rnd, 12*time.Second); rnd.IntN(4) == 0 {
						after(begin+upTo(rnd, 2*time.Second), func() { r.cutOff(lasts, ps...) })
					}
				}
				ended := make(chan struct{})
				go func() { wg.Wait(); close(ended) }()
				r.watch(ended)
			})
		})
	}
}

func upTo(rnd *rand.Rand, d time.Duration) time.Duration {
	return time.Duration(1 + rnd.Int64N(int64(d)))
}

func (r *referee) locked(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
}

func (r *referee) evict() { r.locked(func() { r.exists = false }) }

// cutOff is an outage for the given processes. To the others, a worker that is cut off for longer than its TTL is dead.
func (r *referee) cutOff(d time.Duration, ps ...*process) {
	r.locked(func() {
		if end := time.Now().Add(d + faultLingers); end.After(r.calmAt) {
			r.calmAt = end
		}
	})
	for _, p := range ps {
		p.cut.Store(true)
		time.AfterFunc(d, func() { p.cut.Store(false) })
	}
}

// randomLimit returns the context and the options of a caller that may stop waiting.
func randomLimit(parent context.Context, rnd *rand.Rand) (context.Context, *once.Options, context.CancelFunc) {
	o := &once.Options{TTL: shortTTL}
	limit, kind := upTo(rnd, time.Second), rnd.IntN(8)
	if kind == 3 || kind == 4 {
		ctx, cancel := context.WithTimeout(parent, limit)
		return ctx, o, cancel
	}
	ctx, cancel := context.WithCancel(parent)
	switch kind {
	case 0:
		o.Wait = limit
	case 1:
		o.Wait = redlock.NoWait
	case 2:
		time.AfterFunc(limit, cancel)
	}
	return ctx, o, cancel
}

// excuses reports whether a caller's limit or a fault accounts for its error.
func (r *referee) excuses(ctx context.Context, o *once.Options, began time.Time, err error) bool {
	var faulty bool
	r.locked(func() { faulty = began.Before(r.calmAt) })
	return ctx.Err() != nil && errors.Is(err, ctx.Err()) || o.Wait != 0 && errors.Is(err, redlock.ErrHeld) ||
		faulty && (errors.Is(err, redlock.ErrNoQuorum) || errors.Is(err, redlock.ErrLost))
}

// call makes one call with a random limit and a random fate, and checks its outcome.
func (r *referee) call(id int, p *process, rnd *rand.Rand) {
	ctx, o, cancel := randomLimit(r.t.Context(), rnd)
	defer cancel()
	own := errors.New("the caller's own failure")
	var found, missedUnderLock, worked, succeeded bool
	done := func(ctx context.Context) (bool, error) {
		pass(upTo(rnd, 3*ms))
		if rnd.IntN(50) == 0 {
			return false, own
		}
		r.locked(func() { found = r.exists })
		missedUnderLock = !found && p.Holds(ctx, name)
		return found, nil
	}
	work := func(ctx context.Context, l *redlock.Lease) error {
		if worked || !missedUnderLock {
			r.t.Errorf("call %d works again, or without having looked under the lock", id)
		}
		worked = true
		defer r.beginWork(l)()
		if err := memstore.Delay(ctx, upTo(rnd, 500*ms)); err != nil {
			return err
		}
		switch rnd.IntN(12) {
		case 0, 1, 2:
			return own
		case 3:
			panic(own)
		case 4:
			r.cutOff(3*shortTTL, p)
			return errors.Join(own, memstore.Delay(ctx, 3*shortTTL))
		}
		r.locked(func() { r.exists = true })
		succeeded = true
		return nil
	}

	began := time.Now()
	r.locked(func() { r.waiting[id] = began })
	defer r.locked(func() { delete(r.waiting, id) })
	defer func() {
		if value := recover(); value != nil && value != own {
			panic(value)
		}
	}()
	ran, err := once.Do(ctx, p.Locker, name, o, done, work)
	excused := errors.Is(err, own) || r.excuses(ctx, o, began, err)
	if ran != worked || err == nil && !found && !succeeded || err != nil && (found || !excused) {
		r.t.Errorf("call %d returned %v, %v; found %v, worked %v, succeeded %v", id, ran, err, found, worked, succeeded)
	}
}

// beginWork records a worker, and checks that it is the only one whose lease has not ended.
func (r *referee) beginWork(l *redlock.Lease) (end func()) {
	r.locked(func() {
		for other := range r.workers {
			if other.Context().Err() == nil {
				r.t.Error("two callers work at once")
			}
		}
		r.workers[l] = true
	})
	return func() {
		r.locked(func() {
			delete(r.workers, l)
			r.activeAt = time.Now()
		})
	}
}

// watch checks until the run has ended that no caller waits for long without a worker or a fault.
func (r *referee) watch(ended <-chan struct{}) {
	const longestIdle = 100 * ms
	for {
		select {
		case <-ended:
			return
		case <-time.After(longestIdle / 4):
		}
		r.locked(func() {
			for id, began := range r.waiting {
				if idle := min(time.Since(began), time.Since(r.activeAt), time.Since(r.calmAt)); len(r.workers) == 0 && idle > longestIdle {
					r.t.Fatalf("call %d has waited for %v while no caller works", id, idle)
				}
			}
		})
	}
}
