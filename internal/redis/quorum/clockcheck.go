package quorum

import (
	"context"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/lists"
	"example.com/redlock/internal/shared/nodetext"
	"example.com/redlock/internal/shared/wait"
)

// If the clocks of a quorum seem to move by the same amount, it was our own clock that moved.
const (
	// sameMoveTolerance is how much such movements may differ.
	sameMoveTolerance = 500 * time.Millisecond
	// sameMoveWindow is how long a movement is remembered for that comparison.
	sameMoveWindow = 10 * time.Second
)

// clockMove is a jump of a node's clock relative to ours.
type clockMove struct {
	// at is when it was noticed, or zero if there was none.
	at monotime.Instant
	// by is positive if the node's clock went ahead.
	by time.Duration
	// handled is set once handleClockMove has blamed the node for it.
	handled bool
}

// recent reports whether there was a movement within sameMoveWindow.
func (m clockMove) recent(now monotime.Instant) bool {
	return m.at != 0 && now.Sub(m.at) < sameMoveWindow
}

// clockCheck reads the clocks of all nodes at once, and decides which have moved. The one that moved may be
// our own, for instance in a virtual machine that was suspended from outside.
type clockCheck struct {
	// done is closed when the check has ended. The other fields are set then.
	done chan struct{}
	// decided reports whether a quorum has answered, so that the clocks could be compared.
	decided bool
	// unsure says for each node whether its clock is still in doubt.
	unsure []bool
}

// clockSample is one node's answer in a clock check.
type clockSample struct {
	reading clockReading
	// watchedSince is the time of the earlier reading with which the machine compared this sample, or zero if there
	// was none.
	watchedSince monotime.Instant
}

// usable reports whether the node has answered, and serves leases.
func (s clockSample) usable() bool { return s.reading.At != 0 }

// startClockCheck starts a clock check unless one is in progress, and returns it. b.mu is held.
//
// Until the check ends, held leases still rely on a node whose clock seems to have jumped. This is safe, because we
// accept no new vote from that node meanwhile. Besides, a holder that sent the node nothing would only learn of the
// jump at its next renewal, which is later than the end of the check.
func (b *Backend) startClockCheck() *clockCheck {
	if b.clockCheck == nil {
		b.clockCheck = &clockCheck{done: make(chan struct{})}
		timeout := max(client.DefaultTimeout, b.cfg.NodeTimeout, b.machine.Timeout(b.now, b.cfg.MaxTTL))
		go b.runClockCheck(b.clockCheck, timeout)
	}
	return b.clockCheck
}

// runClockCheck samples all clocks, acts on the result, and completes check. It runs in a goroutine of its own.
func (b *Backend) runClockCheck(check *clockCheck, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(b.ctx, timeout)
	defer cancel()
	samples := wait.Map(b.peers, func(p *peer) clockSample { return p.sampleClock(ctx) })

	b.lockAndReadClock()
	defer b.flushAndUnlock()
	b.clockCheck = nil
	before := b.compareClocks()
	check.decided = b.applySamples(samples)
	for i, after := range b.compareClocks() {
		// A clock that was in doubt stays in doubt if its node misses the check.
		missedCheck := before[i].InDoubt() && !samples[i].usable()
		unsure := after.Unsure || missedCheck
		check.unsure = append(check.unsure, unsure)
		if unsure && check.decided { // the node may have been accepted before a quorum of clocks could be compared
			b.peers[i].setClockUnsure(true)
		}
	}
	close(check.done)
}

// sampleClock asks the node for its time. It returns the zero sample if the node does not answer. b.mu is not held.
func (p *peer) sampleClock(ctx context.Context) clockSample {
	b := p.backend
	sent := b.clock.Now()
	r, err := p.node.Hello(ctx, b.roster.NewHello(protocol.IntentReadOnly))
	if err != nil {
		return clockSample{}
	}
	b.lockAndReadClock()
	defer b.flushAndUnlock()
	var sample clockSample
	if r.RunID == p.runID { // another process may have another clock
		sample.watchedSince = p.link.Clock.Since()
		b.machine.ReadClock(b.now, p.Index, sent, r.Time)
	}
	sample.reading = b.readingOf(sent, b.now, r)
	return sample
}

