package quorum

import (
	"errors"
	"time"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/wait"
)

// The longer a node's hellos fail, the longer the back-off between them, unless leases depend on the node. Only then
// must a holder be among the first to reach it: a rival needs a quorum too. The hurry ends with the leases, which
// expire unless a quorum has them again.

// leasesDependOnIt reports whether some lease lacks a quorum among the other nodes that vote. b.mu is held.
func (p *peer) leasesDependOnIt() bool {
	b := p.backend
	var others client.NodeSet
	for _, other := range b.peers {
		if other != p && other.link.Votes(b.now) && !other.idle.isPending() {
			others = others.With(other.Index)
		}
	}
	return !b.machine.LeasesSurviveOn(others)
}

// backOff delays the next hello after one that has failed with err, by usual or by lastingBackoff, whichever is longer.
// If the node is in a back-off of its own, the delay is shortened to end with that, or the two would add up.
// b.mu is held.
func (p *peer) backOff(usual time.Duration, err error) {
	now := p.backend.now
	p.hello.failingSince = monotime.Earlier(p.hello.failingSince, now)
	p.hello.usualNotBefore = now.Add(usual)
	lasting := p.lastingBackoff()
	if failed, ok := errors.AsType[*protocol.CallError](err); ok && failed.RetryAfter != 0 {
		if lasting > usual { // by now the node's own back-off limits the logins, so a refusal is treated like an outage
			usual = min(usual, maxDownBackoff)
		}
		lasting = min(lasting, failed.RetryAfter)
	}
	p.hello.notBefore = now.Add(max(usual, lasting))
}

// lastingBackoff returns the minimum delay between hellos, which grows with the time for which they have been failing.
// b.mu is held.
func (p *peer) lastingBackoff() time.Duration {
	if p.leasesDependOnIt() {
		return 0
	}
	return wait.LastingBackoff(p.backend.now.Sub(p.hello.failingSince))
}

// cutLastingBackoff returns to the usual back-off if leases have come to depend on the node, for example because another
// node has failed. It follows every input. b.mu is held.
func (p *peer) cutLastingBackoff() {
	h := &p.hello
	if h.failingSince != 0 && h.notBefore > h.usualNotBefore && p.leasesDependOnIt() {
		h.notBefore = h.usualNotBefore
		if h.timer != nil {
			stopTimer(&h.timer)
			p.scheduleHello()
		}
	}
}
