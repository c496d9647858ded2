package client

import (
	"slices"
	"time"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/protocol"
)

const (
	// heartbeatInterval is how often a process's first waiter for a lock repeats its Enter. This marks
	// the process as alive, detects a holder that has died, and recovers from a lost wake.
	heartbeatInterval = time.Second
	// heartbeatGrid rounds the times of heartbeats, so that heartbeats for many locks share a write.
	heartbeatGrid = 50 * time.Millisecond
	// foreignPollInterval, plus up to as much jitter, is how often the first waiter polls a lock that a
	// client of another library holds. Such a client does not wake waiters when it releases.
	foreignPollInterval = 50 * time.Millisecond
	// queueTimeout is how long a waiter stays in the queue while no quorum answers.
	queueTimeout = 2 * time.Second
	// leaveAfter is how long after winning a writer removes its place. On a busy lock most writers
	// release sooner, and the release removes the place at no extra cost.
	leaveAfter = 20 * time.Millisecond
)

// queueState is an attempt's state in the queue of waiters. The queue only says when to start a round,
// so safety never depends on it.
//
// A waiter leaves the queue and polls if no quorum has answered for queueTimeout. It also does so while
// its process cannot subscribe on a quorum of voting nodes, which means that two tries have failed or
// one has hung for 500 ms.
type queueState struct {
	// place is the caller's entry as the nodes store it. It is empty if the caller never waited in the queue.
	place string
	// ticket orders the queue. The caller keeps it if it has to enter again.
	ticket uint64
	// heartbeatAt is when a waiter repeats its Enter, and when a holder removes its place. It is zero
	// once the place is removed.
	heartbeatAt Instant
	// noQuorumSince is when Enters began to fail on too many nodes for a quorum, or zero.
	noQuorumSince Instant
	// avoidUntil is when the caller may use the queue again after it was unreachable.
	avoidUntil Instant
	// cannotSubscribe is true if the caller stays out of the queue because no quorum could wake it.
	cannotSubscribe bool
	// inQueue is true if the caller waits in the queue, or has asked to. It stays true during its rounds.
	inQueue bool
	// firstInProcess is true if the caller sends the heartbeats for all waiters of its process for this lock.
	firstInProcess bool
}

// nodeQueueState is the caller's place at one node.
type nodeQueueState struct {
	// ahead is the number of waiters before the caller there.
	ahead int32
	// onlyLocalAhead is true if this process's own earlier waiters could account for all of those when
	// the node answered.
	onlyLocalAhead bool
	// mayHavePlace is true from the write of an Enter until the node has confirmed the removal.
	mayHavePlace bool
	// enterUnwritten is true while an Enter waits to be written.
	enterUnwritten bool
	// placeConfirmed is true if the node has answered the last Enter.
	placeConfirmed bool
	// enterFailed is true if the last Enter has failed.
	enterFailed bool
}

// waiterID identifies the caller in the queue. All its ids begin with it.
func (a *Attempt) waiterID() string { return a.req.ID[:protocol.WaiterDigits] }

// InQueue reports whether the caller waits in the queue, or has asked to.
func (a *Attempt) InQueue() bool { return a.inQueue }

// HasPlace reports whether the attempt is still responsible for its place. If the process is woken
// for any other place, it removes that place.
func (a *Attempt) HasPlace() bool {
	leavesLater := a.hasLease() && a.heartbeatAt != 0
	return a.inQueue || leavesLater
}

func (a *Attempt) countPlaces() int {
	return a.count(func(n *nodeState) bool { return n.placeConfirmed })
}

func (a *Attempt) countWakes() int { return a.count(func(n *nodeState) bool { return n.woke }) }

// placedAtQuorum reports whether a quorum has the caller in the queue.
func (a *Attempt) placedAtQuorum() bool { return a.countPlaces() >= a.cfg.Quorum }

