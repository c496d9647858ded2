package history

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// Rule is a promise that a history can violate.
type Rule string

// The rules of safety hold all the time.
const (
	Exclusion  Rule = "exclusion"   // no holder beside an exclusive one
	TokenOrder Rule = "token order" // a later holder has a larger token
	KeptName   Rule = "kept name"   // nobody gets a name during a minimum hold
	GatedWrite Rule = "gated write" // a gate lets no stale write through
)

// The rules of liveness hold in Promised periods, for clients that suffer no fault themselves.
const (
	LeaseKept    Rule = "lease kept"
	WaiterServed Rule = "waiter served"
)

// Evidence is violated by a run that did too little to prove anything.
const Evidence Rule = "evidence"

// Violation is one breach of a rule.
type Violation struct {
	Rule Rule
	Span
	// Calls are those that it is about. The last is to blame, or has suffered.
	Calls []*Call
	Text  string
}

func (v Violation) String() string { return string(v.Rule) + ": " + v.Text }

// Report is what Check finds.
type Report struct {
	// Violations are in the order of their times.
	Violations []Violation
	// StaleWrites are the writes that a resource took after a later holder had been there. Those
	// that are Gated are violations, too.
	StaleWrites []Event
	// Outage is the longest time in which a client wanted a name that nobody held or kept, and no
	// lease of any name was granted.
	Outage Span

	Grants int
	// Losses counts the leases that ended by themselves, and Refusals what a gate turned away.
	Losses   int
	Refusals int
	// Unconfirmed counts the releases that etcd or ZooKeeper did not confirm.
	Unconfirmed int
	// Faults counts the faults by their names.
	Faults map[string]int
	// PromisedGrants and LongestWait are of the calls that the rules of liveness apply to.
	PromisedGrants int
	LongestWait    time.Duration
	// PromisedRenewals counts the leases that were held for longer than their TTL within the promises.
	PromisedRenewals int
	// PromisedTime is the length of all Promised periods, and UnstalledTime is that without the stalls of the machine.
	PromisedTime  time.Duration
	UnstalledTime time.Duration
	// ContestedMinHolds counts the minimum holds that had to keep out a waiter after their lease had ended.
	ContestedMinHolds int
}

// Violates reports whether the rule was breached.
func (r *Report) Violates(rule Rule) bool {
	return slices.ContainsFunc(r.Violations, func(v Violation) bool { return v.Rule == rule })
}

func (r *Report) violate(rule Rule, span Span, text string, calls ...*Call) {
	r.Violations = append(r.Violations, Violation{rule, span, calls, text})
}

// Check applies all rules. patience is the longest that a call may wait within one Promised
// period, without the stalls of the machine.
func Check(h History, patience time.Duration) *Report {
	r := &Report{Faults: make(map[string]int)}
	calls := h.Calls()
	wipes := h.Periods(Wipe)
	for _, grants := range grantsByName(calls) {
		r.checkExclusion(grants)
		r.checkTokens(grants)
		r.checkKept(grants, wipes)
	}
	r.countContested(calls, wipes)
	r.checkWrites(h, calls)
	r.checkLiveness(h, calls, patience)
	r.Outage = longestOutage(calls)
	r.checkEvidence(h, patience)
	slices.SortFunc(r.Violations, func(a, b Violation) int {
		return cmp.Or(cmp.Compare(a.To, b.To), cmp.Compare(a.String(), b.String()))
	})
	return r
}

// grantsByName returns the granted calls of each name, in the order of their grants.
func grantsByName(calls []*Call) map[string][]*Call {
	byName := make(map[string][]*Call)
	for _, c := range calls {
		if c.Granted {
			byName[c.Name] = append(byName[c.Name], c)
		}
	}
	for _, grants := range byName {
		slices.SortStableFunc(grants, func(a, b *Call) int { return cmp.Compare(a.Hold.From, b.Hold.From) })
	}
	return byName
}

// checkEvidence counts what happened, and objects if that is too little.
func (r *Report) checkEvidence(h History, patience time.Duration) {
	for _, e := range h {
		switch e.Kind {
		case Granted:
			r.Grants++
		case Lost:
			r.Losses++
		case Refused:
			r.Refusals++
		case Unconfirmed:
			r.Unconfirmed++
		case Fault:
			r.Faults[e.Text]++
		}
	}
	if r.Grants == 0 {
		r.lacks(h, "no lease was granted")
	} else if r.PromisedGrants == 0 && r.UnstalledTime > patience {
		r.lacks(h, "no lease was granted while the faults stayed within the promises")
	}
	if len(r.Faults) == 0 {
		r.lacks(h, "no fault was injected")
	}
}

// CheckCoverage objects if the history has not put each rule to the test. Only a long run is sure
// to do that. h and patience are those of Check.
func (r *Report) CheckCoverage(h History, patience time.Duration) {
	if r.UnstalledTime <= max(patience, r.PromisedTime/2) {
		r.lacks(h, fmt.Sprintf("the machine ran for only %v of %v within the promises", r.UnstalledTime, r.PromisedTime))
	}
	if r.PromisedRenewals == 0 {
		r.lacks(h, "no lease outlasted its TTL within the promises")
	}
	asksForMinHold := func(e Event) bool { return e.MinHold > 0 }
	if r.ContestedMinHolds == 0 && slices.ContainsFunc(h, asksForMinHold) {
		r.lacks(h, "nobody waited for a kept name")
	}
}

func (r *Report) lacks(h History, what string) {
	r.violate(Evidence, h.Span(), what+", so the run proves nothing")
}
