package quorum

import (
	"time"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/wait"
)

// A restart is followed by a pause or a quarantine, which begins only when a client notices it. If that were
// left to the next call, the call would have to wait, or fail, hours after the restart. So a backend that has
// been asked for a lock sends a hello in the background when a connection ends, and retries until the node
// answers. A backend that has only inspected locks does not.

const (
	// maxIdleRedial is the longest back-off between two such hellos to a node that is down.
	maxIdleRedial = 5 * time.Second
	// A server may close idle connections. The minimum interval between two hellos for closed connections therefore
	// doubles from minIdleSpacing to maxIdleSpacing, until a connection stays open for long enough or a hello fails.
	minIdleSpacing = time.Second
	maxIdleSpacing = time.Minute
	// holderRedial overrides both while leases depend on the node. If the server returns empty, a holder must reclaim
	// its leases while they are valid, and should be the first to record the loss, because only it knows their MaxTTL.
	holderRedial = 250 * time.Millisecond
)

// idleState schedules a node's background hellos, which no call is waiting for. Backend.mu guards it.
type idleState struct {
	// watched is the connection that carried the last accepted hello. It is nil once that connection has closed, or
	// if the Node does not expose its connections.
	watched protocol.Connection
	// timer starts the hello at due. It is nil unless one is scheduled.
	timer *time.Timer
	due   monotime.Instant
	// inFlight is set while the hello in flight is one that timer has started.
	inFlight bool
	// lastDue is when the last hello for a closed connection was due, and spacing is the minimum time until the next.
	lastDue monotime.Instant
	spacing time.Duration
}

// isPending reports whether a hello is scheduled or in flight, because the connection has ended or the node is down.
func (s *idleState) isPending() bool { return s.timer != nil || s.inFlight }

// watchConnection arranges for a hello to be sent when c closes. c has carried an accepted hello, and is nil if the
// Node does not expose its connections. b.mu is held.
func (p *peer) watchConnection(c protocol.Connection) {
	stopTimer(&p.idle.timer)
	if c != nil && c != p.idle.watched {
		p.idle.watched = c
		p.drops.commands.Record()
		c.OnClose(func() { p.handleClosed(c) })
	}
}

// handleClosed is called when a connection that was passed to watchConnection closes.
func (p *peer) handleClosed(c protocol.Connection) {
	b, idle := p.backend, &p.idle
	b.lockAndReadClock()
	defer b.flushAndUnlock()
	b.machine.HandleClosed(b.now, p.Index, c)
	if c != idle.watched {
		return
	}
	idle.watched = nil
	if p.backOffIfDropping() {
		return
	}
	if b.now.Sub(idle.lastDue) >= 2*maxIdleSpacing {
		idle.spacing = 0
	}
	idle.lastDue = max(b.now, idle.lastDue.Add(idle.spacing))
	idle.spacing = min(max(2*idle.spacing, minIdleSpacing), maxIdleSpacing)
	p.helloWhenIdle(idle.lastDue.Sub(b.now))
}

// redialWhenIdle schedules the next hello to a node that was found down or read-only. b.mu is held.
func (p *peer) redialWhenIdle() {
	p.idle.lastDue = 0
	p.idle.spacing = 0
	backoff := wait.Backoff(p.hello.failures, minDownBackoff, maxIdleRedial)
	if !p.idle.inFlight { // calls are probing the node, and a background hello between theirs would double the cost
		backoff += p.lastingBackoff()
	}
	p.helloWhenIdle(time.Duration(float64(backoff) * p.backend.redialFactor))
}

// retryRefusalAsHolder schedules the next hello to a node that has refused a reconnect, if leases depend on it. A
// restarted server may lack our user for a moment. The pace is slower than holderRedial, because servers log refusals.
// b.mu is held.
func (p *peer) retryRefusalAsHolder() {
	if b := p.backend; p.wasAccepted && p.idle.watched == nil && p.leasesDependOnIt() {
		p.hello.notBefore = b.now.Add(2 * holderRedial)
		p.helloWhenIdle(0)
	}
}

// helloWhenIdle sends a hello after d, or at the end of the back-off, unless one has been accepted by then.
// b.mu is held.
func (p *peer) helloWhenIdle(d time.Duration) {
	b := p.backend
	if b.askedForLock.Load() && !b.isClosed() {
		p.idle.due = max(b.now.Add(d), p.hello.notBefore)
		b.startTimer(&p.idle.timer, p.idle.due.Sub(b.now), p.startIdleHello)
	}
}

// hurryIdleHello brings a scheduled hello forward if leases depend on the node. It follows every input, because another
// node may fail after the hello was scheduled, or a lease may be acquired over a connection that nothing watches yet.
// b.mu is held.
func (p *peer) hurryIdleHello() {
	b, idle := p.backend, &p.idle
	if idle.timer != nil && idle.due > max(b.now.Add(holderRedial), p.hello.notBefore) && p.leasesDependOnIt() {
		p.helloWhenIdle(time.Duration(float64(holderRedial) * b.redialFactor))
		idle.lastDue = min(idle.lastDue, idle.due)
	}
}

// startIdleHello is called by p.idle.timer. b.mu is held.
func (p *peer) startIdleHello() {
	if !p.backend.isClosed() && !p.hello.inFlight {
		p.idle.inFlight = true
		p.startHello()
	}
}

// endIdleHello is called after every hello. A background hello leaves no back-off behind, so
// that the next call tries the node itself instead of failing with an old error. b.mu is held.
func (p *peer) endIdleHello() {
	if p.idle.inFlight && p.refusal == nil && !p.link.NeedsHello() {
		p.hello.notBefore = p.backend.now
	}
	p.idle.inFlight = false
}