// Position is the number of waiters ahead of the caller. Nodes may disagree, so it is the smallest
// number that a quorum of them does not exceed. It is -1 until a quorum has answered.
func (a *Attempt) Position() int {
	known := make([]int32, 0, 16)
	for i := range a.nodes {
		if n := &a.nodes[i]; n.placeConfirmed {
			known = append(known, n.ahead)
		}
	}
	if len(known) < a.cfg.Quorum {
		return -1
	}
	slices.Sort(known)
	return int(known[a.cfg.Quorum-1])
}

// wantsQueue reports whether the request is one that waits in the queue. A caller that limits its rounds
// polls instead.
func (a *Attempt) wantsQueue() bool {
	return !a.req.NoWait && a.req.MaxAttempts == 0 && !a.req.isTakeover()
}

// canUseQueue reports whether the caller wants to wait in the queue, and the queue works for it.
func (a *Attempt) canUseQueue(now Instant) bool {
	return a.wantsQueue() && now >= a.avoidUntil && !a.cannotSubscribe
}

// awaitsSubscription reports whether the caller polls only until its process can subscribe.
func (a *Attempt) awaitsSubscription() bool {
	return a.cannotSubscribe && a.wantsQueue() && a.seeksLease()
}

// enterQueue starts to wait in the queue.
func (a *Attempt) enterQueue(now Instant) {
	a.setPhase(phaseWaiting)
	a.place = protocol.Place{Waiter: a.waiterID(), Client: a.cfg.Client, Mode: a.req.Mode, Owner: a.req.Owner}.String()
	a.inQueue = true
	a.firstInProcess = false
	a.noQuorumSince = 0
	a.emit(EffectWaiting)
	a.enterAll(now)
}

// assignTicket chooses the ticket when the first Enter is written, because the nodes' clocks may be
// unknown until then.
func (a *Attempt) assignTicket(now Instant, p Proposer) {
	if a.ticket == 0 {
		a.ticket = p.NextTicket(now)
	}
}

// enterAll sends an Enter to every node, and schedules the next heartbeat.
func (a *Attempt) enterAll(now Instant) {
	a.heartbeatAt = now.Add(heartbeatInterval)
	a.heartbeatAt -= a.heartbeatAt % Instant(heartbeatGrid)
	for i := range a.nodes {
		a.enter(i)
	}
}

// enter takes or renews the place at a node. The answer says again whether it is the caller's turn.
func (a *Attempt) enter(node int) {
	n := &a.nodes[node]
	n.woke = false
	if n.enterUnwritten {
		return // heartbeats must not pile up for a slow node
	}
	n.enterUnwritten = true
	a.send(Message{Kind: protocol.Enter, Node: node})
}

// handleEnter handles the outcome of an Enter.
func (a *Attempt) handleEnter(now Instant, n *nodeState, ev *Event) {
	if ev.Kind == EventFailed {
		n.enterUnwritten = false
	}
	if !a.inQueue {
		return
	}
	before := a.Position()
	n.placeConfirmed = ev.Kind == EventAnswered
	n.enterFailed = !n.placeConfirmed
	if n.placeConfirmed {
		a.recordPlace(now, n, ev)
	}
	if a.placedAtQuorum() {
		a.noQuorumSince = 0
	} else if a.count(func(n *nodeState) bool { return n.enterFailed }) > a.cfg.spare() {
		a.noQuorumSince = monotime.Earlier(a.noQuorumSince, now)
	}
	if a.phase != phaseWaiting {
		return
	}
	n.record(now, ev)
	startsToWait := a.rejoining && a.mustWait()
	if startsToWait {
		a.rejoining = false
	}
	moved := !a.rejoining && a.Position() != before && a.placedAtQuorum()
	if a.req.Watched && (startsToWait || moved) {
		a.emit(EffectWaiting)
	}
	switch {
	case a.reason().final():
		a.giveUpInQueue()
	case a.rejoining && a.noQuorumSince != 0: // run the skipped round to find out what is wrong
		a.leaveQueue()
		a.requestRound()
	case a.cfg.FailFast && a.noQuorumSince != 0 && a.quorumUnavailable():
		a.emit(EffectWithdrew)
		a.withdraw(now, now)
	default:
		a.awaitWakes()
	}
}

