package recovery_test

import (
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testutil/testaid"
)

// Workers keep the wait at nine tenths of the requests' deadline. A fair queue serves every request, but one that was
// parked for a moment runs out of time. The limit rises slowly, because the requests have so little time to spare.
func TestAnOverloadEndsAlthoughTheWaitIsCloseToTheDeadline(t *testing.T) {
	if testaid.RaceDetector {
		t.Skip(tooSlowWithRace)
	}
	lock := withDo(hot, redlock.Exclusive)
	requests := class{name: "requests", lock: lock, lockers: []int{0}, load: 0.03, work: 2 * ms, deadline: 500 * ms}
	workers := class{name: "workers", lock: lock, workers: 34, work: 10 * ms}
	startWorkers := func(r *run) {
		for w := range workers.workers {
			r.callers.Go(func() { r.loop(workers, 1, r.random(1+w), new(tally)) })
		}
	}
	for name, inject := range map[string]func(*run){
		"throughout": func(r *run) {
			startWorkers(r)
			slowHolder(r)
			pass(40 * time.Second)
		},
		// The first requests after the slow holder do not have to wait.
		"afterwards": func(r *run) {
			slowHolder(r)
			pass(15 * ms)
			startWorkers(r)
			pass(2 * time.Minute)
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := mix{kind: plainLock, lockers: 2, period: 2 * period, classes: []class{requests}, disturbance: disturbance{"a slow holder", inject}}
			onBothEngines(t, m, func(t *testing.T, m mix) {
				if got := play(t, m).tallies[0]; got.finished <= 9*got.failed {
					t.Errorf("no recovery: the requests finish %v, want more than nine in ten", got)
				}
			})
		})
	}
}
