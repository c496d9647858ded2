package recovery_test

import (
	"flag"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/testutil/testaid"
)

var mixes = flag.Uint64("mixes", 30, "the number of mixes on a plain lock; each other kind gets a fifth as many")

const (
	// The arrivals repeat after a period, so that measurements of whole periods see the same load.
	period = 10 * time.Second
	warmUp = 4 * time.Second
	// recoveryTime is how long after a disturbance callers may still be served worse than in the plain queue.
	recoveryTime = 6 * time.Second
	// backlogPeriods is how many more periods the store may spend on patient callers that have piled up.
	backlogPeriods = 3
)

// A seed fixes the mix and its arrivals, but not the order of goroutines or the library's random back-offs.
func TestRecovery(t *testing.T) { runMixes(t, plainLock, *mixes) }

func TestOtherKindsRecover(t *testing.T) {
	for _, kind := range otherKinds {
		t.Run(kind.name, func(t *testing.T) { runMixes(t, kind, *mixes/5) })
	}
}

func runMixes(t *testing.T, kind kind, n uint64) {
	if testaid.RaceDetector {
		t.Skip(tooSlowWithRace)
	}
	for seed := range n {
		for _, setup := range engines {
			t.Run(fmt.Sprintf("%d-%s", seed, setup.engine()), func(t *testing.T) {
				t.Parallel()
				checkRecovery(t, newMix(seed, kind, setup))
			})
		}
	}
}

func checkRecovery(t *testing.T, m mix) {
	t.Log(m)
	var plain measurement
	synctest.Test(t, func(t *testing.T) { _, plain = start(t, m, plainQueue).disturb() })
	synctest.Test(t, func(t *testing.T) {
		r := start(t, m, adaptiveLimit)
		before, after := r.disturb()
		r.wantClassesServed(after, plain)
		r.wantCapacityUsed(after)
		r.wantServedAsBefore(before, after)
		r.wantRequestRateBack(before, after)
	})
}

// disturb injects the disturbance, and measures the time before it and after the recovery.
func (r *run) disturb() (before, after measurement) {
	pass(warmUp)
	before = r.measure(period)
	r.mix.disturbance.inject(r)
	pass(recoveryTime)
	return before, r.measure(2 * period)
}

// wantClassesServed compares each class of which the plain queue finishes at least nine calls in ten.
func (r *run) wantClassesServed(got, plain measurement) {
	for i, want := range plain.tallies {
		if want.finished == 0 || want.finished < 9*want.failed {
			continue
		}
		share := float64(got.tallies[i].finished) / float64(want.finished)
		// In a small class, a few calls that end just outside the measurement make all the difference.
		onlyLate := want.finished-got.tallies[i].finished <= 2 && got.tallies[i].failed <= want.failed
		r.want(share >= 0.9 || onlyLate, "class %d finishes %.2f of its calls in the plain queue: %v and %v", i, share, got.tallies[i], want)
	}
}

// wantServedAsBefore catches a breakdown that the plain queue shares, if few calls failed before the disturbance.
func (r *run) wantServedAsBefore(before, after measurement) {
	if !slices.ContainsFunc(before.tallies, func(t tally) bool { return t.finished < 9*t.failed }) {
		ratio := after.utilisation / before.utilisation
		r.want(ratio >= 0.9, "callers finish %.2f of their earlier work", ratio)
	}
}

func (r *run) wantCapacityUsed(got measurement) {
	if r.mix.isTrueOverload() {
		r.want(got.utilisation >= 0.85, "the overloaded lock finishes %.2f of its capacity", got.utilisation)
	}
}

func (r *run) wantRequestRateBack(before, after measurement) {
	tolerance := 1.15
	// Callers that give up only while they wait waste none of the lock's time. The limit therefore keeps rising, for about a
	// minute, until the credit no longer covers their misses.
	if c := r.mix.classes[0]; c.load > 1 && c.wait > 0 {
		tolerance = 1.3
	}
	for i := 0; i < backlogPeriods && after.requestRate > tolerance*before.requestRate; i++ {
		after = r.measure(period)
	}
	ratio := after.requestRate / before.requestRate
	r.want(ratio <= tolerance, "the store gets %.2f of its earlier requests", ratio)
}

// want logs a figure, and fails the test unless it is ok.
func (r *run) want(ok bool, format string, args ...any) {
	r.t.Helper()
	if ok {
		r.t.Logf(format, args...)
	} else {
		r.t.Errorf("no recovery: "+format, args...)
	}
}
