package history

import (
	"cmp"
	"slices"
	"time"
)

// Span is the time from one reading of Now to another.
type Span struct{ From, To time.Duration }

// Len is zero for an empty span.
func (s Span) Len() time.Duration { return max(s.To-s.From, 0) }

// Intersect returns the time that lies in both spans. It may be empty.
func (s Span) Intersect(other Span) Span { return Span{max(s.From, other.From), min(s.To, other.To)} }

// Touches reports whether the spans have an instant in common.
func (s Span) Touches(other Span) bool { return s.From <= other.To && other.From <= s.To }

// Contains reports whether t lies in the span.
func (s Span) Contains(t time.Duration) bool { return s.From <= t && t <= s.To }

// union returns the same time as spans that are in order and apart.
func union(spans []Span) []Span {
	sorted := slices.SortedFunc(slices.Values(spans), func(a, b Span) int { return cmp.Compare(a.From, b.From) })
	var merged []Span
	for _, s := range sorted {
		last := len(merged) - 1
		if last >= 0 && s.From <= merged[last].To {
			merged[last].To = max(merged[last].To, s.To)
		} else {
			merged = append(merged, s)
		}
	}
	return merged
}

// without returns the parts of s outside of holes, which come from union.
func (s Span) without(holes []Span) (parts []Span) {
	first, _ := slices.BinarySearchFunc(holes, s.From, func(h Span, t time.Duration) int { return cmp.Compare(h.To, t) })
	for _, hole := range holes[first:] {
		if hole.From >= s.To {
			break
		}
		if hole.From > s.From {
			parts = append(parts, Span{s.From, hole.From})
		}
		s.From = hole.To
	}
	if s.Len() > 0 {
		parts = append(parts, s)
	}
	return parts
}

// Period is a fault, or a time within the promises. Its Event is the one that began it.
type Period struct {
	Event
	Span
}

// Span returns the time from the first event to the last.
func (h History) Span() Span {
	if len(h) == 0 {
		return Span{}
	}
	return Span{h[0].At, h[len(h)-1].At}
}

// Periods returns the periods of these kinds. One that never ended lasts to the end of the history.
func (h History) Periods(kinds ...Kind) []Period {
	var periods []Period
	index := make(map[int]int) // by ID
	for _, e := range h {
		if slices.Contains(kinds, e.Kind) {
			index[e.ID] = len(periods)
			periods = append(periods, Period{e, Span{e.At, h.Span().To}})
		}
		if i, begun := index[e.ID]; begun && e.Kind == Ended {
			periods[i].To = e.At
		}
	}
	return periods
}

// Stalls returns when any process stood still, other than by a fault.
func (h History) Stalls() []Span {
	faults := h.faultsByActor()
	var stalls []Span
	for _, e := range h {
		if e.Kind != Stalled {
			continue
		}
		stall := Span{e.At - e.Lasted, e.At}
		if !slices.ContainsFunc(faults[e.Actor], stall.Touches) {
			stalls = append(stalls, stall)
		}
	}
	return union(stalls)
}

// faultsByActor returns the union of the faults of each actor.
func (h History) faultsByActor() map[string][]Span {
	faults := make(map[string][]Span)
	for _, p := range h.Periods(Fault) {
		faults[p.Actor] = append(faults[p.Actor], p.Span)
	}
	for actor, spans := range faults {
		faults[actor] = union(spans)
	}
	return faults
}
