package rig

import (
	"testing"
	"time"
)

func TestOnlyThePartOfAStallInsideAPeriodCounts(t *testing.T) {
	start := time.Now()
	at := func(ms int) time.Time { return start.Add(time.Duration(ms) * time.Millisecond) }
	log := stallLog{lastLook: start}
	for _, ms := range []int{400, 800, 3000, 3100} {
		log.look(at(ms))
	}
	for _, tt := range []struct {
		from, to int
		want     time.Duration
	}{
		{0, 800, 0},
		{0, 1000, 200 * time.Millisecond},
		{0, 3200, 2200 * time.Millisecond},
		{2000, 3200, time.Second},
		{3000, 3200, 0},
		{3200, 4200, time.Second}, // the watcher has not looked since
	} {
		if got := log.between(at(tt.from), at(tt.to)); got != tt.want {
			t.Errorf("from %d to %d ms: %v, want %v", tt.from, tt.to, got, tt.want)
		}
		if got := log.count(at(tt.from), at(tt.to)); (got == 1) != (tt.want > 0) {
			t.Errorf("from %d to %d ms: %d stalls", tt.from, tt.to, got)
		}
	}
}
