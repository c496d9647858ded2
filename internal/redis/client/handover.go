package client

import "example.com/redlock/internal/redis/protocol"

// Two shortcuts each save a round trip when a lock passes from its holder to a waiter. Both begin with
// a guess, and a wrong guess costs only time, because the nodes' queues still decide who is next.
//
// Rejoin: a process whose release has just woken a waiter would take the key from that waiter with a
// round, see the queue, and undo the round. So its next writer enters the queue without a round.
//
// Early round: if the next waiter seems to belong to the process that releases, its frame follows the
// release without waiting for the wake. No process can know that its waiter is next, because another
// can enter with an older ticket at any time. So an Enter travels between the release and the frame,
// and a grant is a vote only at a node which has said that it is the caller's turn.

// handOverState is an attempt's state for the two shortcuts.
type handOverState struct {
	// wokeWaiter is true if the release of the lease has woken a waiter at some node.
	wokeWaiter bool
	// rejoining is true if the caller has entered the queue without a round, and has found no reason
	// to wait so far.
	rejoining bool
	// early is true if the caller has asked for its current round without being woken.
	early bool
}

// justHandedOver reports whether a recent release of the lock has woken a waiter, and the queue would
// work for the process at once.
func (m *Machine) justHandedOver(now Instant, name string) bool {
	if !m.handedOver.has(now, name) {
		return false
	}
	subscribed := 0
	for i := range m.links {
		if l := &m.links[i]; l.subscribed && l.Votes(now) {
			subscribed++
		}
	}
	return subscribed >= m.cfg.Quorum
}

// makesEarlyRounds is false with plain keys. Clients of other libraries poll, and would never find the
// key free if a release and the next frame were sent in one write.
func (m *Machine) makesEarlyRounds() bool { return !m.cfg.Keys.Plain }

// announceRound tells the second waiter of the process that the first, a writer, has started a round.
func (m *Machine) announceRound(a *Attempt) {
	queue := m.waiters.byName[a.req.Name]
	if m.makesEarlyRounds() && len(queue) > 1 && queue[0] == a && a.req.Mode == protocol.Exclusive {
		m.post(queue[1], Event{Kind: EventLocalRound})
	}
}

// announceRelease tells the first waiter of the process that the release of holder is on its way. A
// reader's release may not free the lock, and neither does a release during a minimum hold.
func (m *Machine) announceRelease(now Instant, holder *Attempt) {
	queue := m.waiters.byName[holder.req.Name]
	if m.makesEarlyRounds() && len(queue) > 0 && holder.req.Mode == protocol.Exclusive && now >= holder.minHoldUntil {
		m.post(queue[0], Event{Kind: EventLocalRelease, Highest: holder.token})
	}
}

// handleLocalRound asks the nodes whether waiters of other processes are still ahead of the caller. The
// Enter shares the write of the round's frame, so the answer is there before the lease can be released.
func (a *Attempt) handleLocalRound(now Instant) {
	if a.isWaitingWriter() && !a.followsOwnProcess() {
		a.enterAll(now)
	}
}

// handleLocalRelease asks for an early round if the caller is probably the next in the queue.
func (a *Attempt) handleLocalRelease(ev *Event) {
	if a.isWaitingWriter() && a.followsOwnProcess() {
		a.highest = max(a.highest, ev.Highest)
		a.early = true
		a.requestRound()
	}
}

// isWaitingWriter reports whether the caller could make an early round. Readers wait for their wakes, so
// that they start together.
func (a *Attempt) isWaitingWriter() bool {
	return a.phase == phaseWaiting && a.req.Mode == protocol.Exclusive
}

// followsOwnProcess guesses from a quorum's last answers that no waiter of another process is ahead.
func (a *Attempt) followsOwnProcess() bool {
	return a.count(func(n *nodeState) bool { return n.placeConfirmed && n.onlyLocalAhead }) >= a.cfg.Quorum
}

// mustWait reports whether the answers to the caller's Enter leave too few nodes that could give it its turn.
func (a *Attempt) mustWait() bool {
	withoutTurn := a.count(func(n *nodeState) bool { return !n.woke && (n.placeConfirmed || n.enterFailed) })
	return a.placedAtQuorum() && withoutTurn > a.cfg.spare()
}

// mayPassQueue reports whether the caller may use a grant of a node at which there is a queue.
func (a *Attempt) mayPassQueue(n *nodeState) bool { return a.inQueue && (!a.early || n.woke) }
