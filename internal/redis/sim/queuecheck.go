package sim

import (
	"slices"
	"time"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/protocol"
)

const (
	queueTTL = protocol.QueueTTL * time.Millisecond
	// withdrawWithin is how long a waiter may take to leave an unreachable queue, not counting node timeouts.
	withdrawWithin = 4 * time.Second
	// handOverWithin is how long a lock may stay free while a caller is queued and there are no faults. It
	// is shorter than the fallback timer for lost wakes, so that this timer cannot hide a missing wake.
	handOverWithin = 300 * time.Millisecond
)

// waitState is the state that the queue checks keep about a caller.
type waitState struct {
	began monotime.Instant
	// queuedAt is when the caller entered the queue, or zero.
	queuedAt monotime.Instant
	place    string
	ticket   uint64
	// ahead lists the callers that were already queued on all nodes when this caller began.
	ahead []*caller
}

// postponeSettling moves settledAt later, because a node has just started or stopped voting.
func (sim *simulation) postponeSettling() {
	sim.settledAt = max(sim.settledAt, sim.now.Add(sim.cfg.leftoverTTL()))
}

// undisturbed reports whether the caller began after the run had settled, and no node is in quarantine or
// needs one. Nodes that were not healed may still be unavailable.
func (k *caller) undisturbed() bool {
	return k.healed && k.began >= k.settledAt && !slices.ContainsFunc(k.servers, func(s *server) bool { return s.needsQuarantine }) &&
		!slices.ContainsFunc(k.clients, func(c *computer) bool {
			return slices.ContainsFunc(c.running.peers, func(p *peer) bool { return p.quarantine != nil })
		})
}

func (k *caller) beginWait() {
	k.began = k.now
	if !k.undisturbed() {
		return
	}
	for _, c := range k.clients {
		for _, other := range c.running.callers {
			if other.lock == k.lock && other.queuedOnAllNodes() {
				k.ahead = append(k.ahead, other)
			}
		}
	}
}

func (k *caller) queuedOnAllNodes() bool {
	queue := keyspace.Queue(lockNames[k.lock])
	return !k.dead && k.attempt.InQueue() &&
		!slices.ContainsFunc(k.servers, func(s *server) bool { return s.model.Score(queue, k.place) == 0 })
}

// checkWait checks that a caller stays in the queue while a quorum answers, and leaves the queue otherwise.
func (k *caller) checkWait() {
	switch inQueue := k.attempt.InQueue(); {
	case inQueue && k.queuedAt == 0:
		k.queuedAt = k.now
	case inQueue:
		k.checkQueueReachable()
	case k.queuedAt != 0 && k.hold == nil:
		k.counts.add("queue: withdrew")
		k.queuedAt = 0
		if k.undisturbed() {
			k.violation("queue: %s withdrew although a quorum answers", shortID(k.attempt.ID()))
		}
	}
}

// checkQueueReachable checks that a quorum has recently answered a queued caller's process. The limit
// grows with the number of workers, because they may notice an outage one after another.
func (k *caller) checkQueueReachable() {
	limit := time.Duration(max(k.cfg.Workers, 1)) * (withdrawWithin + k.cfg.MaxTTL/4)
	since, answered := k.now.Add(-limit), 0
	for _, p := range k.peers {
		if max(p.lastEnterReply, k.queuedAt, k.suspendedUntil) > since {
			answered++
		}
	}
	if answered < k.cfg.Quorum {
		k.violation("queue: %s waits, and no quorum has answered for %v", shortID(k.attempt.ID()), limit)
	}
}

// checkTurn checks that a winner has overtaken no waiter and was woken promptly. It applies only once all
// nodes are healed and the run has settled.
func (k *caller) checkTurn() {
	if !k.allNodesHealed || !k.undisturbed() {
		return
	}
	for _, other := range k.ahead {
		k.counts.add("queue: others were ahead")
		switch {
		case !other.queuedOnAllNodes(), k.shared() && other.shared():
		case k.ticket != 0 && k.ticket <= other.ticket && k.began.Sub(other.began) < k.ticketError():
			k.counts.add("queue: overtaken by an earlier ticket")
		default:
			k.violation("order: %s has overtaken %s", shortID(k.attempt.ID()), shortID(other.attempt.ID()))
		}
	}
	free := k.queuedAt
	for _, h := range k.history {
		if h.Name == k.lock {
			free = max(free, h.Until())
		}
	}
	if k.queuedAt != 0 && !k.anyClockSetBack() && k.lastDispute < k.began && k.now.Sub(free) > handOverWithin {
		k.violation("wake: %s has waited for a free lock for %v", shortID(k.attempt.ID()), k.now.Sub(free))
	}
}

// ticketError returns how far two processes may disagree about the nodes' time, on which tickets are
// based. Each hello reads the clock again, so a reading drifts for at most checkEvery.
func (sim *simulation) ticketError() time.Duration {
	var rate float64
	for _, s := range sim.servers {
		rate = max(rate, s.rate, -s.rate)
	}
	return 2*minTimeout + maxSafeStep(sim.cfg) + time.Duration(2*rate*float64(checkEvery))
}
