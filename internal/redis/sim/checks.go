package sim

import (
	"cmp"
	"fmt"
	"slices"

	"example.com/redlock/internal/monotime"
)

// Hold is what a client believes of one lease: that it held Name from Start,
// when Acquire returned, to the first of End, when it gave the lease up or was
// told that it is lost, and Deadline, the end of its validity.
type Hold struct {
	Name, Client int
	Shared       bool
	Token        uint64
	ByClock      bool             // the order of the token rests on a node's clock
	Called       monotime.Instant // when the attempt began
	Start        monotime.Instant
	End          monotime.Instant // zero: never
	Deadline     monotime.Instant
}

// Until is the end of the interval, which does not belong to it.
func (h *Hold) Until() monotime.Instant {
	if h.End == 0 {
		return h.Deadline
	}
	return min(h.End, h.Deadline)
}

func (h *Hold) String() string {
	kind := "token"
	if h.Shared {
		kind = "shared token"
	}
	return fmt.Sprintf("c%d %s %d in [%d, %d) ns", h.Client, kind, h.Token, h.Start, h.Until())
}

// CheckIntervals reports holds of one name that overlap, unless both are shared.
func CheckIntervals(history []*Hold) error {
	byStart := slices.Clone(history)
	slices.SortStableFunc(byStart, func(a, b *Hold) int { return cmp.Compare(a.Start, b.Start) })
	last := map[int]*[2]*Hold{} // by name: the one that ends last, exclusive and shared
	for _, h := range byStart {
		if h.Until() <= h.Start {
			continue // over before its holder could act on it
		}
		if last[h.Name] == nil {
			last[h.Name] = &[2]*Hold{}
		}
		for i, before := range last[h.Name] {
			shared := i == 1
			if before != nil && h.Start < before.Until() && !(shared && h.Shared) {
				return fmt.Errorf("intervals: %s is held twice: %v and %v", lockNames[h.Name], before, h)
			}
			if shared == h.Shared && (before == nil || h.Until() > before.Until()) {
				last[h.Name][i] = h
			}
		}
	}
	return nil
}

// CheckTokens reports tokens of one name that are not unique, or not larger than
// one that had been granted before their attempt began. Readers that asked at the same
// time may have the same: a node's counter witnesses the token of each while it has
// the leases of both.
//
// Clocks do not matter to tokens, except to those that are marked: with excuse these need
// not come after what went before. What comes after them must.
func CheckTokens(history []*Hold, exemptByClock bool) error {
	byCall, byStart := slices.Clone(history), slices.Clone(history)
	slices.SortStableFunc(byCall, func(a, b *Hold) int { return cmp.Compare(a.Called, b.Called) })
	slices.SortStableFunc(byStart, func(a, b *Hold) int { return cmp.Compare(a.Start, b.Start) })
	owner := map[int]map[uint64]*Hold{}
	for _, h := range byStart {
		if owner[h.Name] == nil {
			owner[h.Name] = map[uint64]*Hold{}
		}
		if other := owner[h.Name][h.Token]; other != nil && !(other.Shared && h.Shared) && !(exemptByClock && h.ByClock) {
			return fmt.Errorf("tokens: %s has one token twice: %v and %v", lockNames[h.Name], other, h)
		}
		owner[h.Name][h.Token] = h
	}
	highest := map[int]*Hold{}
	for _, h := range byCall {
		for len(byStart) > 0 && byStart[0].Start < h.Called {
			if g := byStart[0]; highest[g.Name] == nil || g.Token > highest[g.Name].Token {
				highest[g.Name] = g
			}
			byStart = byStart[1:]
		}
		if g := highest[h.Name]; g != nil && g.Token >= h.Token && !(exemptByClock && h.ByClock) {
			return fmt.Errorf("tokens: %s: %v was granted before the attempt of %v began at %d", lockNames[h.Name], g, h, h.Called)
		}
	}
	return nil
}

// readersShareToken reports whether two readers have one token.
func readersShareToken(history []*Hold) bool {
	type reader struct {
		name  int
		token uint64
	}
	seen := map[reader]bool{}
	for _, h := range history {
		r := reader{h.Name, h.Token}
		if h.Shared && seen[r] {
			return true
		}
		seen[r] = h.Shared
	}
	return false
}

// historyReport is what a history comes to.
type historyReport struct {
	failures []string
	// excusedOverlap and disorder tell what was found and is excused: the faults went
	// beyond what leases bear, or the clocks were wrong that tokens rest on.
	excusedOverlap, excusedTokenOrder bool
	// expectLinearizable tells that nothing was to be excused.
	expectLinearizable bool
}

// checkHistory looks for what must not be in the history of a run. misled is as in simulation.
func checkHistory(c Config, s Script, history []*Hold, misledByStamp bool) historyReport {
	tolerated := UnsafeFault(c, s) == "" && !misledByStamp
	var report historyReport
	if err := CheckIntervals(history); err != nil {
		report.excusedOverlap = !tolerated
		if tolerated {
			report.failures = append(report.failures, err.Error())
		}
	}
	// With best effort all tokens are marked, but they rest on the counters until a node forgets.
	err := CheckTokens(history, !ClocksAgree(c, s) && c.BestEffort == 0)
	if s.has(Rewind) || c.BestEffort > 0 && s.losesData() {
		err = nil // a process that never saw the counters cannot know that they went back
	}
	if err != nil {
		report.failures = append(report.failures, err.Error())
	}
	report.excusedTokenOrder = err == nil && CheckTokens(history, false) != nil
	report.expectLinearizable = tolerated && !report.excusedTokenOrder
	return report
}

// checkRegister reports a lost update behind the gate.
func checkRegister(r *register) error {
	if r.value != r.accepted {
		return fmt.Errorf("register: %d writes were accepted and only %d remain", r.accepted, r.value)
	}
	if r.tornReads > 0 {
		return fmt.Errorf("register: %d readers saw it change", r.tornReads)
	}
	return nil
}
