// Package trial runs checks that depend on real time, and repeats them only for a measured reason.
//
// Repeating a check until it passes hides races: with five tries, a bug that strikes every second
// time passes 97% of runs. A failed try therefore fails the test, unless it is known to be
// inconclusive, because the machine stalled ([Timed]) or the fault was missed ([Missed]).
// A check that can run under a fake clock needs none of this.
package trial

import (
	"fmt"
	"slices"
	"testing"
)

// maxInconclusive ends a test on a machine that never recovers.
const maxInconclusive = 10

// Run calls try until it has passed twice in a row. It fails the test at the first error that does
// not come from [Timed] after a stall or from [Missed], or after too many errors that do.
//
// A single pass would be blind to a bug that spares the first try. The passes must be consecutive,
// because a machine that stalls all the time would excuse a bug in every second try.
func Run(t testing.TB, try func() error) {
	t.Helper()
	run(t, 2, try)
}

// Once is like [Run], but stops at the first pass. It is for set-up, and for checks that have
// nothing to do with timing except that a stall can spoil them.
func Once(t testing.TB, try func() error) {
	t.Helper()
	run(t, 1, try)
}

func run(t testing.TB, passes int, try func() error) {
	t.Helper()
	for passed, inconclusive := 0, 0; passed < passes; {
		switch err := try(); {
		case err == nil:
			passed++
		case !isInconclusive(err):
			t.Fatal(err)
		default:
			if inconclusive++; inconclusive == maxInconclusive {
				t.Fatalf("giving up after %d inconclusive tries: %v", inconclusive, err)
			}
			t.Log(err)
			passed = 0
		}
	}
}

// Missed returns the error for a try whose fault did not take effect. The evidence must come from
// the clock, the server or the network, because a bug could fake any result of the code under test.
func Missed(format string, args ...any) error {
	return inconclusiveError("its fault was missed: " + fmt.Sprintf(format, args...))
}

// inconclusiveError is the reason why a try says nothing about the code under test.
type inconclusiveError string

func (e inconclusiveError) Error() string { return "the try is inconclusive, because " + string(e) }

// isInconclusive differs from errors.As for joined errors: the excuse of one does not cover the others.
func isInconclusive(err error) bool {
	switch err := err.(type) {
	case inconclusiveError:
		return true
	case interface{ Unwrap() []error }:
		return !slices.ContainsFunc(err.Unwrap(), func(part error) bool { return !isInconclusive(part) })
	case interface{ Unwrap() error }:
		return isInconclusive(err.Unwrap())
	}
	return false
}
