package load

import (
	"maps"
	"math"
	"testing"
	"time"
)

// deadlinesByTime returns the requests that a process gets in 100 s.
func deadlinesByTime(c Config, proc int) map[time.Duration]time.Duration {
	requests := map[time.Duration]time.Duration{}
	for at, deadline := range c.schedule(proc) {
		if at > 100*time.Second {
			break
		}
		requests[at] = deadline
	}
	return requests
}

func TestProcessesShareTheRateOfArrivals(t *testing.T) {
	c := Config{Procs: 4, Rate: 400, Deadlines: []time.Duration{time.Second, time.Minute}}
	first := deadlinesByTime(c, 0)
	counts := map[time.Duration]float64{}
	for _, deadline := range first {
		counts[deadline]++
	}
	for _, deadline := range c.Deadlines {
		if math.Abs(counts[deadline]-5000) > 250 {
			t.Errorf("%v requests with a deadline of %v, want about 5000", counts[deadline], deadline)
		}
	}
	if !maps.Equal(first, deadlinesByTime(c, 0)) {
		t.Error("a second run has other requests")
	}
	if maps.Equal(first, deadlinesByTime(c, 1)) {
		t.Error("two processes get their requests at the same times")
	}
}

func TestTheShareIsOfWhatCouldFinish(t *testing.T) {
	for _, c := range []struct{ arrived, capacity, want float64 }{{25, 40, 0.8}, {200, 40, 0.5}, {0, 40, 0.5}, {25, 0, 0.8}, {0, 0, 0}} {
		if got := serving(20, c.arrived, c.capacity).Share; got != c.want {
			t.Errorf("%+v: 20 requests are a share of %v", c, got)
		}
	}
}
