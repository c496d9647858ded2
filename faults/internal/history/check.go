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
	// Faults counts the faults by their names.
	Faults map[string]int
	// PromisedGrants and LongestWait are of the calls that the rules of liveness apply to.
	PromisedGrants int
	LongestWait    time.Duration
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
	r.checkWrites(h, calls)
	r.checkLiveness(h, calls, patience)
	r.Outage = longestOutage(calls)
	r.checkEvidence(h)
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
func (r *Report) checkEvidence(h History) {
	for _, e := range h {
		switch e.Kind {
		case Granted:
			r.Grants++
		case Lost:
			r.Losses++
		case Refused:
			r.Refusals++
		case Fault:
			r.Faults[e.Text]++
		}
	}
	lacks := func(what string) { r.violate(Evidence, h.Span(), fmt.Sprintf("%s, so the run proves nothing", what)) }
	if r.Grants == 0 {
		lacks("no lease was granted")
	} else if r.PromisedGrants == 0 && len(h.Periods(Promised)) > 0 {
		lacks("no lease was granted while the faults stayed within the promises")
	}
	if len(r.Faults) == 0 {
		lacks("no fault was injected")
	}
}
