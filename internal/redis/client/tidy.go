package client

import (
	"time"

	"example.com/redlock/internal/redis/protocol"
)

// A lease or minimum hold that is meant to expire may never be released, and its trace would then stay for a day.
// The batch that stores it therefore also lists its name in an index, by which any client deletes the trace later.

const (
	// tidyPerName is how many names a client tidies for each one that it lists, so that the index cannot run away.
	tidyPerName = 4
	// A client that uses a node also tidies tidyInPassing names every tidyInterval. While more are due it continues
	// after tidyPause, which leaves the server most of its time.
	tidyInPassing = 256
	tidyInterval  = 10 * time.Second
	tidyPause     = 20 * time.Millisecond
)

// addTidying appends to a batch the Tidy operations that it calls for. No caller waits for their answers.
func (m *Machine) addTidying(now Instant, l *Link, b *Batch) {
	add := func(s *StandaloneOp) {
		b.tasks = append(b.tasks, task{standalone: s, msg: Message{Kind: protocol.Tidy, Node: l.node}, sent: now, timeout: b.tasks[0].timeout})
		b.Call.Ops = append(b.Call.Ops, s.Op)
	}
	listed, runsScript := 0, false // tidying among frames alone would delay their grants
	for i := range b.tasks {
		op := &b.Call.Ops[i]
		runsScript = runsScript || op.Kind == protocol.Release || op.Kind == protocol.Extend
		if due, lists := b.tasks[i].listing(op); lists {
			add(&StandaloneOp{Op: protocol.Op{Kind: protocol.Tidy, Name: op.Name, TTL: due}})
			listed++
		}
	}
	if listed > 0 {
		b.Call.Ops[len(b.Call.Ops)-1].Limit = listed * tidyPerName
	}
	if (listed > 0 || runsScript) && now >= l.tidyAt {
		add(m.tidyAll(now, l))
	}
	if !m.ownClock.Steady(b.Call.Clocks) {
		for i := range b.Call.Ops {
			b.Call.Ops[i].Limit = 0
		}
	}
}

// listing reports whether op, the operation of t, calls for its name to be listed, and after how many milliseconds the
// name is due. What ends early is due at once, so that its entry does not outlast it.
func (t *task) listing(op *protocol.Op) (due int64, lists bool) {
	expires := t.standalone != nil && t.standalone.Expiring || t.attempt != nil && (t.attempt.req.NoRenew || t.attempt.req.isTakeover())
	switch op.Kind {
	case protocol.Keep, protocol.Copy:
		return op.TTL, true
	case protocol.Release, protocol.Break, protocol.Free:
		return 0, expires
	}
	return op.TTL, expires && op.Kind.Stores()
}

// tidyAll returns an operation that tidies, and that is repeated while more names are due.
func (m *Machine) tidyAll(now Instant, l *Link) *StandaloneOp {
	l.tidyAt = now.Add(tidyInterval)
	return &StandaloneOp{Op: protocol.Op{Kind: protocol.Tidy, Limit: tidyInPassing}, Done: func(_ Outcome, a protocol.Answer) {
		if next := l.lastReply.Add(tidyPause); a.Code == protocol.Waiting && !m.closing {
			l.retryAt(next, m.standaloneTask(next, l.node, m.tidyAll(next, l)))
		}
	}}
}

// listLease lists the name of a lease that is no longer renewed, and may now be left to expire.
func (m *Machine) listLease(now Instant, a *Attempt) {
	for node := range m.links {
		op := protocol.Op{Kind: protocol.Tidy, Name: a.req.Name, TTL: a.req.TTL.Milliseconds(), Limit: tidyPerName}
		m.submit(now, m.standaloneTask(now, node, &StandaloneOp{Op: op}))
	}
}
