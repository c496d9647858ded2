package testaid

import "runtime"

// ProtectBubbles keeps the race detector from crashing in a bubble of testing/synctest.
// Every package whose tests use a bubble calls it from TestMain.
//
// A timer that is already due runs on the thread that sets it or reads its channel. All timers
// of a bubble share one context of the race detector, and two threads in that context corrupt it
// (golang/go#78156). So the tests get one thread. The flag -cpu overrides this.
//
// The detector still reports unsynchronized accesses, but sees fewer interleavings. Without the
// detector the tests keep all threads, as in a plain make test and make suite NAME=threads.
func ProtectBubbles() {
	if RaceDetector {
		runtime.GOMAXPROCS(1)
	}
}
