package table

import (
	"fmt"
	"slices"
	"strings"

	"example.com/redlock/test/bench/internal/load"
)

// target is a figure that this project is to reach under the load of a row.
type target struct {
	figure string
	// rounds is the figure in each round.
	rounds func(row) []float64
	// bound is the least for the median, or with atMost the most.
	bound  float64
	atMost bool
}

// with adds targets to a row.
func (r row) with(targets ...target) row {
	r.targets = targets
	return r
}

// of are the results of a peer with so many frozen nodes.
func (r row) of(peer string, frozen int) []load.Result {
	return r.results[slices.IndexFunc(r.runs, func(c load.Config) bool { return c.Peer == peer && c.Freeze == frozen })]
}

// rateOver wants so many times the rate of a peer.
func rateOver(peer string, times float64) target {
	return target{figure: "our rate ÷ that of " + peer, bound: times, rounds: func(r row) []float64 {
		return ratios(r.of(ours, 0), r.of(peer, 0), cycles)
	}}
}

// waitUnder wants the p99 of a peer's wait to be so many times ours.
func waitUnder(peer string, times float64) target {
	return target{figure: "lock p99 of " + peer + " ÷ ours", bound: times, rounds: func(r row) []float64 {
		return ratios(r.of(peer, 0), r.of(ours, 0), lockP99)
	}}
}

// frozenWithin bounds by how many times a figure grows with two frozen nodes.
func frozenWithin(figure string, of func(load.Result) float64, times float64) target {
	return target{figure: figure + ", frozen ÷ healthy", bound: times, atMost: true, rounds: func(r row) []float64 {
		return ratios(r.of(ours, 2), r.of(ours, 0), of)
	}}
}

// within bounds a figure of our own.
func within(figure string, of func(load.Result) float64, most float64) target {
	return target{figure: figure, bound: most, atMost: true, rounds: func(r row) []float64 {
		return values(r.of(ours, 0), of)
	}}
}

// faulty reports whether a run of ours went wrong. One that locked nothing has a p99 of 0.
func (r row) faulty() bool {
	for i, c := range r.runs {
		if c.Peer == ours && slices.ContainsFunc(r.results[i], func(got load.Result) bool {
			lockedNothing := got.CyclesPerS == 0 && c.Workload != load.Keep
			return got.Errors > 0 || got.Overlaps > 0 || lockedNothing
		}) {
			return true
		}
	}
	return false
}

// judge is the end of the target's line: what is wanted, what was measured, and the outcome.
func (t target) judge(r row) string {
	rounds := t.rounds(r)
	wanted, reached := "at least", median(rounds) >= t.bound
	if t.atMost {
		wanted = "at most"
		reached = median(rounds) <= t.bound
	}
	outcome := "met"
	switch {
	case r.faulty():
		outcome = "**missed**: a run went wrong"
	case !reached || len(rounds) == 0:
		outcome = "**missed**"
	}
	return fmt.Sprintf("%s %g | %s | %s", wanted, t.bound, spread(rounds), outcome)
}

// verdicts returns the table of all targets, each as met or missed. The targets are the project's
// own goals, so the benchmark prints them and the page leaves them out.
func verdicts(list []section) string {
	var b strings.Builder
	b.WriteString("The median decides, before it is rounded. A target is also missed if any of our runs under its " +
		"load had an error or an overlap, lost a lease, or locked nothing.\n\n" +
		"| load | figure | target | measured | |\n|---|---|---:|---:|---|\n")
	for _, s := range list {
		for _, r := range s.rows {
			for _, t := range r.targets {
				fmt.Fprintf(&b, "| %s, %s | %s | %s |\n", s.title, r.name, t.figure, t.judge(r))
			}
		}
		if len(s.listed) > 0 {
			fmt.Fprintf(&b, "| %s, listing | time | %s |\n", s.title, judgeListing(s.listingMicros()))
		}
	}
	return b.String()
}

// judgeListing is judge for the time of a listing.
func judgeListing(us float64) string {
	outcome := "met"
	if us >= float64(listedWithin.Microseconds()) {
		outcome = "**missed**"
	}
	return fmt.Sprintf("less than %v | %s | %s", listedWithin, span(us), outcome)
}
