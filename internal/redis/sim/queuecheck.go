package sim

import (
	"slices"
	"time"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/protocol"
)

const (
	queueTTL = protocol.QueueTTL * time.Millisecond
	// withdrawWithin is how long a waiter may take to leave a queue that is out of reach, timeouts aside.
	withdrawWithin = 4 * time.Second
	// handOverWithin is how long a name may be free while a caller waits in the queue and all is well.
	// It is too short for the timer that makes up for a lost wake.
	handOverWithin = 300 * time.Millisecond
)

// waitState is what the checks know of a caller's wait.
type waitState struct {
	began monotime.Instant
	// queuedAt is since when the caller waits in the queue, or zero.
	queuedAt monotime.Instant
	place    string
	ticket   uint64
	// ahead are the callers that waited in the queue on all nodes when this one began.
	ahead []*caller
}

// postponeSettling takes in that a node has only just begun to vote, or ceased to.
func (sim *simulation) postponeSettling() {
	sim.settledAt = max(sim.settledAt, sim.now.Add(sim.cfg.leftoverTTL()))
}

// undisturbed reports whether nothing has been left of the faults of the healed nodes since the caller began.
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

// checkWait demands that a caller stays in a queue that a quorum answers for, and in no other.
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

// checkQueueReachable allows for each caller of the process to find out in turn.
func (k *caller) checkQueueReachable() {
	limit := time.Duration(max(k.cfg.Workers, 1)) * (withdrawWithin + k.cfg.MaxTTL/4)
	since, answered := k.now.Add(-limit), 0
	for _, p := range k.peers {
		if max(p.lastEnterReply, k.queuedAt, k.pausedUntil) > since {
			answered++
		}
	}
	if answered < k.cfg.Quorum {
		k.violation("queue: %s waits, and no quorum has answered for %v", shortID(k.attempt.ID()), limit)
	}
}

// checkTurn demands, once all is well, that a winner has passed no waiter and was woken in time.
func (k *caller) checkTurn() {
	if !k.allNodesHealed || !k.undisturbed() {
		return
	}
	for _, other := range k.ahead {
		k.counts.add("queue: others stood before")
		switch {
		case !other.queuedOnAllNodes(), k.shared() && other.shared():
		case k.ticket != 0 && k.ticket <= other.ticket && k.began.Sub(other.began) < k.ticketError():
			k.counts.add("queue: passed by an earlier ticket")
		default:
			k.violation("order: %s has passed %s", shortID(k.attempt.ID()), shortID(other.attempt.ID()))
		}
	}
	free := k.queuedAt
	for _, h := range k.history {
		if h.Name == k.lock {
			free = max(free, h.Until())
		}
	}
	if k.queuedAt != 0 && !k.anyClockSetBack() && k.now.Sub(free) > handOverWithin {
		k.violation("wake: %s has waited for a free name for %v", shortID(k.attempt.ID()), k.now.Sub(free))
	}
}

// ticketError is by how much two processes may disagree on the nodes' time. A reading is as old
// as the last hello at most.
func (sim *simulation) ticketError() time.Duration {
	var rate float64
	for _, s := range sim.servers {
		rate = max(rate, s.rate, -s.rate)
	}
	return 2*minTimeout + maxSafeStep(sim.cfg) + time.Duration(2*rate*float64(checkEvery))
}
