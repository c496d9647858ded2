package client

import "example.com/redlock/internal/redis/protocol"

// Proposer supplies the numbers from which an attempt makes its token and its ticket.
type Proposer interface {
	// Propose returns what is known about the tokens of the lock's shard.
	Propose(now Instant, name string) Proposal
	// NextTicket returns the nodes' time in microseconds, which orders the waiters in a queue.
	NextTicket(now Instant) uint64
}

// proposeToken chooses the token of a round when its first frame is written, because the nodes' clocks
// may be unknown until then. The time is usually above every counter, so no raise is needed.
func (a *Attempt) proposeToken(now Instant, p Proposer) {
	if a.token != 0 {
		return
	}
	a.proposal = p.Propose(now, a.req.Name)
	a.token = a.proposal.micros
	if highest := max(a.proposal.highest, a.highest); highest >= a.token {
		a.token = min(a.proposal.above(highest, a.random()), protocol.MaxExact-1)
	}
}

// isWitness reports whether a node witnesses the token: the token exceeds the node's counter and floor
// from before it stored our key, and its counter reached the token while it had our key. The quorums of
// two holders share such a node, so the later holder has the larger token. That node also has the earlier
// holder's trace, so it must have checked its traces.
func (a *Attempt) isWitness(n *nodeState) bool {
	return a.canWitness(n) && n.counted >= a.token && n.traced == tracesCleared
}

// canWitness reports whether a node is a witness, or a Raise would make it one.
func (a *Attempt) canWitness(n *nodeState) bool {
	return n.status == statusOK && n.highestBefore < a.token
}

// raise chooses a token that a quorum can witness, and asks the voters to advance their counters to it. The same
// request makes a voter check the traces that it has found.
func (a *Attempt) raise() {
	if a.count(a.canWitness) < a.cfg.Quorum {
		a.token = a.proposal.above(a.highest, a.random())
	}
	for i := range a.nodes {
		n := &a.nodes[i]
		hasTraces := n.votes() && n.traced == tracesFound
		if hasTraces {
			n.traced = tracesChecking
		}
		if hasTraces || a.canWitness(n) && n.sentToken < a.token {
			n.sentToken = a.token
			a.send(Message{Kind: protocol.Raise, Node: i, ID: a.id, Token: a.token})
		}
	}
}

// handleRaise handles the outcome of a Raise. A voter that fails it cannot witness the token, so
// its vote is dropped.
func (a *Attempt) handleRaise(now Instant, n *nodeState, ev *Event) {
	if a.phase != phaseVoting || ev.Msg.Seq != a.seq {
		return
	}
	if n.status == statusOK {
		if ev.answeredWith(protocol.Done) {
			n.counted = max(n.counted, ev.Msg.Token)
			n.traced = tracesCleared
		} else {
			n.record(now, ev)
			n.dropVote()
		}
		if ev.answeredWith(protocol.Done) && ev.Answer.Kept && !n.kept { // it has put a minimum hold back
			n.record(now, ev)
			n.kept = true
		}
	}
	a.decideRound(now)
}
