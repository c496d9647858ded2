package quorum

import (
	"errors"
	"runtime"
	"slices"
	"time"

	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/lists"
	"example.com/redlock/internal/shared/report"
)

// The machine has no goroutine of its own. The goroutine that has an input takes b.mu, gives the
// input to the machine, and carries out the effects before it leaves. An uncontended Acquire
// therefore sends its own requests, without a handover to another goroutine.

// lockAndReadClock takes b.mu and sets b.now. If the computer was suspended, it first expires overdue leases,
// because a reply buffered in a socket may refer to a lease that expired long ago.
func (b *Backend) lockAndReadClock() {
	b.mu.Lock()
	if slept := b.clock.Check(); slept > 0 {
		b.handleSuspend(slept)
	}
	b.now = b.clock.Now()
}

// flushAndUnlock carries out the machine's effects, writes its batches to the nodes, and releases
// b.mu. If another goroutine is the writer already, the batches are left to that one.
func (b *Backend) flushAndUnlock() {
	b.applyEffects()
	if b.writing || !b.hasBatch() {
		b.mu.Unlock()
		return
	}
	b.writing = true
	if !b.quorumIdle() {
		// Other callers are active. Yield once, so that their requests share this write.
		b.mu.Unlock()
		runtime.Gosched()
		b.lockAndReadClock()
	}
	more := b.writeAndUnlock()
	if more {
		go b.keepWriting() // the caller must return, instead of writing for other callers
	}
}

// applyEffects carries out all effects of an input except for writing batches. b.mu is held.
func (b *Backend) applyEffects() {
	for _, p := range b.peers {
		p.cutLastingBackoff()
		if p.link.NeedsHello() && !p.recentlyInspected() {
			p.scheduleHello()
		}
		p.hurryIdleHello()
		if c := p.link.NextPing(); c != nil {
			go c.Ping()
		}
	}
	b.setListening(b.machine.HasWaiters())
	b.reportVoters()
	b.signalIfDrained()
	b.armTimer()
}

// hasBatch reports whether a batch is ready to be written to some node. b.mu is held.
func (b *Backend) hasBatch() bool {
	return slices.ContainsFunc(b.peers, func(p *peer) bool { return p.link.HasBatch() && !p.awaitsAddressCheck() })
}

// quorumIdle reports whether a quorum of nodes has no batch in flight. b.mu is held.
func (b *Backend) quorumIdle() bool {
	return lists.Count(b.peers, func(p *peer) bool { return p.link.Idle() }) >= b.cfg.Quorum
}

// writeAndUnlock sends each node its next batch, and releases b.mu. Only the writer calls it. It
// reports whether more batches are ready: the caller is then still the writer.
func (b *Backend) writeAndUnlock() (more bool) {
	taken := false
	for _, p := range b.peers {
		if !p.awaitsAddressCheck() {
			p.nextBatch = b.machine.NextBatch(b.now, p.Index)
		}
		taken = taken || p.nextBatch != nil
	}
	b.applyEffects() // taking a batch is an input, too: it starts timeouts
	if taken {
		b.mu.Unlock() // Node.Send may call back before it returns
		for _, p := range b.peers {
			p.sendNextBatch()
		}
		b.mu.Lock() // no input follows, so the clock is not needed
	}
	more = b.hasBatch()
	b.writing = more
	b.mu.Unlock()
	return more
}

// keepWriting is the writer until no batch is left. It yields before each write, so that batches fill up.
func (b *Backend) keepWriting() {
	more := true
	for more {
		runtime.Gosched()
		b.lockAndReadClock()
		more = b.writeAndUnlock()
	}
}

// sendNextBatch writes p.nextBatch, if there is one. Only the writer calls it, without b.mu.
func (p *peer) sendNextBatch() {
	b, batch := p.backend, p.nextBatch
	if batch == nil {
		return
	}
	p.nextBatch = nil
	p.node.Send(&batch.Call, func(r *protocol.Reply, err error) { b.handleReply(batch, r, err) })
}

// expectReply lets a caller read its own reply, instead of being woken by the node's goroutine.
// Call it before an input whose result the caller waits for, and call read after the flush. b.mu is
// not held for either. read blocks for a few milliseconds at most, and the result may still be
// missing then. With several nodes it does nothing, because a slow node would hold the caller up.
func (b *Backend) expectReply() (read func()) {
	if len(b.peers) == 1 {
		return b.peers[0].node.ExpectReply()
	}
	return func() {}
}

// handleReply gives the machine the reply to a batch, or the error that came instead.
func (b *Backend) handleReply(batch *client.Batch, r *protocol.Reply, err error) {
	b.lockAndReadClock()
	defer b.flushAndUnlock()
	if err == nil {
		b.machine.HandleReply(b.now, batch, r)
		b.machine.Recycle(batch)
		return
	}
	callErr, ok := errors.AsType[*protocol.CallError](err)
	mayHaveArrived := !ok || callErr.Sent
	b.machine.HandleFailure(b.now, batch, asFault(membership.AsRefusal(err)), mayHaveArrived)
}

// armTimer makes sure that tick runs by the machine's next deadline. It never moves the timer to a
// later time: a needless tick now and then costs less than a reset for every lease. b.mu is held.
func (b *Backend) armTimer() {
	due := b.machine.Due()
	if due == 0 {
		return
	}
	if b.timerDue != 0 && b.timerDue <= due {
		return
	}
	b.timerDue = min(due, b.now.Add(report.WatchEvery)) // only reading the clock reveals a suspension
	b.alarm.Store(b.clock.Alarm(b.timerDue))
	b.clock.StartTimer(b.timerDue, func(d time.Duration) { b.timer.Reset(d) })
}

// tick runs when b.timer fires.
func (b *Backend) tick() {
	// Go runs a timer's goroutine ahead of those that are runnable already. The readers of the
	// sockets may be among them. Yield, so that a reply that has arrived does not time out.
	runtime.Gosched()
	b.lockAndReadClock()
	defer b.flushAndUnlock()
	b.runDueTimers()
}

// runDueTimers lets the machine handle the deadlines that have passed: timeouts, renewals and
// expiries. The next flush sets b.timer again. b.mu is held.
func (b *Backend) runDueTimers() {
	b.machine.Tick(b.now)
	b.timerDue = 0
}

// startTimer replaces the timer in *t. After d, the new timer takes b.mu, sets *t to nil and calls f.
// A timer that was stopped or replaced does nothing, even if it has already fired. The caller holds b.mu.
func (b *Backend) startTimer(t **time.Timer, d time.Duration, f func()) {
	stopTimer(t)
	var timer *time.Timer
	timer = time.AfterFunc(d, func() {
		b.lockAndReadClock()
		defer b.flushAndUnlock()
		if *t == timer {
			*t = nil
			f()
		}
	})
	*t = timer
}

// stopTimer stops the timer in *t, if there is one, and sets *t to nil. b.mu is held.
func stopTimer(t **time.Timer) {
	if *t != nil {
		(*t).Stop()
		*t = nil
	}
}
