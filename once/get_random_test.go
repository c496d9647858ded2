package once_test

import (
	"context"
	"errors"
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

// Two types of value, each of which names the lock that it was loaded under.
type (
	page  string
	token string
)

// failedLoad is the error or the panic of a load or a look, and names what it was for.
type failedLoad string

func (e failedLoad) Error() string { return string(e) }

// cacheReferee is a referee for the callers of one name of Get.
type cacheReferee struct {
	*referee
	name string
	// faults has the faults of all names, and the Lockers that were closed.
	faults *faults
}

type faults struct {
	referees []*referee
	closed   sync.Map // *process
}

func (f *faults) cutOff(d time.Duration, ps ...*process) {
	for _, r := range f.referees {
		r.cutOff(d, ps...)
	}
}

// The bubble fails the test if a goroutine is left.
func TestRandomFaultsOfGet(t *testing.T) {
	for seed := range testaid.Sample(*seeds) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			cryptotest.SetGlobalRandom(t, seed)
			onEachStore(t, func(t *testing.T, s *store) {
				rnd := rand.New(rand.NewPCG(seed, 0))
				ps, f := s.openMany(2+rnd.IntN(4)), &faults{}
				var names []cacheReferee
				for i := range 2 {
					names = append(names, cacheReferee{newReferee(t), fmt.Sprint(name, i), f})
					f.referees = append(f.referees, names[i].referee)
				}
				var wg, watchers sync.WaitGroup
				after := func(d time.Duration, f func()) { wg.Go(func() { pass(d); f() }) }
				for round := range 4 {
					within := func(d time.Duration) time.Duration { return time.Duration(round)*15*time.Second + upTo(rnd, d) }
					for _, r := range names {
						after(within(1), r.evict)
						after(within(2*time.Second), r.evict)
					}
					for i := range 60 {
						r, p, own := names[rnd.IntN(len(names))], ps[rnd.IntN(len(ps))], rnd.Uint64()
						call := []func(cacheReferee, int, *process, uint64){randomGet[page], randomGet[token]}[rnd.IntN(2)]
						after(within(2*time.Second), func() { call(r, 60*round+i, p, own) })
					}
					if lasts := upTo(rnd, 12*time.Second); rnd.IntN(4) == 0 {
						after(within(2*time.Second), func() { f.cutOff(lasts, ps...) })
					}
					if p := ps[rnd.IntN(len(ps))]; rnd.IntN(4) == 0 {
						after(within(2*time.Second), func() {
							f.closed.Store(p, true)
							_ = p.Close(t.Context()) // fails for a process that is cut off
						})
					}
				}
				ended := make(chan struct{})
				for _, r := range names {
					watchers.Go(func() { r.watch(ended) })
				}
				wg.Wait()
				close(ended)
				watchers.Wait()
			})
		})
	}
}

// randomGet makes one call with a random limit and a random fate, and checks its outcome.
func randomGet[T page | token](r cacheReferee, id int, p *process, seed uint64) {
	ctx, o, cancel := randomLimit(r.t.Context(), rand.New(rand.NewPCG(seed, 0)))
	defer cancel()
	o.Timeout = 450 * ms
	want := T(fmt.Sprintf("%s as a %T", r.name, T("")))
	failure := failedLoad(want)
	lookRnd, loadRnd := rand.New(rand.NewPCG(seed, 1)), rand.New(rand.NewPCG(seed, 2))
	look := func(context.Context) (value T, found bool, err error) {
		var takes time.Duration
		r.locked(func() { takes, err = upTo(lookRnd, 3*ms), []error{failure, nil}[min(lookRnd.IntN(50), 1)] })
		pass(takes)
		r.locked(func() { found = r.exists })
		if found {
			value = want
		}
		return value, found, err
	}
	load := func(ctx context.Context, l *redlock.Lease) (T, error) {
		defer r.beginWork(l)()
		if err := memstore.Delay(ctx, upTo(loadRnd, 500*ms)); err != nil {
			return "", err
		}
		switch loadRnd.IntN(12) {
		case 0, 1, 2:
			return "", failure
		case 3:
			panic(failure)
		case 4:
			r.faults.cutOff(3*shortTTL, p)
			pass(3 * shortTTL)
			if !errors.Is(context.Cause(l.Context()), redlock.ErrLost) { // Close came first, or another outage ended early
				return "", failure
			}
			return "from a dead worker", nil
		}
		r.locked(func() { r.exists = true })
		return want, nil
	}

	began := time.Now()
	r.locked(func() { r.waiting[id] = began })
	defer r.locked(func() { delete(r.waiting, id) })
	defer func() {
		if value := recover(); value != nil && value != failure {
			r.t.Errorf("call %d for %s panicked with %v", id, want, value)
		}
	}()
	got, err := once.Get(ctx, p.Locker, r.name, o, look, load)
	_, closed := r.faults.closed.Load(p)
	timedOut := errors.Is(err, context.DeadlineExceeded) && !errors.As(err, new(*redlock.QuorumError))
	excused := errors.Is(err, failure) || timedOut || closed && errors.Is(err, redlock.ErrClosed) || r.excuses(ctx, o, began, err)
	if err == nil && got != want || err != nil && (got != "" || !excused) {
		r.t.Errorf("call %d for %s returned %q, %v", id, want, got, err)
	}
}
