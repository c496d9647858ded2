package testaid

import "runtime"

// ProtectBubbles keeps the race detector from crashing in a bubble of testing/synctest.
// Every package whose tests use a bubble calls it from TestMain.
//
// A timer that is already due runs on the thread that sets it, and all timers of a bubble
// share one context of the race detector. Two threads in that context corrupt it
// (golang/go#78156), so the tests get one thread. The detector still finds races, because it
// checks the order of accesses. Without the detector the tests keep all threads:
// make test-threads runs them so.
func ProtectBubbles() {
	if raceDetector {
		runtime.GOMAXPROCS(1)
	}
}
