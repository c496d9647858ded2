package report

import "example.com/redlock/backend"

// Voter remembers whether a node was last reported to the Observer as voting. The zero value means that
// nothing has been reported yet. The caller must guard a Voter with its own mutex.
type Voter struct {
	reported backend.EventKind
}

// Voting tells the Observer whether the node votes, if that has changed. It never blocks.
func (r *Reporter) Voting(v *Voter, node string, votes bool) {
	kind := backend.EventNodeNotVoting
	if votes {
		kind = backend.EventNodeVoting
	}
	if r.observer == nil || kind == v.reported {
		return
	}
	v.reported = kind
	r.events.putAlways(backend.Event{Kind: kind, Node: node})
}

// Votes reports whether the Observer was last told that the node votes.
func (v *Voter) Votes() bool { return v.reported == backend.EventNodeVoting }
