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
	// DefaultTimeout is the longest wait for nodes that have not shown what they need.
	DefaultTimeout = 250 * time.Millisecond
	// slowestAnswer is the longest answer that the timeout follows. On a machine with too much
	// to do answers come late. That is no outage: a shorter timeout would never get a quorum.
	slowestAnswer = 2 * time.Second
	// giveUpAfter is how long after its silence a flight is given up, and the node greeted anew.
	giveUpAfter = time.Second

	// firstRetryDelay is the first pause before a release is repeated. It doubles awaitedRepeats
	// times, and Close waits for these.
	firstRetryDelay = 50 * time.Millisecond
	awaitedRetries  = 5
	// straggleFor is how long after a release the node may still read a frame that was written
	// before it, to a connection that has broken.
	straggleFor = 500 * time.Millisecond
)

// NodeTimeout is how long to wait for one node in an attempt with this TTL. set is what the user
// has chosen, or zero. needed is how long a quorum takes to answer; only the default follows it.
func NodeTimeout(set, ttl, needed time.Duration) time.Duration {
	if set == 0 {
		set = max(min(ttl/200, DefaultTimeout), minTimeout, needed)
	}
	return max(min(set, ttl/4), time.Millisecond)
}

// Timeout is the NodeTimeout as the nodes answer at present.
func (c *Machine) Timeout(now Instant, ttl time.Duration) time.Duration {
	const noVote = math.MaxInt64
	needed := c.quantile(c.cfg.Quorum-1, func(l *Link) time.Duration {
		if !l.Votes(now) { // it must not make up a quorum of near ones
			return noVote
		}
		return l.trips.LateAfter()
	})
	if needed == noVote {
		needed = max(DefaultTimeout, c.quantile(c.cfg.Quorum-1, func(l *Link) time.Duration { return l.trips.LateAfter() }))
	}
	return NodeTimeout(c.cfg.NodeTimeout, ttl, min(needed, slowestAnswer))
}

// ObserveRoundTrip takes in how long the node needed for an answer. One that hung for a while says little.
func (l *Link) ObserveRoundTrip(d time.Duration) {
	l.trips.Observe(min(d, slowestAnswer))
	if l.shortestTrip == 0 || d < l.shortestTrip {
		l.shortestTrip = max(d, 1)
	}
}

func (l *Link) sweepBy(at Instant) { l.nextCheck.at = monotime.Earlier(l.nextCheck.at, at) }

// overdue reports whether a time has come. Otherwise it has the link swept then.
func (l *Link) overdue(now, at Instant) bool {
	if now < at {
		l.sweepBy(at)
	}
	return now >= at
}

// sweep tells the tasks whose time is up, and queues the releases that are to be repeated.
func (c *Machine) sweep(now Instant, l *Link) {
	l.nextCheck = deadline{}
	for _, f := range slices.Clone(l.inFlight) {
		c.sweepFlight(now, f)
	}
	l.retries.filter(func(t *task) bool {
		if !l.overdue(now, t.queuedAt) {
			return true
		}
		l.push(now, *t)
		return false
	})
	if l.ready && !l.silent { // a queue that moves has no timeout
		return
	}
	l.filter(func(t *task) bool {
		if !l.overdue(now, max(l.lastReply, t.queuedAt).Add(t.timeout)) {
			return true
		}
		c.fail(now, t, &Fault{Kind: FaultStalled})
		if t.msg.Kind != protocol.Release || !t.wanted(now) {
			return false
		}
		l.sweepBy(now.Add(giveUpAfter)) // it is kept until the node reads again, or the key is gone
		return true
	})
}

