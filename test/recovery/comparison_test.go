package recovery_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"example.com/redlock/internal/testutil/testaid"
)

const tooSlowWithRace = "it takes too long with the race detector, so make suite NAME=threads runs it"

// comparison has a mix and its reference, in which the same callers use other lockFuncs.
type comparison struct {
	mix, reference mix
	// judge returns how the tallies of the mix fall short of those of the reference.
	judge func(got, want []tally) (faults []string)
}

// play measures one period of a mix. The disturbance must include the time for the recovery.
func play(t *testing.T, m mix) measurement { return playIn(t, m, adaptiveLimit) }

// playIn is play for callers that wait in the given order.
func playIn(t *testing.T, m mix, order order) (result measurement) {
	synctest.Test(t, func(t *testing.T) {
		r := start(t, m, order)
		m.disturbance.inject(r)
		result = r.measure(m.period)
	})
	return result
}

// miss returns "" if the mix is served nearly as well as the reference, and a report otherwise.
func (c comparison) miss(t *testing.T) string {
	got, want := play(t, c.mix), play(t, c.reference)
	if faults := c.judge(got.tallies, want.tallies); faults != nil {
		return fmt.Sprintf("%s\n%v", strings.Join(faults, "; "), c.mix)
	}
	return ""
}

// wantNoMiss is for comparisons that the library passes with a wide margin.
func (c comparison) wantNoMiss(t *testing.T) {
	t.Helper()
	if report := c.miss(t); report != "" {
		t.Error(report)
	}
}

// score counts random mixes, and those that miss their reference.
type score struct{ mixes, misses atomic.Int64 }

// newScore returns a score that fails t if more than percent in a hundred mixes miss. The outcome of a mix varies
// between runs, so a small sample may have a few more.
func newScore(t *testing.T, percent int64) *score {
	s := new(score)
	t.Cleanup(func() { // after the subtests
		if allowed := s.mixes.Load()*percent/100 + 3; s.misses.Load() > allowed {
			t.Errorf("%d mixes miss their reference, but at most %d may", s.misses.Load(), allowed)
		}
	})
	return s
}

// add runs a comparison for each of n seeds, and logs how many miss.
func (s *score) add(t *testing.T, n uint64, newComparison func(seed uint64) comparison) {
	if testaid.RaceDetector {
		t.Skip(tooSlowWithRace)
	}
	var misses atomic.Int64
	t.Cleanup(func() { t.Logf("%d of %d mixes miss their reference", misses.Load(), n) })
	for seed := range n {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			s.mixes.Add(1)
			if report := newComparison(seed).miss(t); report != "" {
				misses.Add(1)
				s.misses.Add(1)
				t.Log(report)
			}
		})
	}
}

// onBothEngines runs test with the mix m on each engine.
func onBothEngines(t *testing.T, m mix, test func(*testing.T, mix)) {
	t.Parallel()
	for _, setup := range engines {
		m := m
		m.setup = setup
		t.Run(setup.engine(), func(t *testing.T) {
			t.Parallel()
			test(t, m)
		})
	}
}

// wantFirstClassServed allows the first class of m one failed call.
func wantFirstClassServed(t *testing.T, m mix) {
	if got := play(t, m).tallies[0]; got.failed > 1 {
		t.Errorf("the %s finish %v", m.classes[0].name, got)
	}
}

// finishesLess returns a fault unless a class finishes the given share of what it finishes with the reference. Two
// calls are forgiven, because they may have ended just outside the measurement.
func finishesLess(name string, got, want tally, share float64) (faults []string) {
	if float64(got.finished+2) < share*float64(want.finished) {
		return []string{fmt.Sprintf("%s finish %v instead of %v", name, got, want)}
	}
	return nil
}