// applySamples acts on the result of a clock check, which has one sample for each node. It attributes each observed
// jump either to our own clock or to the node's, and quarantines the nodes whose clocks disagree with their records.
//
// Comparing the records needs a quorum of samples, and decided reports whether there was one. Without a quorum the
// earlier readings are kept, so a clock that was in doubt stays in doubt. b.mu is held.
func (b *Backend) applySamples(samples []clockSample) (decided bool) {
	var verdicts []client.ClockVerdict
	decided = lists.Count(samples, clockSample.usable) >= b.cfg.Quorum
	if decided {
		for i, p := range b.peers {
			p.reading = samples[i].reading
		}
		verdicts = b.compareClocks()
	}
	// Check our own clock first, because a jump there clears the movements that would be blamed on the nodes.
	if by, ok := b.ownClockMove(samples); ok {
		b.handleOwnClockMove(max(by, 0))
	}
	for _, p := range b.peers {
		p.handleClockMove()
	}
	for i, v := range verdicts {
		if v.Suspect {
			b.peers[i].quarantineForClock(samples[i].reading.guard, v.Moved)
		}
	}
	b.storeClockRecords(verdicts)
	return decided
}

// ownClockMove reports whether it was our clock that moved, and returns the smallest amount by which the
// nodes' clocks seem to have moved ahead. It was ours if the clocks of a quorum of servers have moved alike,
// and no node has stayed in step with us. b.mu is held.
func (b *Backend) ownClockMove(samples []clockSample) (by time.Duration, ok bool) {
	movedServers := make(map[string]bool) // by run id: the slots of a cluster may share one clock
	firstMove := b.now
	var least, most time.Duration
	for _, p := range b.peers {
		m := p.clockMove
		if !m.recent(b.now) {
			continue
		}
		if len(movedServers) == 0 {
			least = m.by
			most = m.by
		}
		least = min(least, m.by)
		most = max(most, m.by)
		firstMove = min(firstMove, m.at)
		movedServers[p.runID] = true
	}
	for i, s := range samples {
		watchedThroughout := s.watchedSince != 0 && s.watchedSince < firstMove
		if watchedThroughout && !b.peers[i].clockMove.recent(b.now) {
			return 0, false
		}
	}
	// With a single node there is no telling which of the two clocks has moved.
	byQuorum := len(b.peers) > 1 && len(movedServers) >= b.cfg.Quorum
	return least, byQuorum && most-least < sameMoveTolerance
}

// handleOwnClockMove discards the nodes' recorded movements, because it was our own clock that moved. lost is the
// time that our clock has missed. It is deducted from the validity of every lease, as after a suspension.
// b.mu is held.
func (b *Backend) handleOwnClockMove(lost time.Duration) {
	for _, p := range b.peers {
		p.clockMove = clockMove{}
		p.reading = clockReading{}
	}
	b.machine.OwnClockMoved(b.now, lost)
	if lost > 0 {
		b.clock.Skip(lost)
		b.handleSuspend(lost)
	}
}

// handleClockMove attributes p.clockMove to the node and reports it, at most once. After a forward jump, held leases
// stop relying on the node. A backward jump only makes them expire later there, so no other client can get the
// node's vote. b.mu is held.
func (p *peer) handleClockMove() {
	b, m := p.backend, &p.clockMove
	if m.at == 0 || m.handled {
		return
	}
	m.handled = true
	if m.by > 0 {
		b.machine.Distrust(b.now, p.Index)
	}
	b.cfg.Logger.Warn(nodetext.LogClockJumped,
		"node", p.node.Name(), "by", m.by, "for", b.cfg.MaxTTL)
	p.emitClockMoved(m.by)
}

// quarantineForClock asks for the quarantine of a node whose clock disagrees with its record. by is a lower
// bound on the movement, and guard is what the node showed then. b.mu is held.
func (p *peer) quarantineForClock(guard string, by time.Duration) {
	b := p.backend
	b.machine.DiscardVotes(b.now, p.Index)
	if b.isShutDown() || p.hello.suspectGuard != "" {
		return
	}
	if p.link.Clock.Suspect(b.now) == 0 { // otherwise we saw it move, and handleClockMove has reported that
		b.cfg.Logger.Warn(nodetext.LogClockJumpedUnwatched,
			"node", p.node.Name(), "by", by)
		p.emitClockMoved(by)
	}
	p.requestQuarantine(guard, protocol.IntentClockJumped)
}

// emitClockMoved tells the Observer that the node's clock has moved. b.mu is held.
func (p *peer) emitClockMoved(by time.Duration) {
	why := p.backend.roster.ClockQuarantine(p.clockError(by), p.backend.cfg.MaxTTL)
	p.emit(backend.Event{Kind: backend.EventClockMoved, Took: by, Err: why})
}
