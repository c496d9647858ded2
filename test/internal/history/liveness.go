package history

import (
	"fmt"
	"slices"
	"time"
)

// checkLiveness applies the rules of liveness to the calls, outside of the faults of their own clients.
func (r *Report) checkLiveness(h History, calls []*Call, patience time.Duration) {
	faults := h.faultsByActor()
	stalls := h.Stalls()
	for _, promised := range h.Periods(Promised) {
		r.PromisedTime += promised.Len()
		r.UnstalledTime += lenWithout(promised.Span, stalls)
		for _, c := range calls {
			if c.Hold.Intersect(promised.Span).Len() > c.TTL {
				r.PromisedRenewals++
			}
			for _, wait := range c.Wait.Intersect(promised.Span).without(faults[c.Client]) {
				r.checkServed(c, wait, stalls, patience)
			}
			coveredUntil := func(end time.Duration) bool {
				spared := !slices.ContainsFunc(faults[c.Client], Span{c.Wait.From, end}.Touches)
				return spared && promised.Contains(c.Hold.From) && promised.Contains(end)
			}
			switch {
			case c.Outcome == Lost && coveredUntil(c.EndedAt):
				r.checkLoss(c, stalls)
			case c.Outcome == Released && c.FailedRelease != nil && coveredUntil(c.FailedRelease.At):
				r.checkFailedRelease(c, stalls)
			}
		}
	}
}

// checkServed is for a part of the call's wait in which all promises hold.
func (r *Report) checkServed(c *Call, wait Span, stalls []Span, patience time.Duration) {
	waited := lenWithout(wait, stalls)
	r.LongestWait = max(r.LongestWait, waited)
	within := wait == c.Wait
	if within && c.Granted {
		r.PromisedGrants++
	}
	switch {
	case waited > patience:
		r.violate(WaiterServed, wait, fmt.Sprintf("%v waited for %v, more than %v", c, waited, patience), c)
	case within && c.Outcome == Failed && !stalled(wait, stalls):
		r.violate(WaiterServed, wait, fmt.Sprintf("%v failed: %s", c, c.Err), c)
	}
}

func (r *Report) checkLoss(c *Call, stalls []Span) {
	if !stalled(Span{c.Hold.To - c.TTL, c.EndedAt}, stalls) {
		r.violate(LeaseKept, Span{c.Hold.To, c.EndedAt}, fmt.Sprintf("%v was lost: %s", c, c.Err), c)
	}
}

func (r *Report) checkFailedRelease(c *Call, stalls []Span) {
	if release := (Span{c.EndedAt, c.FailedRelease.At}); !stalled(release, stalls) {
		r.violate(LeaseKept, release, fmt.Sprintf("the release of %v failed: %s", c, c.FailedRelease.Text), c)
	}
}

// stalled reports whether the machine stood still for so much of a span that timeouts rightly passed.
func stalled(s Span, stalls []Span) bool { return lenWithout(s, stalls) < s.Len()*3/4 }

func lenWithout(s Span, holes []Span) (total time.Duration) {
	for _, part := range s.without(holes) {
		total += part.Len()
	}
	return total
}

// longestOutage computes Report.Outage.
func longestOutage(calls []*Call) (longest Span) {
	var grants []Span
	taken := make(map[string][]Span)
	for _, c := range calls {
		if c.Granted {
			grants = append(grants, Span{c.Hold.From, c.Hold.From})
			taken[c.Name] = append(taken[c.Name], Span{c.Hold.From, max(c.Hold.To, c.Hold.From+c.MinHold)})
		}
	}
	for name, wanted := range demand(calls) {
		served := union(slices.Concat(grants, taken[name]))
		for _, want := range union(wanted) {
			for _, outage := range want.without(served) {
				if outage.Len() > longest.Len() {
					longest = outage
				}
			}
		}
	}
	return longest
}

// demand returns when each name was wanted. A client that tries again after a failure has wanted
// the name in between, too.
func demand(calls []*Call) map[string][]Span {
	type caller struct{ client, name string }
	previous := make(map[caller]*Call)
	wanted := make(map[string][]Span)
	for _, c := range calls {
		want := c.Wait
		who := caller{c.Client, c.Name}
		if p := previous[who]; p != nil && p.Outcome == Failed {
			want.From = min(want.From, p.Wait.To)
		}
		previous[who] = c
		wanted[c.Name] = append(wanted[c.Name], want)
	}
	return wanted
}