// recordPlace records the answer to an Enter. It brings the next heartbeat forward if the lock will
// become free without a wake.
func (a *Attempt) recordPlace(now Instant, n *nodeState, ev *Event) {
	ans := ev.Answer
	n.ahead = int32(ans.Ahead)
	n.onlyLocalAhead = ans.Ahead <= ev.LocalAhead
	n.woke = n.woke || ans.Code == protocol.Turn
	a.highest = max(a.highest, ev.Highest)
	waitsForHolder := ans.Code.Taken() && a.phase == phaseWaiting
	if n.ahead > 0 || waitsForHolder {
		a.outageSince = 0 // the caller waits for others, not for the nodes
	}
	if ans.Code == protocol.Foreign && n.ahead == 0 {
		a.heartbeatAt = min(a.heartbeatAt, now.Add(foreignPollInterval+jitter(foreignPollInterval, a.random())))
	}
	if ans.Holder == protocol.KeptHolder && ans.Remaining >= 0 {
		a.heartbeatAt = min(a.heartbeatAt, now.Add(Remaining(ans)+heartbeatGrid))
	}
}

// giveUpInQueue ends a wait whose verdict is final. The other waiters of the process are told.
func (a *Attempt) giveUpInQueue() {
	a.leaveQueue()
	a.emit(EffectWithdrew)
	a.giveUp()
}

// stepQueue handles the events that the Machine has for a caller in the queue.
func (a *Attempt) stepQueue(now Instant, ev *Event) {
	if !a.inQueue {
		return
	}
	switch ev.Kind {
	case EventWoken:
		a.nodes[ev.Node].woke = true
		a.highest = max(a.highest, ev.Highest)
		if a.phase == phaseWaiting {
			a.awaitWakes()
		}
	case EventReenter:
		a.enter(ev.Node)
	case EventFirstInProcess:
		a.firstInProcess = true
		a.heartbeatAt = max(a.heartbeatAt, ev.At)
	case EventLocalRound:
		a.handleLocalRound(now)
	case EventLocalRelease:
		a.handleLocalRelease(ev)
	case EventQueueUnreachable:
		if a.phase == phaseWaiting {
			a.withdraw(now, ev.At)
		}
	case EventUnsubscribed:
		if a.phase == phaseWaiting {
			a.leaveQueue()
			a.requestRound()
		}
	}
}

// awaitWakes waits in the queue. It asks for a round as soon as a quorum has woken the caller.
func (a *Attempt) awaitWakes() {
	a.setPhase(phaseWaiting)
	if a.countWakes() >= a.cfg.Quorum {
		a.requestRound()
	}
}

// queueDue is when tickQueue has something to do, or zero.
func (a *Attempt) queueDue() Instant {
	switch {
	case !a.HasPlace():
		return 0
	case !a.inQueue: // a holder removes its place then
		return a.heartbeatAt
	case a.noQuorumSince != 0 && a.phase == phaseWaiting:
		return min(a.heartbeatAt, a.noQuorumSince.Add(queueTimeout))
	case a.needsHeartbeat():
		return a.heartbeatAt
	}
	return 0
}

// needsHeartbeat reports whether a waiter repeats its Enter. Most waiters do not, because the first
// waiter of a process keeps the others' places alive.
func (a *Attempt) needsHeartbeat() bool {
	return a.firstInProcess || a.req.Watched || a.noQuorumSince != 0 || a.countWakes() > 0
}

// tickQueue removes the place, leaves an unreachable queue or sends a heartbeat, whichever is due.
func (a *Attempt) tickQueue(now Instant) {
	if !a.queueDue().Reached(now) {
		return
	}
	switch {
	case !a.inQueue:
		a.removePlace()
	case a.phase == phaseWaiting && a.noQuorumSince != 0 && now.Sub(a.noQuorumSince) >= queueTimeout:
		a.emit(EffectWithdrew)
		a.withdraw(now, now.Add(-queueTimeout))
	default:
		a.heartbeat(now)
	}
}

