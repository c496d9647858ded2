package client

import (
	"time"

	"example.com/redlock/internal/redis/protocol"
)

const (
	// firstRetryDelay is the back-off before the first retry of a release.
	firstRetryDelay = 50 * time.Millisecond
	// awaitedRetries is how many times that back-off doubles. Later retries do not keep the Machine Busy.
	awaitedRetries = 5
	// secondReleaseDelay is how long after a release the node may still read an earlier frame from a
	// broken connection.
	secondReleaseDelay = 500 * time.Millisecond
)

// HandleFailure handles a batch that gets no reply. sent is true if the node may have read it.
func (m *Machine) HandleFailure(now Instant, b *Batch, why *Fault, sent bool) {
	if !b.isInFlight() {
		return
	}
	if !sent {
		for i := range b.tasks {
			b.tasks[i].sent = 0
		}
	}
	m.failBatch(now, b, why)
	m.drain(now)
}

// failBatch ends a batch in flight, and fails its tasks. The node needs a hello before it gets the next.
func (m *Machine) failBatch(now Instant, b *Batch, why *Fault) {
	b.finish()
	l := b.link
	l.silent = false
	l.refused = false
	l.lastFailure = now
	l.shortestTrip = 0
	if l.queued() == 0 { // no hello follows, so the node would count as stalled long after it is back
		l.stalledSince = 0
	}
	l.RequireHello(now)
	m.host.BatchFailed(now, l.node, why)
	for i := range b.tasks {
		m.fail(now, &b.tasks[i], why)
		m.retryRelease(now, l, b.tasks[i], why)
	}
}

// retryRelease queues a failed task again, after a back-off, if it is a release. Permission errors are
// not retried.
func (m *Machine) retryRelease(now Instant, l *Link, t task, why *Fault) {
	if t.msg.Kind != protocol.Release || why.Kind == FaultDenied {
		return
	}
	m.setAwaited(&t, t.retries < awaitedRetries)
	delay := firstRetryDelay << t.retries
	t.retries = min(t.retries+1, awaitedRetries)
	l.retryAt(now.Add(delay), t)
}

// releaseAgainIfUnacked follows an answered release with a second one, a little later, if a
// connection broke while the frame was unanswered. The node may still read that frame from the old
// connection, after the first release.
func (m *Machine) releaseAgainIfUnacked(now Instant, l *Link, t *task, op *protocol.Op) {
	frameMayArriveLate := t.msg.UnackedSince != 0 && t.msg.UnackedSince <= l.lastFailure
	if !frameMayArriveLate {
		return
	}
	again := protocol.Op{Kind: protocol.Release, Mode: op.Mode, Name: op.Name, ID: op.ID}
	second := m.standaloneTask(now, l.node, &StandaloneOp{Op: again})
	m.setAwaited(&second, true)
	l.retryAt(now.Add(secondReleaseDelay), second)
}

func (l *Link) retryAt(at Instant, t task) {
	t.queuedAt = at
	l.retries.push(t)
	l.checkBy(at)
}

// enqueueRetries queues the retries that are due, and schedules a check for the others.
func (l *Link) enqueueRetries(now Instant) {
	l.retries.filter(func(t *task) (keep bool) {
		if now < t.queuedAt {
			l.checkBy(t.queuedAt)
			return true
		}
		l.enqueue(now, *t)
		return false
	})
}

// failAll fails every task of a link, queued or in flight, at shutdown.
func (m *Machine) failAll(now Instant, l *Link) {
	fail := func(t *task) (keep bool) {
		m.fail(now, t, &Fault{Kind: FaultClosed})
		return false
	}
	l.filter(fail)
	l.retries.filter(fail)
	for _, b := range l.inFlight {
		for i := range b.tasks {
			fail(&b.tasks[i])
		}
	}
	l.inFlight = nil
	l.nextCheck = deadline{}
}
