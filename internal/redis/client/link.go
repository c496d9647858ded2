package client

import (
	"slices"
	"time"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/protocol"
)

const (
	// maxBatch bounds the operations of a flight, so that no script holds a node up for long.
	// maxOthers of them may be other than extensions: those cost a node more.
	maxBatch  = 256
	maxOthers = 64
	// A near node has minFlights full flights under way at most. The rest waits here, where
	// extensions can pass it. A far one gets one for each millisecond away, up to maxFlights.
	minInFlight, maxInFlight = 4, 16
)

// Link is the way to one node, and what the client knows of it.
type Link struct {
	// Clock watches the node's clock.
	Clock *ClockWatch

	node int
	// extensions are the extensions that wait to be written, enters the Enters, and queue all else.
	// later are releases that wait to be repeated.
	extensions, others, enters, retries queue[task]
	inFlight                            []*Batch
	inFlightWeight                      int
	// mayHaveUnguarded tells that queue may have a task that needs no guard.
	mayHaveUnguarded bool

	// ready tells that the node was greeted, and is as standing says. refused tells that it
	// answered the greeting, but has no vote. hears tells that its wakes are heard.
	ready, refused, subscribed bool
	// subscribeFailed tells that subscribing has failed, and has not succeeded since.
	subscribeFailed bool
	info            NodeInfo
	admittedAt      Instant // when that was found
	guard           protocol.Guard
	// declaredMaxTTL is the MaxTTL that the node shows to a client with best effort, or zero.
	declaredMaxTTL time.Duration
	// restarted tells that the node has shown a new life or no data, and has not voted since.
	restarted bool
	// seen has, by shard, what the node's counters are known to have reached.
	seen map[int]uint64
	// generation counts how often the answers under way were distrusted. doubt is why, the last time.
	generation    int
	discardReason *Fault
	// offset is by how much the node's clock is ahead of ours, rather too little. Zero is unknown.
	offset time.Duration

	// silent tells that a flight is overdue. stalled is since when that is so, or a greeting has
	// been waited for, or zero.
	silent       bool
	stalledSince Instant
	// lastReply is when the last reply came, and broke when the last flight failed.
	lastReply, lastFailure Instant
	trips                  RoundTrips
	// shortestTrip is the shortest round trip since the last failure. A busy node is late at times, a
	// far one always.
	shortestTrip time.Duration
	// nextCheck is when to sweep.
	nextCheck deadline
}

// StandaloneOp is an operation that belongs to no attempt.
type StandaloneOp struct {
	Op protocol.Op
	// Done, unless nil, is told the outcome. An answer may follow a fault.
	Done func(Outcome, protocol.Answer)
	// Dropped may be set to keep the operation from being written.
	Dropped bool

	deadline Instant
}

// task is an ask of an attempt, or an errand, on its way to a node.
type task struct {
	attempt    *Attempt
	standalone *StandaloneOp
	msg        Message
	timeout    time.Duration
	// queuedAt is when it began to wait. In Link.later it is when it will.
	queuedAt Instant
	// sent is when it was written last, and seen what was known of its counter then.
	sent Instant
	seen uint64
	// reported tells that it has had an outcome. awaited tells that it counts in Client.busy.
	reported, awaited bool
	// afterFrame tells that it is an extension that must not pass the frame of its lease.
	afterFrame bool
	// retries is how often it was queued again.
	retries uint8
}

func (t *task) wanted(now Instant) bool {
	if t.standalone != nil {
		return !t.standalone.Dropped && now < t.standalone.deadline
	}
	return t.attempt.Wants(now, &t.msg)
}

// Batch is a call under way.
type Batch struct {
	Call protocol.Call

	link  *Link
	tasks []task
	sent  Instant
	// guard, standing and doubts are the link's when it was sent.
	guard      protocol.Guard
	info       NodeInfo
	generation int
	// overtaken tells that a later flight has ended before it.
	overtaken bool
}

// weight is what the flight counts in Link.unanswered. A full one of either kind counts the same.
func (f *Batch) weight() int { return min(len(f.tasks)*(maxBatch/maxOthers), maxBatch) }

// Run has a node carry out an errand.
func (c *Machine) Run(now Instant, node int, e *StandaloneOp) {
	c.submit(now, c.errandTask(now, node, e))
	c.settle(now)
}

func (c *Machine) errandTask(now Instant, node int, e *StandaloneOp) task {
	timeout := max(DefaultTimeout, c.Timeout(now, c.cfg.MaxTTL))
	e.deadline = now.Add(timeout + slowestAnswer)
	return task{standalone: e, msg: Message{Kind: e.Op.Kind, Node: node}, timeout: timeout}
}

