package sim

import (
	"slices"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"
)

// bubbleRun runs one seed on the whole library, in a bubble of testing/synctest.
type bubbleRun func(t *testing.T, seed uint64) *Counts

// spareSeeds bounds the search for an event. A seed does not fix the order of goroutines, so
// no few seeds are sure to meet a rare one.
const spareSeeds = 300

// runUntilSeen runs the seeds that the flags ask for. Without flags it runs the fixed ones,
// and continues until all events have occurred.
func runUntilSeen(t *testing.T, total uint64, run bubbleRun, events ...string) {
	first, count, fixed := seedRange(costlySeeds(total))
	if !fixed {
		events = nil
	}
	runBubbles(t, first, count, run, events)
}

// runBubbles runs count seeds, and more while events are missing. It stops at a failure. A seed also supplies the
// library's random numbers.
func runBubbles(t *testing.T, first, count uint64, run bubbleRun, missing []string) {
	total, excused, done := newCounts(), excusedRuns{}, uint64(0)
	for ; (done < count || len(missing) > 0) && !t.Failed(); done++ {
		if done == count+spareSeeds {
			t.Fatalf("%q never occurred in %d seeds", missing, done)
		}
		cryptotest.SetGlobalRandom(t, first+done)
		synctest.Test(t, func(t *testing.T) {
			counts := run(t, first+done)
			total.Add(counts)
			excused.add(counts)
		})
		seen := total.All()
		missing = slices.DeleteFunc(missing, func(event string) bool { return seen[event] > 0 })
	}
	t.Logf("%d seeds\n%v", done, total)
	excused.expectFew(t, done)
}

// advanceTime sleeps on the bubble's clock, which takes no real time.
func advanceTime(d time.Duration) { time.Sleep(d) }

func sleepUntil(t time.Time) { advanceTime(time.Until(t)) }
