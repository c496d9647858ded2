package wait

import (
	"math"
	"testing"
	"time"
)

func TestBackoffDoublesAndThenStaysAtItsLimit(t *testing.T) {
	const ms = time.Millisecond
	for n, want := range map[int]time.Duration{0: 10 * ms, 1: 20 * ms, 4: 160 * ms, 5: 250 * ms, 40: 250 * ms, 64: 250 * ms, math.MaxInt: 250 * ms} {
		if got := Backoff(n, 10*ms, 250*ms); got != want {
			t.Errorf("retry %d: got %v, want %v", n, got, want)
		}
	}
}