// submit queues a task, unless it has no chance.
func (c *Machine) submit(now Instant, t task) {
	l := &c.links[t.msg.Node]
	c.await(&t, true)
	if t.msg.Kind != protocol.Acquire { // Go has just looked
		if f := c.bar(now, l, t.msg.Kind, t.timeout); f != nil {
			c.fail(now, &t, f)
			return
		}
	}
	l.push(now, t)
}

// bar returns why a node gets no operation of this kind now, or nil. Releases may be sent even
// to a silent or refused node: they cannot grant anything.
func (c *Machine) bar(now Instant, l *Link, k protocol.Kind, timeout time.Duration) *Fault {
	switch {
	case c.shutDown, c.closing && k.Guarded():
		return &Fault{Kind: FaultClosed}
	case !k.Guarded():
		return nil
	}
	switch f := c.host.Blocked(now, l.node, k); {
	case f != nil:
		return f
	case l.Clock.Suspect(now) > 0:
		return &Fault{Kind: FaultClockMoved, Left: l.Clock.Suspect(now)}
	case l.stalledSince != 0 && now.Sub(l.stalledSince) > timeout:
		return &Fault{Kind: FaultStalled}
	case k == protocol.Enter && !l.subscribed:
		return &Fault{Kind: FaultNotSubscribed}
	}
	return nil
}

func (l *Link) push(now Instant, t task) {
	t.queuedAt = now
	switch t.msg.Kind {
	case protocol.Extend:
		t.afterFrame = l.hurryFrame(t.attempt)
		l.extensions.push(t)
	case protocol.Enter:
		l.enters.push(t)
	default:
		l.others.push(t)
		l.mayHaveUnguarded = l.mayHaveUnguarded || !t.msg.Kind.Guarded()
	}
	if !l.takes(t.msg.Kind) {
		l.stalledSince = monotime.Earlier(l.stalledSince, now)
	}
	l.sweepBy(now.Add(t.timeout))
}

func (l *Link) waiting() int { return l.extensions.len() + l.others.len() + l.enters.len() }

// dropUnwanted fails at once what an attempt has queued in vain. A slow node may be far behind.
func (c *Machine) dropUnwanted(now Instant, a *Attempt) {
	for i := range c.links {
		c.links[i].filter(func(t *task) bool {
			stays := t.attempt != a || t.wanted(now)
			if !stays {
				c.fail(now, t, &Fault{Kind: FaultUnwanted})
			}
			return stays
		})
	}
}

// takes reports whether an operation of this kind may be written now.
func (l *Link) takes(k protocol.Kind) bool {
	if k.Guarded() {
		return l.ready && !l.silent
	}
	return l.ready || l.refused
}

// hurryFrame makes the frame of a lease urgent if it still waits, and reports whether it did. The
// node has nothing to extend before.
func (l *Link) hurryFrame(a *Attempt) (found bool) {
	if at := &a.nodes[l.node]; at.askedToCount != 0 || at.Response != ResponseNone || at.Fault != nil {
		return false
	}
	l.others.filterWhile(func() bool { return !found }, func(t *task) (stay bool) {
		if found = t.attempt == a && t.msg.ID == a.id && t.msg.Kind == a.frame(); found {
			l.extensions.push(*t)
		}
		return !found
	})
	return found
}

// Ready reports whether the node was greeted, and nothing has happened since that asks for
// another greeting.
func (l *Link) Ready() bool { return l.ready }

// NeedsHello reports whether something waits for the node to be greeted.
func (l *Link) NeedsHello() bool { return !l.ready && l.waiting() > 0 }

// HasBatch reports whether Take has something to do.
func (l *Link) HasBatch() bool {
	switch {
	case l.inFlightWeight >= maxBatch*min(max(int(l.shortestTrip/time.Millisecond), minInFlight), maxInFlight):
		return false
	case l.takes(protocol.Acquire):
		return l.waiting() > 0
	}
	return l.takes(protocol.Release) && l.mayHaveUnguarded
}

// Idle reports whether the node owes no answer.
func (l *Link) Idle() bool { return len(l.inFlight) == 0 }

