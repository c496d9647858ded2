package ui

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/cmd/redlock/internal/exit"
)

// briefQuorum says an error without its votes.
func briefQuorum(e *redlock.QuorumError) string {
	if exit.IsHeld(e) {
		if kept, ok := errors.AsType[*redlock.KeptError](e); ok {
			return Printable(e.Name) + " is " + KeptText(kept.Owner, kept.Until)
		}
		return Printable(e.Name) + " is " + holder(e.Votes)
	}
	if e.Store != "" { // it has one vote
		return FullText(e)
	}
	votes := e.Votes
	if errors.Is(e, redlock.ErrQuarantined) { // which the reason has all of
		votes = slices.DeleteFunc(slices.Clone(votes), func(v redlock.Vote) bool { return v.Outcome == backend.OutcomeQuarantined })
	}
	faults := voteFaults(votes)
	said := strings.TrimSpace(e.Op + " " + Printable(e.Name))
	for _, r := range e.Reasons {
		if text := unadvised(faults.unsaid(r)); text != "" {
			said += ": " + text
		}
	}
	if errors.Is(e, redlock.ErrNoQuorum) && len(e.Votes) > 0 {
		said += ": " + shortfall(e)
	}
	if len(faults.texts) > 0 {
		said += ": " + faults.String()
	}
	return said
}

// holder says who holds a name, and for how long without renewal.
func holder(votes []redlock.Vote) string {
	var last redlock.Vote
	for _, v := range votes {
		if v.Holder != "" && v.Remaining >= last.Remaining {
			last = v
		}
	}
	owner, left := "others", last.Remaining
	if last.Owner != "" {
		owner = fmt.Sprintf("%q", last.Owner)
	}
	text := "held by " + HolderName(owner, last.Readers)
	if left > 0 {
		text += fmt.Sprintf(", expires in %.1f s", left.Seconds())
	}
	switch {
	case last.Err != nil: // broken, or of another kind
		text += ": " + last.Err.Error()
	case left > 0:
		text += " unless renewed"
	}
	return text
}

// shortfall says how many nodes there were for a quorum. Where enough have answered, some of them
// lacked the lease, so it counts those that agreed.
func shortfall(e *redlock.QuorumError) string {
	open := undecided(e.Votes)
	n, verb := open+answered(e.Votes), "answered"
	if n >= e.Need {
		n, verb = open+withOutcome(e.Votes, backend.OutcomeGranted), "agreed"
	}
	most := ""
	switch {
	case n >= e.Need: // the call was cut short
		n -= open
	case open > 0: // it was decided without them
		most = "at most "
	}
	return fmt.Sprintf("%s%d of %d nodes %s, need %d", most, n, len(e.Votes), verb, e.Need)
}

func answered(votes []redlock.Vote) int {
	return withOutcome(votes, backend.OutcomeGranted) + withOutcome(votes, backend.OutcomeRefused)
}

func withOutcome(votes []redlock.Vote, outcome backend.Outcome) int {
	n := 0
	for _, v := range votes {
		if v.Outcome == outcome {
			n++
		}
	}
	return n
}

// undecided is how many nodes could have answered, had they been asked or waited
// for.
func undecided(votes []redlock.Vote) int {
	n := 0
	for _, v := range votes {
		if v.Err == nil && (v.Outcome == backend.OutcomeUnasked || v.Outcome == backend.OutcomeOpen) {
			n++
		}
	}
	return n
}
