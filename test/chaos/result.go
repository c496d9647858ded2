package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"example.com/redlock/test/internal/history"
	"example.com/redlock/test/internal/timeline"
)

// result is the outcome of one set-up.
type result struct {
	name      string
	stretches []string
	patience  time.Duration // the longest wait within the promises
	history   history.History
	report    *history.Report // nil if the run did not begin
	logs      serverLogs
	// err says what else went wrong: the servers did not start, the lock did not recover, or a fault could not be injected.
	err error
}

// publish prints the result, and reports whether it has passed. If not, it keeps the evidence.
func (r result) publish(o options, out io.Writer) (passed bool) {
	base := filepath.Join(o.dir, fmt.Sprintf("%s-%d", r.name, o.seed))
	if r.report == nil {
		fmt.Fprintf(out, "FAIL %s: %v\n", r.name, r.err)
		r.logs.publish(base, out)
		return false
	}
	if r.err == nil && len(r.report.Violations) == 0 {
		fmt.Fprintf(out, "ok   %s: %s", r.name, r.summary())
		if r.report.PromisedRenewals == 0 {
			fmt.Fprintln(out, "     NOT CHECKED: lost leases. No lease outlasted its TTL within the promises: give it more TIME")
		}
		if r.report.UnstalledTime <= r.patience {
			fmt.Fprintln(out, "     NOT CHECKED: long waits. The faults stayed within the promises for too short a time: give it more TIME")
		}
		return true
	}
	fmt.Fprintf(out, "FAIL %s: %s", r.name, r.summary())
	if r.err != nil {
		fmt.Fprintf(out, "     error: %v\n", r.err)
	}
	const shown = 5
	for _, v := range r.report.Violations[:min(shown, len(r.report.Violations))] {
		fmt.Fprintf(out, "     VIOLATION of %v\n", v)
	}
	if more := len(r.report.Violations) - shown; more > 0 {
		fmt.Fprintf(out, "     and %d more\n", more)
	}
	if err := r.save(base); err != nil {
		fmt.Fprintf(out, "     the history was not kept: %v\n", err)
	} else {
		fmt.Fprintf(out, "     see %[1]s.svg and %[1]s.jsonl\n", base)
	}
	r.logs.publish(base, out)
	fmt.Fprintf(out, "     to repeat: %s\n", o.repeat(r.name))
	return false
}

func (r result) summary() string {
	var faults []string
	for _, name := range slices.Sorted(maps.Keys(r.report.Faults)) {
		faults = append(faults, fmt.Sprintf("%s ×%d", name, r.report.Faults[name]))
	}
	return fmt.Sprintf("%d grants, %d lost, %d unconfirmed releases, %d contested minimum holds, %d stale writes, %d refusals by the gate; no lock for %.1f s at most\n"+
		"     within the promises: %.1f s, %.1f s without stalls; %d grants, %d held beyond their TTL, longest wait %.1f s\n"+
		"     stretches: %s\n"+
		"     faults: %s\n",
		r.report.Grants, r.report.Losses, r.report.Unconfirmed, r.report.ContestedMinHolds,
		len(r.report.StaleWrites), r.report.Refusals, r.report.Outage.Len().Seconds(),
		r.report.PromisedTime.Seconds(), r.report.UnstalledTime.Seconds(), r.report.PromisedGrants, r.report.PromisedRenewals, r.report.LongestWait.Seconds(),
		strings.Join(r.stretches, ", "), strings.Join(faults, ", "))
}

// save writes the whole history, and a timeline of the seconds around the first violation.
func (r result) save(base string) error {
	const before, after = 10 * time.Second, 2 * time.Second
	whole := r.history.Span()
	title := r.name + ": the end of the run"
	window := history.Span{From: whole.To - before, To: whole.To}
	if len(r.report.Violations) > 0 {
		first := r.report.Violations[0]
		title = fmt.Sprintf("%s: a violation of %s", r.name, first.Rule)
		window = history.Span{From: first.From - before, To: first.To + after}
	}
	svg := timeline.SVG(title, r.history, r.report, window.Intersect(whole))
	var events bytes.Buffer
	return errors.Join(
		r.history.Encode(&events),
		os.MkdirAll(filepath.Dir(base), 0o777),
		os.WriteFile(base+".jsonl", events.Bytes(), 0o666),
		os.WriteFile(base+".svg", []byte(svg), 0o666),
	)
}
