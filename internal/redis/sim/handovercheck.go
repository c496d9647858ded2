package sim

import (
	"slices"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/protocol"
)

// handOverState is what the checks know of a caller's use of the two shortcuts of a hand-over.
type handOverState struct {
	// earlyRound is when a release in the caller's process last started a round of the caller, or zero.
	earlyRound monotime.Instant
	// turns has the nodes that have given the caller its turn, or have granted while they had no queue.
	turns map[int]bool
}

// localWaiters returns the other callers of the process that wait in the queue for the same name.
func (k *caller) localWaiters() []*caller {
	return slices.DeleteFunc(slices.Clone(k.callers), func(other *caller) bool {
		return other == k || other.lock != k.lock || !other.attempt.InQueue()
	})
}

// begin begins the attempt, and counts a caller that skips its first round because of a recent release.
func (k *caller) begin() {
	k.sendEvent(client.EventBegin)
	if k.attempt.InQueue() && k.attempt.StartedAt() == 0 && len(k.localWaiters()) == 0 {
		k.counts.add("hand-over: rejoined")
	}
}

// release releases the lease, and notes the round of another caller that starts because of that.
func (k *caller) release() {
	k.endHold()
	waiters := slices.DeleteFunc(k.localWaiters(), func(other *caller) bool { return other.attempt.StartedAt() == k.now })
	k.sendEvent(client.EventRelease)
	for _, other := range waiters {
		if other.attempt.StartedAt() == k.now {
			k.counts.add("hand-over: early round")
			other.earlyRound = k.now
		}
	}
}

// noteAnswer takes in an answer with which the node may let a caller go next.
func (s *server) noteAnswer(op *protocol.Op, a protocol.Answer) {
	switch {
	case op.Kind == protocol.Enter && a.Code == protocol.Turn:
		s.noteTurn(op.Place)
	case op.Kind == protocol.Acquire && a.Code == protocol.Granted && !a.Queued:
		s.noteTurn(op.ID)
	}
}

// noteTurn records the node for the caller that an id or a place belongs to.
func (s *server) noteTurn(id string) {
	if k := s.callerOf(id); k != nil {
		k.turns[s.index] = true
	}
}

// checkEarlyWin demands that the winner of an early round has been next on a quorum of nodes at some time
// during its wait. Unlike checkTurn, it holds during faults too.
func (k *caller) checkEarlyWin() {
	if k.earlyRound == 0 {
		return
	}
	wonEarly := k.earlyRound == k.attempt.StartedAt()
	k.counts.addEither(wonEarly, "hand-over: early round won", "hand-over: won after a lost early round")
	if wonEarly && len(k.turns) < k.cfg.Quorum {
		k.violation("order: %s has won an early round, but was next on only %d nodes", shortID(k.attempt.ID()), len(k.turns))
	}
}
