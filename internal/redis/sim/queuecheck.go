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

// wait is what the checks know of a caller's wait.
type wait struct {
	began monotime.Instant
	// stood is since when the caller waits in the queue, or zero.
	stood  monotime.Instant
	place  string
	ticket uint64
	// before are the callers that waited in the queue on all nodes when this one began.
	before []*caller
}

// unsettle takes in that a node has only just begun to vote, or ceased to.
func (sim *simulation) unsettle() { sim.settled = max(sim.settled, sim.now.Add(sim.cfg.leftoverTTL())) }

// quiet reports whether nothing has been left of the faults of the healed nodes since the caller began.
func (k *caller) quiet() bool {
	return k.calm && k.began >= k.settled && !slices.ContainsFunc(k.servers, func(s *server) bool { return s.forgetful }) &&
		!slices.ContainsFunc(k.clients, func(c *computer) bool {
			return slices.ContainsFunc(c.running.peers, func(p *peer) bool { return p.quarantine != nil })
		})
}

func (k *caller) beginWait() {
	k.began = k.now
	if !k.quiet() {
		return
	}
	for _, c := range k.clients {
		for _, other := range c.running.callers {
			if other.lock == k.lock && other.standsEverywhere() {
				k.before = append(k.before, other)
			}
		}
	}
}

func (k *caller) standsEverywhere() bool {
	queue := keyspace.Queue(lockNames[k.lock])
	return !k.dead && k.attempt.InQueue() &&
		!slices.ContainsFunc(k.servers, func(s *server) bool { return s.model.Score(queue, k.place) == 0 })
}

// checkWait demands that a caller stays in a queue that a quorum answers for, and in no other.
func (k *caller) checkWait() {
	switch inQueue := k.attempt.InQueue(); {
	case inQueue && k.stood == 0:
		k.stood = k.now
	case inQueue:
		k.checkReach()
	case k.stood != 0 && k.hold == nil:
		k.counts.add("queue: withdrew")
		k.stood = 0
		if k.quiet() {
			k.violation("queue: %s withdrew although a quorum answers", short(k.attempt.ID()))
		}
	}
}

// checkReach allows for each caller of the process to find out in turn.
func (k *caller) checkReach() {
	limit := time.Duration(max(k.cfg.Workers, 1)) * (withdrawWithin + k.cfg.MaxTTL/4)
	since, answered := k.now.Add(-limit), 0
	for _, p := range k.peers {
		if max(p.entered, k.stood, k.pausedUntil) > since {
			answered++
		}
	}
	if answered < k.cfg.Quorum {
		k.violation("queue: %s waits, and no quorum has answered for %v", short(k.attempt.ID()), limit)
	}
}

// checkTurn demands, once all is well, that a winner has passed no waiter and was woken in time.
func (k *caller) checkTurn() {
	if !k.whole || !k.quiet() {
		return
	}
	for _, other := range k.before {
		k.counts.add("queue: others stood before")
		switch {
		case !other.standsEverywhere(), k.shared() && other.shared():
		case k.ticket != 0 && k.ticket <= other.ticket && k.began.Sub(other.began) < k.ticketError():
			k.counts.add("queue: passed by an earlier ticket")
		default:
			k.violation("order: %s has passed %s", short(k.attempt.ID()), short(other.attempt.ID()))
		}
	}
	free := k.stood
	for _, h := range k.history {
		if h.Name == k.lock {
			free = max(free, h.Until())
		}
	}
	if k.stood != 0 && !k.lingers() && k.now.Sub(free) > handOverWithin {
		k.violation("wake: %s has waited for a free name for %v", short(k.attempt.ID()), k.now.Sub(free))
	}
}

// ticketError is by how much two processes may disagree on the nodes' time. A reading is as old
// as the last hello at most.
func (sim *simulation) ticketError() time.Duration {
	var rate float64
	for _, s := range sim.servers {
		rate = max(rate, s.rate, -s.rate)
	}
	return 2*minTimeout + smallStep(sim.cfg) + time.Duration(2*rate*float64(checkEvery))
}