// heartbeat repeats the Enter at every node.
//
// The nodes may disagree on who is first, so a caller that only some nodes have woken starts a round
// now. It does not if too many of the others fail or report a holder, because its frames would prevent
// that holder from joining more nodes.
func (a *Attempt) heartbeat(now Instant) {
	unavailable := a.count(func(n *nodeState) bool {
		wouldNotGrant := n.Holder != nil || n.failing()
		return wouldNotGrant && !n.woke
	})
	worthARound := a.phase == phaseWaiting && a.countWakes() > 0 && unavailable <= a.cfg.spare()
	if a.req.Watched && a.placedAtQuorum() {
		a.emit(EffectWaiting)
	}
	a.enterAll(now)
	if worthARound {
		a.requestRound()
	}
}

// withdraw leaves a queue that has been unreachable since the given time, and polls for a while. Only a
// round shows whether there is an outage.
func (a *Attempt) withdraw(now, since Instant) {
	a.leaveQueue()
	a.lastVerdict = nil
	a.outageSince = since
	a.avoidUntil = now.Add(queueTimeout)
	a.requestRound()
}

// loseInQueue continues to wait after a lost round. The undo makes the nodes wake the first waiter
// again. If the round was lost because of errors, the caller backs off first, because it would otherwise
// repeat failing rounds as fast as the network allows.
func (a *Attempt) loseInQueue(now Instant) {
	reason := a.reason()
	if a.countsAsOutage(reason) {
		a.outageSince = monotime.Earlier(a.outageSince, now)
	} else {
		a.outageSince = 0
	}
	switch {
	case reason.final():
		a.giveUpInQueue()
	case a.lostToRival():
		a.awaitWakes()
	case a.outageTooLong(now):
		// The queue answers, but frames fail. The other waiters are not told: each has its own ConnectWait.
		a.leaveQueue()
		a.giveUp()
	default:
		const longWait, remaining = false, 0 // no holder is known
		a.startBackoff(now, backoff(a.seq, now.Sub(a.startedAt), longWait, remaining, a.random()))
	}
}

// lostToRival reports whether the round was lost because of rivals: so many nodes refused that no quorum
// was left, or some refused and none returned an error. Timeouts do not count as errors here, because
// they already slow the rounds down.
func (a *Attempt) lostToRival() bool {
	refusals := a.count(func(n *nodeState) bool {
		return n.Response == ResponseNo || n.Response == ResponseBehind || n.Response == ResponseYielded
	})
	errors := a.count(func(n *nodeState) bool { return n.frameWritten() && n.Fault != nil && n.Fault.Kind != FaultTimeout })
	if errors == 0 {
		return refusals > 0
	}
	return refusals > a.cfg.spare()
}

// winInQueue ends the wait of a caller that has won. A reader removes its place at once, or it would
// be woken again with the readers behind it.
func (a *Attempt) winInQueue(now Instant) {
	if !a.inQueue {
		return
	}
	if a.req.Mode == protocol.Shared {
		a.leaveQueue()
		return
	}
	a.inQueue = false
	a.heartbeatAt = now.Add(leaveAfter)
}

// leaveQueue stops waiting in the queue, and removes the place.
func (a *Attempt) leaveQueue() {
	a.inQueue = false
	a.removePlace()
}

// updatePlaceExpiry records how long the place may last from the end of the wait. At a node that answers,
// the heartbeats of the process have kept it alive, however long ago the caller's own last Enter was.
func (a *Attempt) updatePlaceExpiry(now Instant) {
	for i := range a.nodes {
		if n := &a.nodes[i]; n.mayHavePlace && !n.enterFailed {
			n.mayStoreFor(now, protocol.QueueTTL*time.Millisecond)
		}
	}
}

// removePlace asks the nodes to remove the place, unless that was done. The lease is not affected.
func (a *Attempt) removePlace() {
	if a.heartbeatAt == 0 {
		return
	}
	a.heartbeatAt = 0
	for i := range a.nodes {
		n := &a.nodes[i]
		n.placeConfirmed = false
		if n.mayHavePlace {
			a.send(Message{Kind: protocol.Release, Node: i, Leave: true})
		}
	}
}
