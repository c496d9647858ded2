package quorum

import "example.com/redlock/internal/redis/protocol"

// A hello may begin a quarantine, and the client that ends the quarantine of a blank node stores its own
// configuration there. An operator who only inspects a lock may well have the wrong settings. So a backend
// that has never been asked for a lock sends a read-only hello instead, unless the nodes have shown that its
// settings are right. A read-only hello gives the node no vote, but inspections, breaks and releases need none.
// A ping that finds a quarantine counts as a request for a lock.

// onlyInspects reports whether the backend sends only read-only hellos. A best-effort backend sends regular hellos,
// because in that mode they store nothing.
func (b *Backend) onlyInspects() bool {
	return !b.cfg.BestEffort && !b.askedForLock.Load() && !b.roster.ConfIsCurrent()
}

// runReadOnlyHello sends h as a read-only hello. It returns false if a regular hello must follow, because the
// reply has shown our configuration, or a caller has asked for a lock meanwhile. b.mu is not held.
func (p *peer) runReadOnlyHello(h protocol.Hello) bool {
	b := p.backend
	h.Intent = protocol.IntentReadOnly
	sent := b.clock.Now()
	reply, err := p.SayHello(b.ctx, h)

	b.lockAndReadClock()
	defer b.flushAndUnlock()
	if err == nil {
		err = p.Judge(reply)
	}
	if err == nil && !b.onlyInspects() {
		return false
	}
	p.endHello(h, sent)
	if err != nil {
		p.reject(err)
	} else {
		p.link.Clock.Forget() // do not track the clock, because detecting a jump would request a quarantine
		p.observeClock(sent, reply, false)
		p.markInspected()
	}
	p.repeatHelloIfDue()
	return true
}

// recentlyInspected reports whether the node needs no read-only hello for now, although its link is not ready.
// b.mu is held.
func (p *peer) recentlyInspected() bool {
	b := p.backend
	return p.inspected && p.lastErr == nil && b.onlyInspects() && b.now.Sub(p.hello.lastSent) < refusedBackoff
}
