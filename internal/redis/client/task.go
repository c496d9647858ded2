package client

import (
	"time"

	"example.com/redlock/internal/redis/protocol"
)

// task is one operation on its way to a node: a message of an attempt, or a StandaloneOp.
type task struct {
	// Exactly one of attempt and standalone is set.
	attempt    *Attempt
	standalone *StandaloneOp
	msg        Message
	timeout    time.Duration
	// queuedAt is when the task was queued or, in Link.retries, when it will be queued again.
	queuedAt Instant
	// sent is when it was last written, or zero.
	sent Instant
	// seen is the value of Link.seen for the lock's shard when the task was written.
	seen uint64
	// reported is true once its owner was told of a failure. An answer may still follow.
	reported bool
	// awaited is true while it counts in Machine.awaited.
	awaited bool
	// afterFrame is true for an extension that must not overtake the frame of its lease.
	afterFrame bool
	// retries is how often it was queued again.
	retries uint8
}

// wanted reports whether the task is still worth writing.
func (t *task) wanted(now Instant) bool {
	if t.standalone != nil {
		return !t.standalone.Dropped && now < t.standalone.deadline
	}
	return t.attempt.Wants(now, &t.msg)
}

// StandaloneOp is an operation that belongs to no attempt.
type StandaloneOp struct {
	Op protocol.Op
	// Done, unless it is nil, is called with the outcome. After a fault it may be called again, with an answer.
	Done func(Outcome, protocol.Answer)
	// Expiring is true if the operation may concern a handle or something else that is meant to expire.
	Expiring bool
	// Dropped may be set to keep the operation from being written.
	Dropped bool

	// deadline is when it is too late to write the operation.
	deadline Instant
}

func (s *StandaloneOp) report(now Instant, ev *Event, ans protocol.Answer) {
	if s.Done != nil {
		var o Outcome
		o.record(now, ev)
		s.Done(o, ans)
	}
}

// Run queues a StandaloneOp for a node.
func (m *Machine) Run(now Instant, node int, s *StandaloneOp) {
	m.submit(now, m.standaloneTask(now, node, s))
	m.drain(now)
}

// standaloneTask sets the deadline of s, and returns its task.
func (m *Machine) standaloneTask(now Instant, node int, s *StandaloneOp) task {
	timeout := max(DefaultTimeout, m.Timeout(now, m.cfg.MaxTTL))
	s.deadline = now.Add(timeout + maxRoundTrip)
	return task{standalone: s, msg: Message{Kind: s.Op.Kind, Node: node}, timeout: timeout}
}

// submit queues a task, or fails it at once if its node is blocked.
func (m *Machine) submit(now Instant, t task) {
	l := &m.links[t.msg.Node]
	m.setAwaited(&t, true)
	if t.msg.Kind == protocol.Reclaim {
		t.timeout = max(t.timeout, reclaimTimeout)
	}
	if t.msg.Kind != protocol.Acquire { // offerRound has already checked this for frames
		if f := m.whyBlocked(now, l, t.msg.Kind, t.timeout); f != nil {
			m.fail(now, &t, f)
			return
		}
	}
	l.enqueue(now, t)
}

// whyBlocked returns why an operation of this kind cannot be sent to the node now, or nil. Releases may
// be sent even to a silent or refused node, because they cannot grant anything.
func (m *Machine) whyBlocked(now Instant, l *Link, k protocol.Kind, timeout time.Duration) *Fault {
	switch {
	case m.shutDown, m.closing && k.Guarded() && k != protocol.Reclaim: // a release may have to reclaim first
		return &Fault{Kind: FaultClosed}
	case !k.Guarded():
		return nil
	}
	if f := m.host.Blocked(now, l.node, k); f != nil {
		return f
	}
	switch {
	case l.Clock.Suspect(now) > 0:
		return &Fault{Kind: FaultClockMoved, Left: l.Clock.Suspect(now)}
	case l.stalledSince != 0 && now.Sub(l.stalledSince) > timeout:
		return &Fault{Kind: FaultStalled}
	case l.paused && (k == protocol.Acquire || k == protocol.Join): // a join also advances the counter, which would block reclaims
		return l.pauseFault(now)
	case k == protocol.Enter && !l.subscribed && !l.helloFailed(): // after a failed hello, the next one gives a more useful error
		return &Fault{Kind: FaultNotSubscribed}
	}
	return nil
}

// dropUnwanted fails the queued tasks that an attempt no longer wants. NextBatch would do that too,
// but much later if a node is slow, and the attempt waits for their outcomes.
func (m *Machine) dropUnwanted(now Instant, a *Attempt) {
	for i := range m.links {
		m.links[i].filter(func(t *task) bool {
			keep := t.attempt != a || t.wanted(now)
			if !keep {
				m.fail(now, t, &Fault{Kind: FaultUnwanted})
			}
			return keep
		})
	}
}

// setAwaited records whether a task counts for Busy.
func (m *Machine) setAwaited(t *task, awaited bool) {
	switch {
	case awaited && !t.awaited:
		m.awaited++
	case !awaited && t.awaited:
		m.awaited--
	}
	t.awaited = awaited
}

// fail stops waiting for a task, and reports the fault to its owner. Only the first fault is reported.
func (m *Machine) fail(now Instant, t *task, f *Fault) {
	m.setAwaited(t, false)
	if t.reported {
		return
	}
	t.reported = true
	ev := Event{Kind: EventFailed, Msg: t.msg, Fault: f, Sent: t.sent}
	if t.standalone != nil {
		t.standalone.report(now, &ev, protocol.Answer{})
	} else {
		m.post(t.attempt, ev)
	}
}