// sweepFlight tells the tasks of a flight whose time is up. A node that is still answering
// earlier flights is not silent.
func (c *Machine) sweepFlight(now Instant, f *Batch) {
	l := f.link
	var last Instant
	for i := range f.tasks {
		t := &f.tasks[i]
		since := f.sent
		if !f.overtaken {
			since = min(max(f.sent, l.lastReply), f.sent.Add(slowestAnswer))
		}
		at := since.Add(t.timeout)
		if last = max(last, at); l.overdue(now, at) {
			c.fail(now, t, &Fault{Kind: FaultTimeout})
			if now.Sub(l.lastReply) >= t.timeout {
				l.silent, l.stalledSince = true, monotime.Earlier(l.stalledSince, now)
			}
		}
	}
	if l.overdue(now, last.Add(giveUpAfter)) {
		l.remove(f)
		c.crash(now, f, &Fault{Kind: FaultStalled})
	}
}

func (l *Link) filter(stay func(*task) bool) {
	l.extensions.filter(stay)
	l.enters.filter(stay)
	l.others.filter(stay)
}

// remove ends a flight, and reports whether it was still under way.
func (l *Link) remove(f *Batch) bool {
	i := slices.Index(l.inFlight, f)
	if i < 0 {
		return false
	}
	for _, before := range l.inFlight[:i] {
		before.overtaken = true
	}
	l.inFlight = slices.Delete(l.inFlight, i, i+1)
	l.inFlightWeight -= f.weight()
	return true
}

// HandleFailure takes in that a flight has no reply. sent tells that the node may have read it.
func (c *Machine) HandleFailure(now Instant, f *Batch, why *Fault, sent bool) {
	if !f.link.remove(f) {
		return
	}
	for i := range f.tasks {
		if !sent {
			f.tasks[i].sent = 0
		}
	}
	c.crash(now, f, why)
	c.settle(now)
}

// crash fails the tasks of a flight. The node is greeted before it gets the next.
func (c *Machine) crash(now Instant, f *Batch, why *Fault) {
	l := f.link
	l.silent, l.refused, l.lastFailure, l.shortestTrip = false, false, now, 0
	if l.waiting() == 0 { // no greeting follows, so the node would count as stalled long after it is back
		l.stalledSince = 0
	}
	l.RequireHello(now)
	c.host.BatchFailed(now, l.node, why)
	for i := range f.tasks {
		c.fail(now, &f.tasks[i], why)
		c.repeat(now, l, f.tasks[i], why)
	}
}

// repeat has a release that met an error sent again in a while. One that is forbidden would be again.
func (c *Machine) repeat(now Instant, l *Link, t task, why *Fault) {
	if t.msg.Kind != protocol.Release || why.Kind == FaultDenied {
		return
	}
	c.await(&t, t.retries < awaitedRetries)
	pause := firstRetryDelay << t.retries
	t.retries = min(t.retries+1, awaitedRetries)
	l.postpone(now.Add(pause), t)
}

func (l *Link) postpone(until Instant, t task) {
	t.queuedAt = until
	l.retries.push(t)
	l.sweepBy(until)
}

// chase releases once more, a little later, if a connection has broken with the frame unanswered.
func (c *Machine) chase(now Instant, l *Link, t *task, op *protocol.Op) {
	if t.msg.UnackedSince != 0 && t.msg.UnackedSince <= l.lastFailure {
		again := protocol.Op{Kind: protocol.Release, Mode: op.Mode, Name: op.Name, ID: op.ID}
		second := c.errandTask(now, l.node, &StandaloneOp{Op: again})
		c.await(&second, true)
		l.postpone(now.Add(straggleFor), second)
	}
}

// abandon fails all tasks of a link.
func (c *Machine) abandon(now Instant, l *Link) {
	fail := func(t *task) (stay bool) {
		c.fail(now, t, &Fault{Kind: FaultClosed})
		return false
	}
	l.filter(fail)
	l.retries.filter(fail)
	for _, f := range l.inFlight {
		for i := range f.tasks {
			fail(&f.tasks[i])
		}
	}
	l.inFlight, l.nextCheck = nil, deadline{}
}
