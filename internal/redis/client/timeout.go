package client

import (
	"math"
	"slices"
	"time"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/protocol"
)

const (
	minTimeout = 20 * time.Millisecond
	// DefaultTimeout is the wait for nodes whose round trips are not known yet. It also caps the
	// part of the node timeout that follows the TTL.
	DefaultTimeout = 250 * time.Millisecond
	// maxRoundTrip is the longest round trip that the timeout adapts to. An overloaded machine answers
	// late without being down, and a shorter timeout would never get a quorum.
	maxRoundTrip = 2 * time.Second
	// giveUpAfter is how long after its timeout a batch is given up. The node then needs a new hello.
	giveUpAfter = time.Second
)

// NodeTimeout is how long an attempt with this TTL waits for one node. set is the user's choice, or
// zero. The default is TTL/200 within 20 to 250 ms, or needed if that is more: the time that a
// quorum takes to answer. No timeout is above TTL/4.
func NodeTimeout(set, ttl, needed time.Duration) time.Duration {
	if set == 0 {
		set = max(min(ttl/200, DefaultTimeout), minTimeout, needed)
	}
	return max(min(set, ttl/4), time.Millisecond)
}

// Timeout is the NodeTimeout for the currently measured round trips.
func (m *Machine) Timeout(now Instant, ttl time.Duration) time.Duration {
	const noVote = math.MaxInt64
	needed := m.kthSmallest(m.cfg.Quorum-1, func(l *Link) time.Duration {
		if !l.Votes(now) { // a nearby node without a vote must not shorten the wait for distant voters
			return noVote
		}
		return l.trips.LateAfter()
	})
	if needed == noVote { // no quorum votes
		needed = max(DefaultTimeout, m.kthSmallest(m.cfg.Quorum-1, func(l *Link) time.Duration { return l.trips.LateAfter() }))
	}
	return NodeTimeout(m.cfg.NodeTimeout, ttl, min(needed, maxRoundTrip))
}

// ObserveRoundTrip records how long the node took for a reply. The value is capped, because a node
// that hung for a while says little about its next reply.
func (l *Link) ObserveRoundTrip(d time.Duration) {
	l.trips.Observe(min(d, maxRoundTrip))
	if l.shortestTrip == 0 || d < l.shortestTrip {
		l.shortestTrip = max(d, 1)
	}
}

// checkBy makes sure that checkTimeouts runs no later than at.
func (l *Link) checkBy(at Instant) { l.nextCheck.at = monotime.Earlier(l.nextCheck.at, at) }

// checkTimeouts fails the tasks whose time is up, and queues the retries that are due. It schedules
// the next check for all that remains.
func (m *Machine) checkTimeouts(now Instant, l *Link) {
	l.nextCheck = deadline{}
	for _, b := range slices.Clone(l.inFlight) {
		m.checkBatch(now, b)
	}
	l.enqueueRetries(now)
	if !l.ready || l.silent { // queued tasks do not time out while the node makes progress
		m.checkQueues(now, l)
	}
}

// checkQueues fails the tasks that have waited too long for a stalled node. A release is reported as
// failed, too, but stays queued until the node recovers or the key has expired.
func (m *Machine) checkQueues(now Instant, l *Link) {
	l.filter(func(t *task) (keep bool) {
		due := max(l.lastReply, t.queuedAt).Add(t.timeout)
		if now < due {
			l.checkBy(due)
			return true
		}
		m.fail(now, t, &Fault{Kind: FaultStalled})
		if t.msg.Kind != protocol.Release || !t.wanted(now) {
			return false
		}
		l.checkBy(now.Add(giveUpAfter))
		return true
	})
}

// checkBatch fails the tasks of a batch whose time is up. The batch stays in flight for giveUpAfter
// longer, so that a late reply still counts.
func (m *Machine) checkBatch(now Instant, b *Batch) {
	l := b.link
	start := b.sent
	if !b.overtaken { // a node that is still answering earlier batches has not reached this one
		start = min(max(b.sent, l.lastReply), b.sent.Add(maxRoundTrip))
	}
	var lastDue Instant
	for i := range b.tasks {
		t := &b.tasks[i]
		due := start.Add(t.timeout)
		lastDue = max(lastDue, due)
		if now < due {
			l.checkBy(due)
			continue
		}
		m.fail(now, t, &Fault{Kind: FaultTimeout})
		if now.Sub(l.lastReply) >= t.timeout {
			l.silent = true
			l.stalledSince = monotime.Earlier(l.stalledSince, now)
		}
	}
	if giveUpAt := lastDue.Add(giveUpAfter); now < giveUpAt {
		l.checkBy(giveUpAt)
		return
	}
	m.failBatch(now, b, &Fault{Kind: FaultStalled})
}
