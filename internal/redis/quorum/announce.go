package quorum

import (
	"time"

	"example.com/redlock/internal/redis/protocol"
)

// In best-effort mode, a backend tells each node which settings and TTLs it uses, so that init can refuse a
// configuration that would lock this client out. Acquiring a lock never waits for the announcement. It is sent only
// if the node lacks the information and has no binding configuration yet.

// announcement caches what a node has stored about its best-effort clients. Backend.mu guards it.
type announcement struct {
	// unbound is set if the last reply has shown no binding configuration. stored and nodeTime are from that reply, too.
	unbound  bool
	stored   protocol.BestEffortUse
	nodeTime int64
	// inFlight is set while announce runs.
	inFlight bool
}

// recordTTL announces the TTL of a lease if it is the longest so far. Only grants count, so that a client that
// a configuration has refused does not prevent init from restoring that configuration after a restart. b.mu is
// not held.
func (b *Backend) recordTTL(ttl time.Duration) {
	millis := ttl.Milliseconds()
	if !b.cfg.BestEffort || millis <= b.longestGranted.Load() {
		return
	}
	b.lockAndReadClock()
	defer b.flushAndUnlock()
	b.longestGranted.Store(max(millis, b.longestGranted.Load()))
	for _, p := range b.peers {
		p.announceIfDue()
	}
}

// needs returns the settings to announce, with the longest TTL granted so far as their MaxTTL.
func (b *Backend) needs() protocol.Conf {
	needs := b.roster.Conf
	needs.MaxTTL = b.longestGranted.Load()
	return needs
}

// checkAnnouncement starts an announcement if the reply to a hello shows that one is needed. b.mu is held.
func (p *peer) checkAnnouncement(r protocol.HelloReply) {
	a := &p.announcement
	a.unbound = r.Standing == protocol.StandingOK && !r.Binding()
	a.stored = r.Needs
	a.nodeTime = r.Time
	p.announceIfDue()
}

// announceIfDue starts an announcement unless the node already has the same information. b.mu is held.
func (p *peer) announceIfDue() {
	b, a := p.backend, &p.announcement
	needs := b.needs()
	if needs.MaxTTL == 0 || !a.unbound || a.inFlight || a.stored.With(needs, a.nodeTime) == a.stored || b.isShutDown() {
		return
	}
	a.inFlight = true
	go p.announce(needs)
}

// announce runs in a goroutine of its own. If it fails, the next hello starts it again.
func (p *peer) announce(needs protocol.Conf) {
	b := p.backend
	reply, err := p.Announce(b.ctx, needs)

	b.lockAndReadClock()
	defer b.flushAndUnlock()
	p.announcement.inFlight = false
	if err == nil {
		p.checkAnnouncement(reply) // a lease with a longer TTL may have been granted meanwhile
	}
}

// awaitsAnnouncements reports whether Close has to wait, so that short-lived clients are announced too. It does
// not wait for a minority of the nodes, which may be frozen. b.mu is held.
func (b *Backend) awaitsAnnouncements() bool {
	return b.lacksQuorumWithout(func(p *peer) bool { return p.announcement.inFlight })
}
