package quorum

import (
	"errors"
	"runtime"
	"time"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/report"
)

// lock takes the lock and returns the time. If the machine was suspended, the leases hear of
// that first: what was sent before may be long over.
func (b *Backend) lock() monotime.Instant {
	b.mu.Lock()
	if slept := b.clock.Check(); slept > 0 {
		b.slept(slept)
	}
	b.now = b.clock.Now()
	return b.now
}

// unlock carries out what the machine wants, and releases the lock. A caller that finds the
// nodes idle writes at once. Otherwise it yields once, and others join its write.
func (b *Backend) unlock() {
	b.follow()
	loaded, idle := b.links()
	if b.writing || !loaded {
		b.mu.Unlock()
		return
	}
	b.writing = true
	if !idle {
		b.mu.Unlock()
		runtime.Gosched()
		b.lock()
	}
	if b.write() { // the caller has other things to do than to write for all
		go b.keepWriting()
	}
}

// links reports whether something waits to be written, and whether a quorum owes no answer.
func (b *Backend) links() (loaded, idle bool) {
	idlers := 0
	for _, p := range b.peers {
		loaded = loaded || p.link.HasBatch()
		if p.link.Idle() {
			idlers++
		}
	}
	return loaded, idlers >= b.cfg.Quorum
}

// write sends a flight to each node that has one, and releases the lock. It reports whether there
// is more to write: then the caller is still the writer.
func (b *Backend) write() (more bool) {
	taken := false
	for _, p := range b.peers {
		p.flight = b.client.NextBatch(b.now, p.Index)
		taken = taken || p.flight != nil
	}
	b.follow()
	if taken {
		b.mu.Unlock()
		for _, p := range b.peers {
			p.send()
		}
		b.mu.Lock()
	}
	more, _ = b.links()
	b.writing = more
	b.mu.Unlock()
	return more
}

func (b *Backend) keepWriting() {
	for more := true; more; more = b.write() {
		runtime.Gosched()
		b.lock()
	}
}

// send writes the flight that was taken for the node, if there is one.
func (p *peer) send() {
	f, b := p.flight, p.backend
	if p.flight = nil; f == nil {
		return
	}
	p.node.Send(&f.Call, func(r *protocol.Reply, err error) {
		now := b.lock()
		defer b.unlock()
		if err == nil {
			b.client.HandleReply(now, f, r)
			return
		}
		c, known := errors.AsType[*protocol.CallError](err)
		b.client.HandleFailure(now, f, asFault(membership.AsRefusal(err)), !known || c.Sent)
	})
}

// follow does all that the machine wants, except to write.
func (b *Backend) follow() {
	for _, p := range b.peers {
		if p.link.NeedsHello() {
			p.greetSoon()
		}
	}
	b.listenWhile(b.client.HasWaiters())
	if b.idle != nil && b.chores == 0 && !b.client.Busy() {
		close(b.idle)
		b.idle = nil
	}
	// The timer is only ever moved ahead. To fire in vain now and then costs less than to set it
	// for every lease.
	if due := b.client.Due(); due != 0 && (b.due == 0 || due < b.due) {
		b.due = min(due, b.now.Add(report.WatchEvery))
		b.clock.StartTimer(b.due, func(d time.Duration) { b.timer.Reset(d) })
	}
}

// tick is what the timer runs.
func (b *Backend) tick() {
	// Go runs the goroutine of a timer before those that wait for the processor already. Those
	// that read the sockets may be among them: they are to deliver first what has arrived.
	runtime.Gosched()
	now := b.lock()
	defer b.unlock()
	b.catchUp(now)
}

// catchUp does what is due, and has the timer set anew.
func (b *Backend) catchUp(now monotime.Instant) {
	b.client.Tick(now)
	b.due = 0
}

// host is the Backend as the machine sees it. The lock is held.
type host struct{ *Backend }

func (h host) Blocked(_ monotime.Instant, node int, k protocol.Kind) *client.Fault {
	p := h.peers[node]
	p.greetIfDue()
	return asFault(p.unavailable(k))
}

func (h host) Notify(_ monotime.Instant, a *client.Attempt, e client.Effect) {
	a.Caller.(*lease).hear(e)
}

func (h host) ClockMoved(now monotime.Instant, node int, by time.Duration) {
	// A leap stands until it is dealt with: the leases that it has ended do not come back with the clock.
	if m := &h.peers[node].move; m.told || m.by <= 0 || by > 0 {
		*m = move{at: now, by: by}
	}
	h.surveyClocks()
}

func (h host) RolledBack(_ monotime.Instant, node int, guard string) {
	p := h.peers[node]
	h.cfg.Logger.Warn("redlock: a node came back with older data", "node", p.node.Name())
	p.accuse(guard, protocol.Suspect)
}

func (h host) BatchFailed(_ monotime.Instant, node int, f *client.Fault) {
	p := h.peers[node]
	p.noteDown(p.errorOf(f))
}

func (h host) Wall() int64 { return h.wall().UnixMicro() }
