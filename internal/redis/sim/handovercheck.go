package sim

import (
	"slices"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/protocol"
)

// handOverState is the state needed to check the two shortcuts of a hand-over. In an early round, a
// release immediately starts the round of a waiter in the same process. In a rejoin, a caller enters the
// queue without a first round, because its process has just released the lock.
type handOverState struct {
	// earlyRound is when a release in the caller's process last started a round of the caller, or zero.
	earlyRound monotime.Instant
	// turns is the set of nodes that have given the caller its turn, or granted its acquire while they had no queue.
	turns map[int]bool
}

// localWaiters returns the other callers of the process that wait in the queue for the same lock.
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

// noteAnswer records an answer if it shows that the caller is next on this node.
func (s *server) noteAnswer(op *protocol.Op, a protocol.Answer) {
	switch {
	case op.Kind == protocol.Enter && a.Code == protocol.Turn:
		s.noteTurn(op.Place)
	case op.Kind == protocol.Acquire && a.Code == protocol.Granted && !a.Queued:
		s.noteTurn(op.ID)
	case a.Code == protocol.Disputed:
		s.lastDispute = s.now
	}
}

// noteTurn records that the owner of a lease id or a place in the queue is next on this node.
func (s *server) noteTurn(id string) {
	if k := s.callerOf(id); k != nil {
		k.turns[s.index] = true
	}
}

// checkEarlyWin checks that the winner of an early round has been next on a quorum of nodes at some time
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
