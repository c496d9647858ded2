package recovery_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"example.com/redlock/internal/testutil/testaid"
)

// comparison has a mix and its reference, in which the same callers use other lockFuncs.
type comparison struct {
	mix, reference mix
	// judge returns how the tallies of the mix fall short of those of the reference.
	judge func(got, want []tally) (faults []string)
}

// play measures one period of a mix. The disturbance must include the time for the recovery.
func play(t *testing.T, m mix) (result measurement) {
	synctest.Test(t, func(t *testing.T) {
		r := start(t, m, adaptiveLimit)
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

// wantFewMisses runs a comparison for each of n seeds, of which percent in a hundred may miss. The library's own choices
// are not seeded, so a small sample gets some more.
func wantFewMisses(t *testing.T, n uint64, percent int, newComparison func(seed uint64) comparison) {
	if testaid.RaceDetector {
		n = 1
	}
	var missed atomic.Int64
	for seed := range n {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			if report := newComparison(seed).miss(t); report != "" {
				missed.Add(1)
				t.Log(report)
			}
		})
	}
	t.Cleanup(func() { // after the subtests
		t.Logf("%d of %d mixes miss the reference", missed.Load(), n)
		if allowed := int64(n)*int64(percent)/100 + 2; missed.Load() > allowed {
			t.Errorf("at most %d may miss it", allowed)
		}
	})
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

// finishesLess returns a fault unless a class finishes the given share of what it finishes with the reference. Two
// calls are forgiven, because they may have ended just outside the measurement.
func finishesLess(name string, got, want tally, share float64) (faults []string) {
	if float64(got.finished+2) < share*float64(want.finished) {
		return []string{fmt.Sprintf("%s finish %v instead of %v", name, got, want)}
	}
	return nil
}
