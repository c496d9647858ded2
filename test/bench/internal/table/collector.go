package table

import (
	"fmt"
	"strings"
	"time"

	"example.com/redlock/test/bench/internal/load"
)

// collected is this project with its Prometheus collector.
const collected = "redlock-prometheus"

// CollectorRun is the length of a run for the collector. Its cost is smaller than the noise between
// two runs, so many short rounds show it better than a few long ones.
const CollectorRun = 500 * time.Millisecond

// collectorSection compares this project with and without its collector. It uses one server, because
// a lock is cheapest there, and so the collector's share is largest.
func collectorSection(d time.Duration) section {
	compare := func(name string, c load.Config) row {
		c.N = 1
		return on(d, name, c, ours, collected).with(target{
			figure: "rate with the collector ÷ without", bound: 0.95,
			rounds: func(r row) []float64 { return ratios(r.of(collected, 0), r.of(ours, 0), cycles) },
		})
	}
	return section{title: "The Prometheus collector", rows: []row{compare("1 caller", solo(1)), compare("128 callers", solo(128))}}
}

// collectorPart returns the table of the collector's cost.
func collectorPart(s section) part {
	var b strings.Builder
	b.WriteString("| load | without: cycles/s | lock p99 | with: cycles/s | lock p99 | rate with ÷ without | errors |\n")
	b.WriteString("|---|---:|---:|---:|---:|---:|---:|\n")
	for _, r := range s.rows {
		without, with := r.of(ours, 0), r.of(collected, 0)
		var errs int64
		for i := range with {
			errs += with[i].Errors + without[i].Errors
		}
		fmt.Fprintf(&b, "| %s | %s | %s | %s | %d |\n", r.name, rateAndP99(without), rateAndP99(with), ratioText(with, without, cycles), errs)
	}
	return part{name: "collector", text: b.String()}
}
