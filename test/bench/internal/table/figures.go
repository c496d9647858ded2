package table

import (
	"fmt"
	"slices"
	"time"

	"example.com/redlock/test/bench/internal/load"
)

func cycles(r load.Result) float64    { return r.CyclesPerS }
func lockP50(r load.Result) float64   { return r.LockP50Us }
func lockP99(r load.Result) float64   { return r.LockP99Us }
func unlockP99(r load.Result) float64 { return r.UnlockP99Us }
func cores(r load.Result) float64     { return r.Cores }
func memory(r load.Result) float64    { return r.MemoryMB }

// faults is the number of errors and overlaps.
func faults(results []load.Result) (n int64) {
	for _, r := range results {
		n += r.Errors + r.Overlaps
	}
	return n
}

// ratio is the median of the ratios of a to b, round by round: both runs of a
// round met the same machine.
func ratio(a, b []load.Result, of func(load.Result) float64) float64 {
	return median(ratios(a, b, of))
}

func ratios(a, b []load.Result, of func(load.Result) float64) []float64 {
	var list []float64
	for i := range min(len(a), len(b)) {
		if below := of(b[i]); below > 0 {
			list = append(list, of(a[i])/below)
		}
	}
	return list
}

// ratioText is the median ratio, and between which it lay.
func ratioText(a, b []load.Result, of func(load.Result) float64) string {
	return spread(ratios(a, b, of))
}

// spread is the median of the rounds, with the least and the greatest.
func spread(list []float64) string {
	if len(list) == 0 {
		return "–"
	}
	return fmt.Sprintf("**%.2f** (%.2f–%.2f)", median(list), slices.Min(list), slices.Max(list))
}

func values(results []load.Result, of func(load.Result) float64) []float64 {
	var list []float64
	for _, r := range results {
		list = append(list, of(r))
	}
	return list
}

func median(list []float64) float64 {
	if len(list) == 0 {
		return 0
	}
	list = slices.Sorted(slices.Values(list))
	return (list[(len(list)-1)/2] + list[len(list)/2]) / 2
}

// span writes microseconds as people read them.
func span(us float64) string {
	switch {
	case us < 1000:
		return fmt.Sprintf("%.0f µs", us)
	case us < 100_000:
		return fmt.Sprintf("%.1f ms", us/1000)
	}
	return fmt.Sprintf("%.0f ms", us/1000)
}

func count(n float64) string {
	if n < 100 {
		return fmt.Sprintf("%.1f", n)
	}
	return fmt.Sprintf("%.0f", n)
}

// timings are the times that the repetitions of one thing took.
type timings []time.Duration

// percentile returns the time within which p % of them were done.
func (t timings) percentile(p int) time.Duration {
	return slices.Sorted(slices.Values(t))[(len(t)*p-1)/100]
}

func (t timings) text(p int) string { return span(float64(t.percentile(p).Microseconds())) }

// cells returns four cells of a table: the number of times, their p50, their p99 and the longest.
func (t timings) cells() string {
	return fmt.Sprintf("%d | %s | %s | %s", len(t), t.text(50), t.text(99), t.text(100))
}