// NextBatch returns what is to be written to a node now, or nil. The host writes flights in the order
// in which it takes them, and calls Land for each.
func (c *Machine) NextBatch(now Instant, node int) *Batch {
	l := &c.links[node]
	for l.HasBatch() {
		tasks := make([]task, 0, min(l.waiting(), maxBatch))
		// Extensions leave some room, or a process with too many leases could release none.
		tasks = c.takeFrom(now, l, &l.extensions, tasks, maxBatch-min(l.others.len()+l.enters.len(), maxOthers))
		most := min(len(tasks)+maxOthers, maxBatch)
		// The line is advice, so it gets a small share, and what frames and releases leave.
		tasks = c.takeFrom(now, l, &l.enters, tasks, most-min(l.others.len(), maxOthers*3/4))
		tasks = c.takeFrom(now, l, &l.others, tasks, most)
		l.mayHaveUnguarded = l.mayHaveUnguarded && len(tasks) == most
		var f *Batch
		if len(tasks) > 0 {
			f = c.launch(now, l, tasks)
		}
		if c.settle(now); f != nil {
			return f
		}
	}
	return nil
}

// takeFrom moves what may be written from a queue to tasks, until those are most.
func (c *Machine) takeFrom(now Instant, l *Link, q *queue[task], tasks []task, most int) []task {
	q.filterWhile(func() bool { return len(tasks) < most }, func(t *task) (stay bool) {
		switch {
		case t.msg.Kind == protocol.Acquire && t.sent != 0 && l.ready: // a frame is never sent twice
			c.fail(now, t, &Fault{Kind: FaultChanged})
		case !l.takes(t.msg.Kind):
			return true
		case !t.wanted(now):
			c.fail(now, t, &Fault{Kind: FaultUnwanted})
		case l.tooLong(t):
			c.fail(now, t, &Fault{Kind: FaultMismatch, Err: &TooLongError{MaxTTL: l.declaredMaxTTL}})
		default:
			tasks = append(tasks, *t)
		}
		return false
	})
	return tasks
}

// rank orders the operations of a flight so that those of one script stand together. No release
// passes what it is to undo: that is not wanted any more.
func rank(t *task) int {
	switch t.msg.Kind {
	case protocol.Extend:
		if t.afterFrame {
			return 4
		}
		return 0
	case protocol.Release:
		return 1
	case protocol.Acquire:
		return 3
	case protocol.Keep, protocol.Copy, protocol.Free: // behind the frame of their lease, and in their order
		return 4
	}
	return 2
}

// launch makes a flight of tasks.
func (c *Machine) launch(now Instant, l *Link, tasks []task) *Batch {
	slices.SortStableFunc(tasks, func(a, b task) int { return rank(&a) - rank(&b) })
	f := &Batch{link: l, tasks: tasks, sent: now, guard: l.guard, info: l.info, generation: l.generation}
	f.Call = protocol.Call{Keys: c.cfg.Keys, BestEffort: c.cfg.BestEffort, MaxTTL: c.cfg.MaxTTL.Milliseconds(), Ops: make([]protocol.Op, len(tasks))}
	if l.ready {
		f.Call.Guard, f.Call.Durable = l.info.Guard, l.info.Durable
		f.Call.Evictions = l.watchesEvictions(now)
	}
	for i := range tasks {
		t, op := &tasks[i], &f.Call.Ops[i]
		if t.sent = now; t.standalone != nil {
			*op = t.standalone.Op
		} else {
			*op = t.attempt.BuildOp(now, &t.msg, c)
		}
		if op.Kind.Stores() {
			op.Expires = l.Time(now)/1000 + op.TTL
		}
		if op.Kind.Counts() {
			t.seen = l.seen[protocol.Shard(op.Name)]
		}
		l.sweepBy(now.Add(t.timeout))
	}
	l.inFlight = append(l.inFlight, f)
	l.inFlightWeight += f.weight()
	return f
}

// await notes whether a task is waited for.
func (c *Machine) await(t *task, awaited bool) {
	switch {
	case awaited && !t.awaited:
		c.awaited++
	case !awaited && t.awaited:
		c.awaited--
	}
	t.awaited = awaited
}

// fail tells that a task has no answer, unless that was told before.
func (c *Machine) fail(now Instant, t *task, f *Fault) {
	if c.await(t, false); t.reported {
		return
	}
	t.reported = true
	ev := Event{Kind: EventFailed, Msg: t.msg, Fault: f, Sent: t.sent}
	if t.standalone != nil {
		t.standalone.tell(now, &ev, protocol.Answer{})
	} else {
		c.post(t.attempt, ev)
	}
}

func (e *StandaloneOp) tell(now Instant, ev *Event, ans protocol.Answer) {
	if e.Done != nil {
		var b Outcome
		b.note(now, ev)
		e.Done(b, ans)
	}
}
