package report

import "example.com/redlock/backend"

// Voter remembers what the Observer was last told about the vote of one node. In the zero value it
// was told nothing. A lock of its owner guards it.
type Voter struct {
	told backend.EventKind
}

// Voting tells the Observer whether the node votes, unless it knows that already. It never blocks.
func (r *Reporter) Voting(v *Voter, node string, votes bool) {
	kind := backend.EventNodeNotVoting
	if votes {
		kind = backend.EventNodeVoting
	}
	if r.observer == nil || kind == v.told {
		return
	}
	v.told = kind
	r.events.putAlways(backend.Event{Kind: kind, Node: node})
}

// Votes reports whether the Observer was last told that the node votes.
func (v *Voter) Votes() bool { return v.told == backend.EventNodeVoting }
