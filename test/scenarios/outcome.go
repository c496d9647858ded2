package main

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"example.com/redlock/test/internal/client"
	"example.com/redlock/test/internal/history"
)

// outcome is what the checker has found in one play.
type outcome struct {
	lock lock
	// mayOverlap is set if even the checked lock does not promise one holder in this scenario.
	mayOverlap bool
	// violations and stalls cover the whole history, not only the story.
	violations []history.Violation
	stalls     []history.Span
	// outage is the longest period in which no lock could be acquired. endless is set if the outage lasted until the
	// end of the play.
	outage  history.Span
	endless bool
	// lacksTokens is set if the scenario has a gate, but the lock issues no fencing tokens.
	lacksTokens bool
	// plain and gated count the updates of the resource without a gate, and of the one behind a gate.
	plain, gated updates
	// story is the part of the history that the scenario is about, and report is the checker's result for that part.
	story  history.History
	report *history.Report
}

// unlimited disables the checker's limit on waiting time, because B has to wait for as long as a script lets A hold
// the lock.
const unlimited = time.Duration(math.MaxInt64)

func (s scenario) judge(l lock, h history.History) (outcome, error) {
	whole := history.Check(h, unlimited)
	if i := slices.IndexFunc(whole.Violations, func(v history.Violation) bool { return v.Rule == history.Evidence }); i >= 0 {
		return outcome{}, fmt.Errorf("%w: %v", errMissed, whole.Violations[i])
	}
	grantedLater := func(e history.Event) bool { return e.Kind == history.Granted && e.At >= whole.Outage.To }
	hasToken := func(e history.Event) bool { return e.Token != 0 }
	story := storyOf(h, s.gated)
	o := outcome{
		lock:        l,
		mayOverlap:  s.mayOverlap,
		violations:  whole.Violations,
		stalls:      h.Stalls(),
		outage:      whole.Outage,
		endless:     !slices.ContainsFunc(h, grantedLater),
		lacksTokens: s.gated && !slices.ContainsFunc(h, hasToken),
		plain:       countUpdates(h, false),
		gated:       countUpdates(h, true),
		story:       story,
		report:      history.Check(story, unlimited),
	}
	if name := unserved(story); name != "" && o.availability() == "" {
		return outcome{}, fmt.Errorf("%s never got the lock, although other locks were taken, so it could not have met another holder", name)
	}
	return o, nil
}

// unserved returns a client whose last call was not granted, or "".
func unserved(h history.History) string {
	seen := make(map[string]bool)
	for _, c := range slices.Backward(h.Calls()) {
		if !seen[c.Client] && !c.Granted {
			return c.Client
		}
		seen[c.Client] = true
	}
	return ""
}

// storyOf returns the calls for the job's lock, the faults, and their actors. The stage records each access twice,
// with and without a gate, and storyOf keeps only the version that applies.
func storyOf(h history.History, gated bool) history.History {
	calls := make(map[int]*history.Call)
	for _, c := range h.Calls() {
		calls[c.ID] = c
	}
	var story history.History
	for _, e := range h {
		keep := true
		switch e.Kind {
		case history.Stalled, history.Promised:
			keep = false
		case history.ClientJoined:
			keep = e.Actor != bystanderName
		case history.DidRead, history.DidWrite, history.Refused:
			hasGate := gated && calls[e.ID].Token != 0
			keep = e.Gated == hasGate
			e.Gated = false // the story has only one resource
		default:
			keep = calls[e.ID] == nil || calls[e.ID].Name == job.Name
		}
		if keep {
			story = append(story, e)
		}
	}
	// Faults that never end last as long as the whole history.
	return append(story, history.Event{At: h.Span().To, Kind: history.Ended})
}

// brokenPromises returns the violations of the checked lock. The others promise nothing under these faults.
func (o outcome) brokenPromises() []history.Violation {
	if o.lock.kind != client.Checked {
		return nil
	}
	excused := func(v history.Violation) bool { return o.mayOverlap && v.Rule == history.Exclusion }
	return slices.DeleteFunc(slices.Clone(o.violations), excused)
}

func (o outcome) checkStalls() error {
	for _, stall := range o.stalls {
		if stall.Len() > o.lock.timing().step {
			return fmt.Errorf("%w for %v", errStalled, stall.Len().Round(time.Millisecond))
		}
	}
	return nil
}

func (o outcome) hasTwoHolders() bool { return o.report.Violates(history.Exclusion) }

// jobSurvived reports whether A still held the lock at the end of its job, because only then does it write.
func (o outcome) jobSurvived() bool {
	return slices.ContainsFunc(o.story, func(e history.Event) bool { return e.Actor == holderName && e.Kind == history.DidWrite })
}

// harms lists what went wrong.
func (o outcome) harms() []string {
	var harms []string
	if o.hasTwoHolders() {
		harms = append(harms, "two holders")
	}
	if len(o.report.StaleWrites) > 0 {
		harms = append(harms, "a stale write")
	}
	return harms
}

// safety names the harms, or says that there is none.
func (o outcome) safety() string { return cmp.Or(strings.Join(o.harms(), " and "), "safe") }

// outageStep is the granularity with which outages are reported. It is coarse because the duration of a failover
// varies, but that would blur the pause after a short max-ttl, which is played without failovers.
func (l lock) outageStep() time.Duration {
	if l == shortPause {
		return time.Second
	}
	return 5 * time.Second
}

// availability describes how long no lock could be acquired. It returns "" for an outage shorter than outageStep.
func (o outcome) availability() string {
	step := o.lock.outageStep()
	least := o.outage.Len().Truncate(step)
	switch {
	case least == 0:
		return ""
	case o.endless:
		return "no lock for the rest of the run"
	}
	return fmt.Sprintf("no lock for %.0f to %.0f s", least.Seconds(), (least + step).Seconds())
}
