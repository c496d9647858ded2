// Package await, for Redlock's own tests, waits for a condition instead of sleeping for a guessed time.
package await

import (
	"errors"
	"testing"
	"time"
)

// The interval between two looks starts short, for conditions that are nearly
// true, and grows so that a slow one does not eat the processor it waits for.
const (
	firstInterval = 100 * time.Microsecond
	longInterval  = 20 * time.Millisecond
)

// True waits until cond returns true. If that takes longer than within, it stops the test with a
// message that says what it was waiting for. Call True only from the test's own goroutine.
func True(t testing.TB, within time.Duration, what string, cond func() bool) {
	t.Helper()
	deadline := time.Now().Add(within)
	for interval := firstInterval; !cond(); interval = min(2*interval, longInterval) {
		left := time.Until(deadline)
		if left <= 0 {
			t.Fatalf("not within %v: %s", within, what)
		}
		time.Sleep(min(interval, left))
	}
}

// Success repeats call while its error matches transient, for example while a new server is too slow to answer. Any
// other error stops the test, and so does a transient error that lasts for longer than within.
func Success(t testing.TB, within time.Duration, transient error, call func() error) {
	t.Helper()
	True(t, within, "the call succeeds", func() bool {
		t.Helper()
		err := call()
		if errors.Is(err, transient) {
			t.Log(err)
		} else if err != nil {
			t.Fatalf("unexpected error: %v", err)
		}
		return err == nil
	})
}
