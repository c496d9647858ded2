package recovery_test

import (
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testutil/testaid"
)

var (
	loads     = flag.Uint64("loads", 0, "the number of loads of each family")
	firstLoad = flag.Uint64("first-load", 0, "the seed of the first load of each family")
)

const (
	// No load may be served worse than leastRatio of the plain queue. Those below goodRatio are counted.
	leastRatio = 0.6
	goodRatio  = 0.9
)

// TestLoads is the benchmark of the overload rule. With -v, it reports on each family.
func TestLoads(t *testing.T) {
	if *loads == 0 {
		t.Skip("it runs only with -loads")
	}
	for _, f := range families {
		t.Run(f.name, func(t *testing.T) {
			t.Parallel()
			var s summary
			for seed := *firstLoad; seed < *firstLoad+*loads; seed++ {
				m := f.mix(seed)
				got, plain := play(t, m), playIn(t, m, plainQueue)
				ratio := worstRatio(got.tallies, plain.tallies)
				if ratio < leastRatio {
					t.Errorf("no recovery: callers finish %v instead of %v in %v", got.tallies, plain.tallies, m)
				}
				s.add(ratio, got, plain)
			}
			t.Log(s)
		})
	}
}

// worstRatio returns the lowest ratio of the calls that a class finishes to those that it finishes in the plain queue.
// Two calls are added to each count, because a few calls may end just outside the measurement.
func worstRatio(got, plain []tally) float64 {
	ratios := make([]float64, len(plain))
	for i := range ratios {
		ratios[i] = float64(got[i].finished+2) / float64(plain[i].finished+2)
	}
	return slices.Min(ratios)
}

// summary adds up the results of a family.
type summary struct {
	loads, notGood                int
	worstRatio                    float64
	utilisation, plainUtilisation float64
}

func (s *summary) add(ratio float64, got, plain measurement) {
	if s.loads == 0 || ratio < s.worstRatio {
		s.worstRatio = ratio
	}
	if ratio < goodRatio {
		s.notGood++
	}
	s.loads++
	s.utilisation += got.utilisation
	s.plainUtilisation += plain.utilisation
}

func (s summary) String() string {
	n := float64(s.loads)
	return fmt.Sprintf("%d of %d loads are below %v of the plain queue, and the worst has %.2f; finished work is %.2f of the capacity, against %.2f",
		s.notGood, s.loads, goodRatio, s.worstRatio, s.utilisation/n, s.plainUtilisation/n)
}

// Workers keep the wait so close to the requests' deadline that the plain queue loses a few requests. If each of those
// misses halved the limit, the workers would get nearly all turns.
func TestAFewLateRequestsDoNotKeepTheLimitLow(t *testing.T) {
	if testaid.RaceDetector {
		t.Skip(tooSlowWithRace)
	}
	lock, slots := withDo(hot, redlock.Exclusive), semaphoreOf(2)
	for _, c := range []struct {
		kind    kind
		lock    lockFunc
		workers int
		work    time.Duration
	}{{plainLock, lock, 16, 51 * ms}, {slots, slots.lock, 18, 100 * ms}} {
		t.Run(c.kind.name, func(t *testing.T) {
			m := mix{kind: c.kind, lockers: 2, period: 2 * period, disturbance: slowHolderThen(period), classes: []class{
				{name: "requests", lock: c.lock, lockers: []int{0}, load: 0.09 / float64(c.kind.slots), work: 5 * ms, deadline: time.Second},
				{name: "workers", lock: c.lock, lockers: []int{1}, workers: c.workers, work: c.work, distribution: uniform},
			}}
			onBothEngines(t, m, func(t *testing.T, m mix) {
				got, plain := play(t, m).tallies[0], playIn(t, m, plainQueue).tallies[0]
				t.Logf("the plain queue finishes %v, and the limit %v", plain, got)
				for _, fault := range finishesLess("the requests", got, plain, leastRatio) {
					t.Error("no recovery:", fault)
				}
			})
		})
	}
}
