package history

import (
	"fmt"
	"slices"
	"time"
)

// The first three rules take the grants of one name, in their order.

func (r *Report) checkExclusion(grants []*Call) {
	for i, first := range grants {
		for _, second := range grants[i+1:] {
			if second.Hold.From >= first.Hold.To {
				break
			}
			both := first.Hold.Intersect(second.Hold)
			if both.Len() > 0 && first.conflicts(second) {
				r.violate(Exclusion, both, fmt.Sprintf("%v and %v both held for %v", first, second, both.Len()), first, second)
			}
		}
	}
}

// precedes reports whether c certainly won its lease before other did. The order in which grants
// were recorded does not say that: a process may be stopped as Acquire returns.
func (c *Call) precedes(other *Call) bool {
	returnedFirst := c.Wait.To < other.Wait.From
	bothHeld := c.Hold.Len() > 0 && other.Hold.Len() > 0
	heldFirst := bothHeld && c.conflicts(other) && c.Hold.To <= other.Hold.From
	return returnedFirst || heldFirst
}

// checkTokens reports each grant once at most. A lock that promises no tokens needs none.
func (r *Report) checkTokens(grants []*Call) {
	var highest *Call
	for i, c := range grants {
		if c.Token == 0 {
			if c.Fenced {
				r.violate(TokenOrder, Span{c.Hold.From, c.Hold.From}, fmt.Sprintf("%v has no token", c), c)
			}
			continue
		}
		if highest == nil || c.Token > highest.Token {
			highest = c
			continue
		}
		for _, earlier := range slices.Backward(grants[:i]) {
			repeated := earlier.Token == c.Token && earlier.conflicts(c)
			outOfOrder := earlier.Token >= c.Token && earlier.precedes(c)
			if repeated || outOfOrder {
				r.violate(TokenOrder, Span{c.Hold.From, c.Hold.From}, fmt.Sprintf("%v came after %v", c, earlier), earlier, c)
				break
			}
		}
	}
}

// keepGranularity is by how much a minimum hold may seem too short, because stores count whole milliseconds.
const keepGranularity = time.Millisecond

func (r *Report) checkKept(grants []*Call, wipes []Period) {
	for i, keeper := range grants {
		if keeper.MinHold == 0 {
			continue
		}
		end := earliestWin(keeper, grants[:i]) + keeper.MinHold - keepGranularity
		for _, c := range grants[i+1:] {
			if c.Hold.From >= end {
				break
			}
			if keeper.precedes(c) && !wiped(wipes, Span{keeper.Wait.From, c.Hold.From}) {
				early := Span{c.Hold.From, end}
				r.violate(KeptName, early, fmt.Sprintf("%v came %v before the end of the minimum hold of %v", c, early.Len(), keeper), keeper, c)
			}
		}
	}
}

func (r *Report) countContested(calls []*Call, wipes []Period) {
	for _, keeper := range calls {
		if !keeper.Granted || keeper.MinHold == 0 {
			continue
		}
		kept := Span{keeper.Hold.To, keeper.Wait.From + keeper.MinHold}
		waits := func(c *Call) bool { return c.Name == keeper.Name && c.Wait.Intersect(kept).Len() > 0 }
		if !wiped(wipes, Span{keeper.Wait.From, kept.To}) && slices.ContainsFunc(calls, waits) {
			r.ContestedMinHolds++
		}
	}
}

func wiped(wipes []Period, s Span) bool {
	return slices.ContainsFunc(wipes, func(p Period) bool { return p.Touches(s) })
}

// earliestWin returns a time before which c cannot have won its lease.
func earliestWin(c *Call, earlier []*Call) time.Duration {
	t := c.Wait.From
	for _, e := range earlier {
		if e.Hold.To > t && e.precedes(c) {
			t = e.Hold.To
		}
	}
	return t
}

// checkWrites finds the writes that came after an access by a holder with a later grant.
func (r *Report) checkWrites(h History, calls []*Call) {
	type resource struct {
		name  string
		gated bool
	}
	byID := make(map[int]*Call)
	for _, c := range calls {
		byID[c.ID] = c
	}
	latest := make(map[resource]*Call)
	for _, e := range h {
		c := byID[e.ID]
		accepted := e.Kind == DidRead || e.Kind == DidWrite
		if !accepted || c == nil || !c.Granted {
			continue
		}
		at := resource{c.Name, e.Gated}
		later := latest[at]
		if later == nil || later.Hold.From <= c.Hold.From {
			latest[at] = c
		} else if e.Kind == DidWrite {
			r.staleWrite(e, c, later)
		}
	}
}

func (r *Report) staleWrite(e Event, writer, later *Call) {
	r.StaleWrites = append(r.StaleWrites, e)
	if e.Gated {
		r.violate(GatedWrite, Span{e.At, e.At}, fmt.Sprintf("%v wrote through the gate after %v", writer, later), later, writer)
	}
}
