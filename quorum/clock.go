package quorum

import (
	"context"
	"slices"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/wait"
)

// move is a movement of a node's clock.
type move struct {
	at   monotime.Instant
	by   time.Duration
	told bool // what follows from it was done
}

// alike is how much the movements of two clocks may differ, and for how long one is
// remembered, to be taken for one of our own.
const (
	alikeBy     = 500 * time.Millisecond
	alikeWithin = 10 * time.Second
)

func (m move) recent(now monotime.Instant) bool { return m.at != 0 && now.Sub(m.at) < alikeWithin }

// lastReading is what was last read of a node's clock, and what the node had recorded
// of it, in its own words.
type lastReading struct {
	client.ClockReading
	record string
	guard  string // what the node showed
}

// readClock returns what the answer to a hello tells of the node's clock: nothing if the
// node serves no leases.
func (b *Backend) readClock(sent, received monotime.Instant, r protocol.HelloReply) lastReading {
	shown, ok := protocol.ParseGuard(r.Guard)
	serves := r.Standing == protocol.StandingOK || r.Standing == protocol.StandingQuarantined
	if !ok || !serves || shown.Conf == protocol.NoConf || r.Was != "" || b.roster.Unfit(r) != nil {
		return lastReading{}
	}
	l := lastReading{client.ReadClock(sent, received, r.Time), r.Record, r.Guard}
	l.Record = client.ParseClockRecord(r.Record)
	return l
}

// errUndecided is why a node grants nothing yet.
var errUndecided error = &backend.ClockError{Reason: backend.ClockUndecided}

// setUnsure takes in whether the node's clock may have moved unnoticed. Such a node grants nothing,
// because a rival's lease may have ended early there. It still extends: an extension has found
// its key. The lock is held.
func (p *peer) setUnsure(unsure bool) {
	b := p.backend
	if unsure == p.unsure {
		return
	}
	p.unsure = unsure
	if !unsure {
		p.tellAccepted()
		return
	}
	p.tellRefused(errUndecided)
	b.client.DiscardVotes(b.now, p.Index)
	b.client.DropBlocked(b.now, p.Index)
}

// compareClocks compares the clocks of all nodes by what was recorded of them: we may have begun
// after one moved. If one may have, it returns the survey that decides it. The lock is held.
func (b *Backend) compareClocks() *clockSurvey {
	verdicts := b.judgeClocks()
	if slices.ContainsFunc(verdicts, client.ClockVerdict.InDoubt) {
		return b.surveyClocks() // what was read of the others may be old
	}
	b.keepRecords(verdicts)
	return nil
}

// judgeClocks compares the clocks of the nodes as they were last read. The lock is held.
func (b *Backend) judgeClocks() []client.ClockVerdict {
	readings := make([]client.ClockReading, len(b.peers))
	for i, p := range b.peers {
		readings[i] = p.reading.ClockReading
	}
	return client.CompareClocks(b.now, readings, b.cfg.Quorum, b.cfg.MaxTTL, b.cfg.DriftRate)
}

// keepRecords has nodes keep what is to be recorded of their clocks.
func (b *Backend) keepRecords(verdicts []client.ClockVerdict) {
	for i, v := range verdicts {
		if v.Record.At != 0 {
			b.peers[i].keepRecord(v.Record)
		}
	}
}

// keepRecord has the next greeting, which begins at once, take a record to the node.
// Close waits for it: many clients live for a moment only. A node that does not keep it,
// because it is out of memory for instance, is not asked again at once: each greeting
// would begin the next.
func (p *peer) keepRecord(record client.ClockRecord) {
	b := p.backend
	p.reading.Record = record // asked once
	if b.isClosed() || b.now < p.recordAfter {
		return
	}
	if p.record == "" {
		b.chores++
	}
	p.former, p.record, p.recordAfter = p.reading.record, record.String(), b.now.Add(refusalPause)
	p.greetNow()
}

// suspectClock has the node put in quarantine: its clock has moved by so much at least, or may
// have. The lock is held.
func (p *peer) suspectClock(guard string, by time.Duration) {
	b := p.backend
	b.client.DiscardVotes(b.now, p.Index)
	if b.isShut() || p.suspect != "" {
		return
	}
	if p.link.Clock.Suspect(b.now) == 0 { // else it was told
		b.cfg.Logger.Warn("redlock: the clock of a node jumped while nobody looked: the node is in quarantine",
			"node", p.node.Name(), "by", by)
		p.tell(backend.Event{Kind: backend.EventClockMoved, Took: by, Err: membership.ClockQuarantine(p.clockFault(by), b.cfg.MaxTTL)})
	}
	p.accuse(guard, protocol.Leapt)
}

// clockFault says what the node's clock did, which moved by so much. The lock is held.
func (p *peer) clockFault(by time.Duration) *backend.ClockError {
	e := &backend.ClockError{By: by}
	switch {
	case by > 0:
		e.Reason = backend.ClockAhead
	case by == 0 && p.unsure:
		e.Reason = backend.ClockUndecided
	case by == 0:
		e.Reason = backend.ClockMoved
	case p.link.Clock.Frozen():
		e.Reason = backend.ClockFrozen
	default:
		e.Reason = backend.ClockBehind
	}
	return e
}

// clockSurvey is one question to all nodes for what their clocks show.
type clockSurvey struct {
	over chan struct{} // closed when it is known what is to be done
	// decided tells, then, that so many have answered that it is known which moved.
	decided bool
	// unsure tells by node that its clock is still in doubt.
	unsure []bool
}

