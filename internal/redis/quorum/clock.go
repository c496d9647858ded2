package quorum

import (
	"slices"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/lists"
	"example.com/redlock/internal/shared/wait"
)

// A node expires leases by its own clock, so a clock that jumps ahead ends them early. A movement
// is noticed in two ways:
//
//   - The machine compares the time in each reply with our clock, and calls host.ClockMoved.
//   - Each node stores a clock record: how far its clock was ahead of a common reference. Each
//     hello compares the nodes' clocks by these records. That finds a movement from before this
//     process began.
//
// Both lead to a clock check (clockcheck.go), which asks all nodes and decides.

// recordBackoff is the minimum interval between two clock records for one node.
const recordBackoff = time.Second

// clockReading is what a hello has shown of a node's clock. At is zero if there is no reading.
type clockReading struct {
	client.ClockReading
	// storedRecord is the node's clock record, verbatim, for a later compare-and-set.
	storedRecord string
	// guard is the guard that the node showed.
	guard string
}

// readingOf returns the clock reading in the reply to a hello. It returns none for a node that
// serves no leases under our configuration, because that clock does not matter.
func (b *Backend) readingOf(sent, received monotime.Instant, r protocol.HelloReply) clockReading {
	guard, ok := protocol.ParseGuard(r.Guard)
	configured := ok && guard.Conf != protocol.NoConf
	ours := r.Standing == protocol.StandingOK || r.Standing == protocol.StandingQuarantined
	fenced := r.Was != ""
	if !configured || !ours || fenced || b.roster.Unfit(r) != nil {
		return clockReading{}
	}
	reading := clockReading{ClockReading: client.ReadClock(sent, received, r.Time), storedRecord: r.Record, guard: r.Guard}
	reading.Record = client.ParseClockRecord(r.Record)
	return reading
}

// verifyClock records the clock in the reply to a hello, compares it with those of the other nodes, and sets
// p.clockUnsure. If any clock is in doubt, it waits for a clock check, so that the node is not accepted before the
// result is known. If the server process is already known and its reply was merely slow, verifyClock limits the node
// to extensions instead of waiting. b.mu is not held.
func (p *peer) verifyClock(sent monotime.Instant, r protocol.HelloReply) {
	b := p.backend
	b.lockAndReadClock()
	sameProcess := r.RunID == p.runID
	b.flushAndUnlock()
	// The clock of a known server process is not read twice: extensions may be waiting for this hello, and the next
	// one comes soon enough.
	if !sameProcess {
		sent, r = p.rereadClockIfSlow(sent, r)
	}

	b.lockAndReadClock()
	defer b.flushAndUnlock()
	p.observeClock(sent, r, sameProcess)
	if b.cfg.BestEffort {
		return
	}
	p.reading = b.readingOf(sent, b.now, r)
	check := b.checkClocksIfInDoubt()
	switch {
	case check == nil:
		p.setClockUnsure(false)
	case sameProcess && b.compareClocks()[p.Index].Unsure:
		// The reply was merely too slow to verify the clock. Extensions must not wait for the check as well.
		p.setClockUnsure(true)
	default:
		b.flushAndUnlock()
		<-check.done
		b.lockAndReadClock()
		p.setClockUnsure(!check.decided || check.unsure[p.Index])
	}
}

// rereadClockIfSlow reads the node's clock again if r took too long for a precise reading. A first hello often does,
// because it includes the dial and the login. It returns r with the better reading, and the time at which the
// request for that reading was sent. b.mu is not held.
func (p *peer) rereadClockIfSlow(sent monotime.Instant, r protocol.HelloReply) (monotime.Instant, protocol.HelloReply) {
	b := p.backend
	now := b.clock.Now()
	if !client.ReadClock(sent, now, r.Time).Wide() {
		return sent, r
	}
	again, err := wait.Within(b.ctx, membership.RequestTimeout, p.node.Hello, b.roster.NewHello(protocol.IntentReadOnly))
	if err != nil || again.RunID != r.RunID {
		return sent, r
	}
	r.Time = again.Time
	r.Record = again.Record
	return now, r
}

// observeClock gives the machine the time and the round trip of a hello, and records which server
// process has answered. b.mu is held.
func (p *peer) observeClock(sent monotime.Instant, r protocol.HelloReply, sameProcess bool) {
	b := p.backend
	// A new process may run on another computer, so earlier readings say nothing about its clock. They are still
	// needed for a durable node, because its leases survive the restart and then expire by the new clock.
	if !sameProcess && !r.Durable {
		p.link.Clock.Forget()
	}
	p.runID = r.RunID
	b.machine.ReadClock(b.now, p.Index, sent, r.Time)
	p.link.ObserveRoundTrip(b.now.Sub(sent)) // so that the first batch gets a long enough timeout
	if r.Changed {
		p.hello.recordNotBefore = 0 // the node has dropped its record, and needs one at once
	}
}

// checkClocksIfInDoubt compares the last readings. If a clock may have moved, it returns the clock
// check that will decide it, because the readings of the other nodes may be old. Otherwise it
// stores the records that are due, and returns nil. b.mu is held.
func (b *Backend) checkClocksIfInDoubt() *clockCheck {
	verdicts := b.compareClocks()
	if slices.ContainsFunc(verdicts, client.ClockVerdict.InDoubt) {
		return b.startClockCheck()
	}
	b.storeClockRecords(verdicts)
	return nil
}

// compareClocks returns a verdict on each node's clock, based on the latest readings and their clock records. It has
// no side effects. b.mu is held.
func (b *Backend) compareClocks() []client.ClockVerdict {
	readings := lists.Map(b.peers, func(p *peer) client.ClockReading { return p.reading.ClockReading })
	return client.CompareClocks(b.now, readings, b.cfg.Quorum, b.cfg.MaxTTL, b.cfg.DriftRate)
}

// storeClockRecords sends a new clock record to each node whose verdict has one. b.mu is held.
func (b *Backend) storeClockRecords(verdicts []client.ClockVerdict) {
	for i, v := range verdicts {
		if v.Record.At != 0 {
			b.peers[i].storeClockRecord(v.Record)
		}
	}
}

// storeClockRecord starts a hello that stores record on the node. Close waits for it, because many clients are
// short-lived. b.mu is held.
func (p *peer) storeClockRecord(record client.ClockRecord) {
	b := p.backend
	p.reading.Record = record // so that the next comparison does not ask for it again
	// A node may fail to store records, for instance when it is out of memory. Without a back-off
	// each hello would then start the next.
	if b.isClosed() || b.now < p.hello.recordNotBefore {
		return
	}
	if p.hello.newRecord == "" {
		b.tracked++ // endHello decrements it
	}
	p.hello.oldRecord = p.reading.storedRecord
	p.hello.newRecord = record.String()
	p.hello.recordNotBefore = b.now.Add(recordBackoff)
	p.startHello()
}

// clockError describes a movement of the node's clock for the user. by is positive for a jump
// ahead, and zero if the direction is not known. b.mu is held.
func (p *peer) clockError(by time.Duration) *backend.ClockError {
	e := &backend.ClockError{By: by}
	switch {
	case by > 0:
		e.Reason = backend.ClockAhead
	case by == 0 && p.clockUnsure:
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
