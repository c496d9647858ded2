package inspect

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/store"
	"example.com/redlock/cmd/redlock/internal/ui"
	"example.com/redlock/internal/shared/nodetext"
)

// PinnedText describes a lock for which IsPinned is true.
const PinnedText = "kept past its end by an open transaction"

// Notes says what is unusual about a lock. keptText says how long its minimum hold lasts, if it has one.
func Notes(st Lock, kind store.Kind, keptText string) string {
	var notes []string
	note := func(applies bool, text string) {
		if applies {
			notes = append(notes, text)
		}
	}
	allAnswered := AllAnswered(st.Votes)
	note(st.Partial && allAnswered, "partial")
	note(st.Partial && !allAnswered, "partial as far as known")
	note(st.Kept, ui.CommandEnded)
	note(st.Kept && st.Held, keptText)
	outcome, _ := st.OutcomeText()
	note(st.Kept && st.Held, outcome)
	note(st.Broken, "broken")
	note(st.Disputed, nodetext.Disputed)
	note(IsPinned(kind, st.Status), PinnedText)
	note(st.Foreign, "no lease of ours")
	note(st.NoTTL, "no TTL")
	return strings.Join(notes, ", ")
}

// Remaining returns how long a lease lasts if it is not extended. That is until a quorum is free or,
// if one is free already, until all nodes are.
func Remaining(st redlock.Status) time.Duration {
	return cmp.Or(st.Remaining, longestRemaining(st.Votes))
}

// RemainingText is Remaining for the table of redlock list.
func RemainingText(st redlock.Status) string {
	d := Remaining(st)
	switch {
	case d < 0:
		return "forever"
	case d == 0:
		return ""
	}
	return d.Round(100 * time.Millisecond).String()
}

// longestRemaining returns the time until the last key ends. It is negative if one never does.
func longestRemaining(votes []redlock.Vote) time.Duration {
	var longest time.Duration
	for _, v := range votes {
		if v.Remaining < 0 {
			return v.Remaining
		}
		longest = max(longest, v.Remaining)
	}
	return longest
}

// Fault says why n, which is one of nodes, does not vote. It is empty if n votes.
func Fault(n redlock.NodeState, nodes []redlock.NodeState) string {
	switch {
	case Votes(n):
		return ""
	case n.Err != nil:
		return strings.TrimPrefix(ui.FaultText(n.Err), redlock.ErrUnfit.Error()+": ") // its standing says that
	case slices.ContainsFunc(nodes, func(other redlock.NodeState) bool { return other.HasRecords }):
		return "lost its data; its quarantine begins when a client next requests a lock"
	case n.HasEvicted:
		return "it has evicted keys, and has no redlock data"
	}
	return "not initialised (it has no redlock data)"
}

// FindingText returns the text of f for people. A failed connection is shortened as in Fault.
func FindingText(f redlock.Finding) string {
	if f.Check == "reachable" && f.Err != nil && f.Text == f.Err.Error() {
		return ui.FaultText(f.Err)
	}
	return f.Text
}

// IsModeHint reports whether f is the reminder of what best effort gives up. It must not follow a failure, because
// it says that there is nothing to do.
func IsModeHint(f redlock.Finding) bool { return f.Check == "best effort" }

// Summaries returns the words for a node that grants locks, and for one that does not.
func (in Inspector) Summaries(w nodetext.Words) (works, fails string) {
	if in.Store != store.Redis {
		return "works", "does not work"
	}
	return w.Ready(), w.NotReady()
}

// ReaderNames returns a text for each reader that st names, followed by the number of other readers.
// escape makes an owner label safe to show.
func ReaderNames(st redlock.Status, escape func(string) string) (names []string) {
	for _, owner := range st.ReaderOwners {
		if owner == "" {
			names = append(names, "unknown")
		} else {
			names = append(names, escape(owner))
		}
	}
	if more := st.Readers - len(names); more > 0 {
		names = append(names, fmt.Sprintf("and %d more", more))
	}
	return names
}