// surveyClocks has all nodes say what their clocks show, and then decides which moved.
// It may be ours: that of a machine that was paused from outside, for instance. One survey runs
// at a time. The lock is held.
//
// Until then leases count on a node that seems to have leapt. That is sound: its vote
// for a rival is not taken meanwhile, and who does not ask the node learns of a leap no
// sooner than by the next renewal, which is later than this takes.
func (b *Backend) surveyClocks() *clockSurvey {
	if b.survey == nil {
		b.survey = &clockSurvey{over: make(chan struct{})}
		go b.runSurvey(b.survey, max(client.DefaultTimeout, b.cfg.NodeTimeout, b.client.Timeout(b.now, b.cfg.MaxTTL)))
	}
	return b.survey
}

func (b *Backend) runSurvey(s *clockSurvey, limit time.Duration) {
	ctx, cancel := context.WithTimeout(b.ctx, limit)
	defer cancel()
	looks := wait.Map(b.peers, func(p *peer) clockLook { return p.lookAtClock(ctx) })
	b.lock()
	defer b.unlock()
	b.survey = nil
	before := b.judgeClocks()
	s.decided = b.decideClocks(looks)
	for i, after := range b.judgeClocks() {
		unsure := after.Unsure || before[i].InDoubt() && looks[i].reading.At == 0
		s.unsure = append(s.unsure, unsure)
		if unsure && s.decided { // it may have been welcomed before there was a quorum to compare it with
			b.peers[i].setUnsure(true)
		}
	}
	close(s.over)
}

// clockLook is what one node has answered in a survey.
type clockLook struct {
	peer    *peer
	reading lastReading
	// since is from when its clock has been watched, zero if there is nothing to compare with.
	since monotime.Instant
}

// lookAtClock asks the node for its time.
func (p *peer) lookAtClock(ctx context.Context) clockLook {
	l := clockLook{peer: p}
	sent := p.backend.clock.Now()
	r, err := p.node.Hello(ctx, p.backend.roster.NewHello(protocol.Look))
	if err != nil {
		return l
	}
	now := p.backend.lock()
	defer p.backend.unlock()
	if r.RunID == p.runID {
		l.since = p.link.Clock.Since()
		p.backend.client.ReadClock(now, p.Index, sent, r.Time)
	}
	l.reading = p.backend.readClock(sent, now, r)
	return l
}

// decideClocks decides which clocks moved: against ours, or it was ours; and against their
// records. It reports whether a quorum has answered. Otherwise a suspicion stands, and what it
// came from is not forgotten.
func (b *Backend) decideClocks(looks []clockLook) (decided bool) {
	var verdicts []client.ClockVerdict
	heard := 0
	for _, l := range looks {
		if l.reading.At != 0 {
			heard++
		}
	}
	if decided = heard >= b.cfg.Quorum; decided {
		for _, l := range looks {
			l.peer.reading = l.reading
		}
		verdicts = b.judgeClocks()
	}
	if by, own := b.ownMove(looks); own {
		b.ownClockMoved(max(by, 0))
	}
	for _, p := range b.peers {
		p.tellMove()
	}
	for i, v := range verdicts {
		if l := looks[i]; v.Suspect {
			l.peer.suspectClock(l.reading.guard, v.Moved)
		}
	}
	b.keepRecords(verdicts)
	return decided
}

// ownMove reports whether our own clock moved, and by how much at least: if those of a
// quorum of servers moved alike, and none that answered did not. A single server tells
// nothing, however many slots of a cluster it has.
func (b *Backend) ownMove(looks []clockLook) (by time.Duration, own bool) {
	first, moved := b.now, make(map[string]bool)
	var least, most time.Duration
	for _, p := range b.peers {
		m := p.move
		if !m.recent(b.now) {
			continue
		}
		if len(moved) == 0 {
			least, most = m.by, m.by
		}
		least, most, first = min(least, m.by), max(most, m.by), min(first, m.at)
		moved[p.runID] = true
	}
	for _, l := range looks {
		if !l.peer.move.recent(b.now) && l.since != 0 && l.since < first {
			return 0, false
		}
	}
	return least, len(b.peers) > 1 && len(moved) >= b.cfg.Quorum && most-least < alikeBy
}

// tellMove takes in, once, that it was the node's clock that moved, and not ours.
func (p *peer) tellMove() {
	b, m := p.backend, &p.move
	if m.at == 0 || m.told {
		return
	}
	if m.told = true; m.by > 0 { // else leases end later there: no rival gets the vote
		b.client.Distrust(b.now, p.Index)
	}
	b.cfg.Logger.Warn("redlock: the clock of a node jumped: the node does not vote until the clock is steady",
		"node", p.node.Name(), "by", m.by, "for", b.cfg.MaxTTL)
	p.tell(backend.Event{Kind: backend.EventClockMoved, Took: m.by, Err: membership.ClockQuarantine(p.clockFault(m.by), b.cfg.MaxTTL)})
}

// ownClockMoved takes in that our own clock moved against those of the nodes, and lost so much.
func (b *Backend) ownClockMoved(lost time.Duration) {
	for _, p := range b.peers {
		p.move, p.reading = move{}, lastReading{}
	}
	b.client.OwnClockMoved(b.now, lost)
	if lost > 0 {
		b.clock.Skip(lost)
		b.slept(lost)
	}
}
