package recovery_test

import (
	"testing"
	"time"

	"example.com/redlock/internal/testutil/testaid"
)

// Each of these loads needs one rule of the semaphore, and is rare among the random mixes.

// slotLoad returns a mix on n slots, whose classes use all Lockers unless they name some.
func slotLoad(t *testing.T, n, lockers int, d disturbance, period time.Duration, classes ...class) mix {
	if testaid.RaceDetector {
		t.Skip(tooSlowWithRace)
	}
	for i, c := range classes {
		classes[i].spread = c.work / 4
		for locker := 0; c.lockers == nil && locker < lockers; locker++ {
			classes[i].lockers = append(classes[i].lockers, locker)
		}
	}
	m := mix{kind: semaphoreOf(n), lockers: lockers, period: period, classes: classes, disturbance: d}
	return m.with(m.kind.lock)
}

func wantIdealService(t *testing.T, m mix) { withIdealSemaphore(m).wantNoMiss(t) }

// The workers' Locker passes its slots on within the process, so that the other Locker never sees one free.
func TestShortRequestsGetSlotsBesideWorkers(t *testing.T) {
	onBothEngines(t, slotLoad(t, 4, 2, undisturbed, 4*time.Second,
		class{name: "requests", lockers: []int{1}, load: 0.04, work: 20 * ms, wait: 50 * ms},
		class{name: "workers", lockers: []int{0}, workers: 4, work: 20 * ms},
	), wantIdealService)
}

// Nearly every bid draws the slot of a long job, and the requests' Locker forgets the others between two requests.
func TestRareRequestsGetSlotsBesideLongJobs(t *testing.T) {
	m := slotLoad(t, 30, 2, warmUpFor(time.Second), 30*time.Second,
		class{name: "requests", lockers: []int{1}, workers: 1, rest: 3 * time.Second, work: 20 * ms, deadline: 500 * ms},
		class{name: "long jobs", lockers: []int{0}, workers: 28, work: time.Hour},
		class{name: "workers", lockers: []int{0}, workers: 3, work: 100 * ms},
	)
	onBothEngines(t, m, wantFirstClassServed)
}

// The queue's length varies, and the requests' Locker last saw it during the previous request.
func TestImpatientRequestsJoinAStandingQueue(t *testing.T) {
	m := slotLoad(t, 2, 5, warmUpFor(3*time.Second), 30*time.Second,
		class{name: "requests", lockers: []int{0}, workers: 1, rest: 900 * ms, work: 10 * ms, deadline: 700 * ms},
		class{name: "workers", lockers: []int{1, 2, 3, 4}, workers: 18, work: 100 * ms},
	)
	onBothEngines(t, m, wantFirstClassServed)
}

// In strict order, a slot that a peek finds late is idle meanwhile.
func TestASmallSemaphoreCatchesUpAfterSlowHolders(t *testing.T) {
	m := slotLoad(t, 2, 30, slowHolders(2), 10*time.Second, class{name: "requests", load: 0.86, work: 50 * ms})
	m.disturbance.inject = func(r *run) {
		slowHolders(2).inject(r)
		pass(2 * m.period)
	}
	onBothEngines(t, m, func(t *testing.T, m mix) {
		if got := play(t, m).tallies[0]; got.medianWait() > 700*ms {
			t.Errorf("the requests finish %v", got)
		}
	})
}

// The stall sends the waiters to the store's queue. Later requests must not keep it alive, because this load does
// not fit through it.
func TestTheQueueEndsAfterAStall(t *testing.T) {
	m := slotLoad(t, 10, 30, briefStall, 2*time.Second, class{name: "requests", load: 0.82, work: 20 * ms, deadline: 500 * ms})
	m.setup = engines[0]
	wantIdealService(t, m)
}

// The result is from 0.88 to 0.94, depending on the order in which Go runs the goroutines that one reply has woken.
func TestAnOverloadedSemaphoreWithManyLockers(t *testing.T) {
	m := slotLoad(t, 10, 30, warmUpFor(2*time.Second), time.Second, class{name: "requests", load: 2.5, work: 20 * ms, deadline: 500 * ms})
	onBothEngines(t, m, func(t *testing.T, m mix) {
		got := play(t, m)
		if t.Logf("it finishes %.2f of its capacity", got.utilisation); got.utilisation < 0.85 {
			t.Fail()
		}
	})
}

// Each waiter has to peek when its turn comes, and should hardly do so before.
func TestALongQueueOfProcessesKeepsTheSlotsBusy(t *testing.T) {
	m := slotLoad(t, 32, 120, warmUpFor(6*time.Second), 6*time.Second, class{name: "workers", workers: 120, work: time.Second})
	m.setup = setup{roundTrip: 10 * ms}
	got := play(t, m)
	perCall := got.requestRate * m.period.Seconds() / float64(got.tallies[0].finished)
	if t.Logf("they finish %.2f of the capacity, with %.0f requests for each call", got.utilisation, perCall); got.utilisation < 0.89 || perCall > 40 {
		t.Fail()
	}
}
