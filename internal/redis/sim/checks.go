package sim

import (
	"cmp"
	"fmt"
	"slices"

	"example.com/redlock/internal/monotime"
)

// Hold is the interval during which a client believed that it held the lock Name. It begins at Start, when
// Acquire returned, and lasts until End or Deadline, whichever comes first. End is when the client gave
// the lease up or was told of its loss, and Deadline is when the lease's validity ended.
type Hold struct {
	Name, Client int
	Shared       bool
	Token        uint64
	ByClock      bool             // the token's order depends on a node's clock
	Called       monotime.Instant // when the attempt began
	Start        monotime.Instant
	End          monotime.Instant // zero if the client never ended the hold
	Deadline     monotime.Instant
}

// Until returns the exclusive end of the interval.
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

// CheckIntervals reports holds of one lock that overlap, unless both are shared.
func CheckIntervals(history []*Hold) error {
	byStart := slices.Clone(history)
	slices.SortStableFunc(byStart, func(a, b *Hold) int { return cmp.Compare(a.Start, b.Start) })
	last := map[int]*[2]*Hold{} // by name: the exclusive hold and the shared hold that end last
	for _, h := range byStart {
		if h.Until() <= h.Start {
			continue // it ended before its holder could act on it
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

// CheckTokens reports a token that is not unique for its lock, or not larger than a token that was granted
// before its attempt began. Concurrent readers may get the same token, because a node's counter witnesses
// the token of each reader while the node stores both leases.
//
// Only tokens that are marked ByClock depend on clocks. With exemptByClock such a token need not exceed
// the earlier ones, but later tokens must still exceed it.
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
			return fmt.Errorf("tokens: %s has a duplicate token: %v and %v", lockNames[h.Name], other, h)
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

// readersShareToken reports whether two readers of a lock got the same token.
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

// historyReport is the result of checkHistory.
type historyReport struct {
	failures []string
	// excusedOverlap and excusedTokenOrder record violations that are not failures, because the run had
	// unsafe faults or because tokens depended on clocks that were wrong.
	excusedOverlap, excusedTokenOrder bool
	// expectLinearizable means that nothing had to be excused, so the history must also pass porcupine.
	expectLinearizable bool
}

// checkHistory checks the intervals and tokens of a run. For misledByStamp, see the field of simulation.
func checkHistory(c Config, s Script, history []*Hold, misledByStamp bool) historyReport {
	tolerated := UnsafeFault(c, s) == "" && !misledByStamp
	var report historyReport
	if err := CheckIntervals(history); err != nil {
		report.excusedOverlap = !tolerated
		if tolerated {
			report.failures = append(report.failures, err.Error())
		}
	}
	// In best-effort mode, all tokens are marked ByClock, but the counters keep them in order until a node loses data.
	err := CheckTokens(history, !ClocksAgree(c, s) && c.BestEffort == 0)
	if s.has(Rewind) || c.BestEffort > 0 && s.losesData() {
		err = nil // a process that never saw the counters cannot know that they were rolled back
	}
	if err != nil {
		report.failures = append(report.failures, err.Error())
	}
	report.excusedTokenOrder = err == nil && CheckTokens(history, false) != nil
	report.expectLinearizable = tolerated && !report.excusedTokenOrder
	return report
}

// checkRegister reports a lost update or an inconsistent read behind the gate.
func checkRegister(r *register) error {
	if r.value != r.accepted {
		return fmt.Errorf("register: %d writes were accepted and only %d remain", r.accepted, r.value)
	}
	if r.tornReads > 0 {
		return fmt.Errorf("register: %d readers saw it change", r.tornReads)
	}
	return nil
}
