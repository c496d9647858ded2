package client

import (
	"time"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/protocol"
)

// Link is the Machine's state for one node: the queued tasks, the batches in flight, and what is known
// about the node.
//
// A guarded operation (protocol.Kind.Guarded) is only for a node that has our configuration. It is
// written only while the link is ready and not silent. The others, such as releases and
// inspections, need only a node that answers.
type Link struct {
	// Clock watches the node's clock.
	Clock *ClockWatch

	node int

	// These tasks wait to be written. NextBatch gives each queue its share.
	extensions fifo[task]
	enters     fifo[task]
	others     fifo[task]
	// mayHaveUnguarded is true if others may have an unguarded task.
	mayHaveUnguarded bool
	// retries has the releases that wait for the time of their next try.
	retries fifo[task]
	// inFlight has the batches that await a reply, oldest first.
	inFlight []*Batch
	// inFlightWeight is the sum of their weights.
	inFlightWeight int

	// ready is true if the node was admitted, and nothing has called for another hello since.
	ready bool
	// refused is true if the node answered its hello, but has no vote.
	refused bool
	// helloFailedAt is when a hello last failed, or zero if none has since the last accepted one.
	helloFailedAt Instant
	// info, guard and admittedAt are from the last hello that admitted the node.
	info       NodeInfo
	guard      protocol.Guard
	admittedAt Instant
	// declaredMaxTTL is the MaxTTL that binds a best-effort client on this node, or zero.
	declaredMaxTTL time.Duration
	// restarted is true if the node has shown a new incarnation or no data, and has not voted since.
	restarted bool

	reconnectState

	// subscribed is true if the process receives the node's wakes.
	subscribed bool
	// subscribeFailed is true if subscribing has failed, and has not succeeded since.
	subscribeFailed bool

	// seen maps each shard to the value that the node's counter is known to have reached.
	seen map[int]uint64
	// offset is a low estimate of how far the node's clock is ahead of ours. Zero means unknown.
	offset time.Duration
	// maxOffset is a high estimate of the same.
	maxOffset time.Duration
	// generation grows each time that the answers in flight are discarded. An answer to a batch of
	// an earlier generation fails with discardReason.
	generation    int
	discardReason *Fault

	// silent is true if a batch has timed out, and no other reply has arrived within that timeout.
	silent bool
	// stalledSince is when the node became silent or tasks began to wait for its hello, or zero.
	stalledSince Instant
	// lastReply is when the last reply came.
	lastReply Instant
	// lastFailure is when the last batch failed as a whole.
	lastFailure Instant
	trips       RoundTrips
	// shortestTrip is the shortest round trip since the last failure. It measures distance and not load,
	// because a busy node is only sometimes slow.
	shortestTrip time.Duration
	// tidyAt is when the node is next tidied in passing.
	tidyAt Instant
	// nextCheck is when checkTimeouts has something to do.
	nextCheck deadline
}

// Ready reports whether the node was admitted, and nothing has called for another hello since.
func (l *Link) Ready() bool { return l.ready }

// helloFailed reports whether a hello has failed since the last accepted one.
func (l *Link) helloFailed() bool { return l.helloFailedAt != 0 }

// NeedsHello reports whether tasks wait for a hello to the node, or leases may have to be restored there.
func (l *Link) NeedsHello() bool { return !l.ready && (l.queued() > 0 || l.guardsLeases) }

// Idle reports whether no batch is in flight.
func (l *Link) Idle() bool { return len(l.inFlight) == 0 }

// Votes reports whether the node would vote, as far as is known.
func (l *Link) Votes(now Instant) bool {
	return l.ready && !l.paused && l.guard.Nonce == "" && l.stalledSince == 0 && l.Clock.Suspect(now) == 0
}

// canWrite reports whether an operation of this kind may be written now.
func (l *Link) canWrite(k protocol.Kind) bool {
	if k.Guarded() {
		return l.ready && !l.silent
	}
	return l.ready || l.refused
}

// queued is the number of tasks that wait to be written.
func (l *Link) queued() int { return l.extensions.len() + l.others.len() + l.enters.len() }

// enqueue adds a task to the queue for its kind, and starts its timeout.
func (l *Link) enqueue(now Instant, t task) {
	t.queuedAt = now
	switch t.msg.Kind {
	case protocol.Extend:
		t.afterFrame = l.promoteFrame(t.attempt)
		l.extensions.push(t)
	case protocol.Reclaim:
		l.extensions.push(t)
	case protocol.Enter:
		l.enters.push(t)
	default:
		l.others.push(t)
		l.mayHaveUnguarded = l.mayHaveUnguarded || !t.msg.Kind.Guarded()
	}
	if !l.canWrite(t.msg.Kind) {
		l.stalledSince = monotime.Earlier(l.stalledSince, now)
	}
	l.checkBy(now.Add(t.timeout))
}

// promoteFrame moves the frame of a lease to the queue of extensions if it is still unwritten, and
// reports whether it did. Otherwise an extension would overtake the frame, and find nothing to extend.
func (l *Link) promoteFrame(a *Attempt) (found bool) {
	n := &a.nodes[l.node]
	if n.frameWritten() || n.Response != ResponseNone || n.Fault != nil {
		return false
	}
	l.others.filterWhile(func() bool { return !found }, func(t *task) (keep bool) {
		found = t.attempt == a && t.msg.ID == a.id && t.msg.Kind == a.frameKind()
		if found {
			l.extensions.push(*t)
		}
		return !found
	})
	return found
}

// filter removes from the three queues the tasks for which keep returns false.
func (l *Link) filter(keep func(*task) bool) {
	l.extensions.filter(keep)
	l.enters.filter(keep)
	l.others.filter(keep)
}
