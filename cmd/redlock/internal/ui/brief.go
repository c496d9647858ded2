package ui

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/store"
	"example.com/redlock/redisnode"
)

// brief is an error with a text for people that leaves out what each node said.
type brief struct {
	text string
	err  error
}

func (b brief) Error() string { return b.err.Error() }

func (b brief) Unwrap() error { return b.err }

// FullText is all that err says, on one line.
func FullText(err error) string {
	var parts []string
	for line := range strings.Lines(err.Error()) { // of joined errors, and of YAML
		parts = append(parts, strings.TrimPrefix(strings.TrimSpace(line), "redlock: "))
	}
	return strings.Join(parts, "; ")
}

// BriefText is err for people: each thing once. -v and --json have the rest.
func BriefText(err error) string {
	switch e := err.(type) {
	case brief:
		return e.text
	case exit.Error:
		return BriefText(e.Err)
	case *redlock.QuorumError:
		return briefQuorum(e)
	}
	return unadvised(FullText(err))
}

// unadvised is text without what the advice below it says.
func unadvised(text string) string {
	return strings.Replace(text, "; "+redlock.ErrUndeclared.Error(), "", 1)
}

// mask hides in the text of err the passwords of URLs that were given where
// something else is expected. Answers of nodes hold none, but names and owner labels
// that may look like one.
func mask(err error, text string) string {
	_, asked := errors.AsType[*redlock.QuorumError](err)
	if asked || namesURL(err) {
		return text
	}
	return store.MaskPasswords(text)
}

// namesURL reports whether err may have a URL to paste, which has a word in the place of a password.
func namesURL(err error) bool {
	unfit, ok := errors.AsType[*redlock.UnfitError](err)
	return ok && unfit.Reason == backend.UnfitMode
}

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

// faults are what nodes said or did that was no answer.
type faults struct {
	nodes int // in all
	texts []string
	// at has the nodes for each text.
	at map[string][]string
}

func newFaults(nodes int) *faults { return &faults{nodes: nodes, at: make(map[string][]string)} }

func voteFaults(votes []redlock.Vote) *faults {
	f := newFaults(len(votes))
	for _, v := range votes {
		switch {
		case v.Err != nil:
			f.add(v.Node, v.Err)
		case v.Outcome == backend.OutcomeSilent:
			f.add(v.Node, errSilent)
		}
	}
	return f
}

var errSilent = errors.New("no answer in time")

func (f *faults) add(node string, err error) {
	text := FaultText(err)
	if len(f.at[text]) == 0 {
		f.texts = append(f.texts, text)
	}
	f.at[text] = append(f.at[text], node)
}

// FaultText is what a node's error has in common with the same of other nodes.
func FaultText(err error) string {
	if m, ok := errors.AsType[*redlock.MismatchError](err); ok && m.Cluster != "" {
		return m.Text // advice says the rest
	}
	text := strings.TrimPrefix(err.Error(), redlock.ErrNoQuorum.Error()+": ")
	text = strings.TrimPrefix(text, redisnode.ErrNotSent.Error()+": ")
	if op, ok := errors.AsType[*net.OpError](err); ok {
		where := ""
		if op.Source != nil {
			where = op.Source.String() + "->"
		}
		if op.Addr != nil {
			text = strings.ReplaceAll(text, " "+where+op.Addr.String(), "")
		}
		// "dial tcp: connect: connection refused" says one thing three times.
		text = strings.TrimPrefix(strings.TrimPrefix(text, op.Op+" "+op.Net+": "), "connect: ")
	}
	return text
}

// unsaid is what err says beyond what nodes said.
func (f *faults) unsaid(err error) string {
	if len(f.at[FaultText(err)]) > 0 {
		return ""
	}
	text := err.Error()
	for _, said := range f.texts { // the nodes' own may be its cause
		text = strings.TrimSuffix(text, ": "+said)
	}
	return text
}

// String says each fault once, with the nodes that have it.
func (f *faults) String() string {
	var lines []string
	for _, text := range f.texts {
		at := f.at[text]
		switch {
		case len(at) == f.nodes && f.nodes > 1:
			text = fmt.Sprintf("all %d nodes: %s", f.nodes, text)
		default:
			text = strings.Join(at, ", ") + ": " + text
		}
		lines = append(lines, text)
	}
	return strings.Join(lines, "; ")
}

// WithBrief gives err a shorter text, which BriefText returns. The result has the full text and the
// reasons of err.
func WithBrief(text string, err error) error { return brief{text, err} }

// NodeFaults returns the errors of those nodes for which match is true. Each error stands once, with
// the nodes that have it.
func NodeFaults(nodes []redlock.NodeState, match func(error) bool) string {
	f := newFaults(len(nodes))
	for _, n := range nodes {
		if n.Err != nil && match(n.Err) {
			f.add(n.Node, n.Err)
		}
	}
	return f.String()
}

// reworded is an error with another text, for people and for programs.
type reworded struct {
	text string
	err  error
}

func (r reworded) Error() string { return r.text }

func (r reworded) Unwrap() error { return r.err }

// Reword gives err another text, for people and for programs. The result has the reasons of err.
func Reword(text string, err error) error { return reworded{text, err} }
