package quorum

import (
	"time"

	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/wait"
)

// With best effort, a backend tells each node that has no configuration which settings and TTLs it uses,
// so that no checked client stores one that would shut it out. No lock waits for this announcement, and
// it is sent only if the node does not know it already.

// announcement is what a node knows of its clients with best effort. Backend.mu guards it.
type announcement struct {
	// blank is set if the last reply has shown no configuration. stored is from that reply, too.
	blank  bool
	stored protocol.BestEffortUse
	// inFlight is set while announce runs.
	inFlight bool
}

// recordTTL announces the TTL of a request if it is the longest so far. b.mu is not held.
func (b *Backend) recordTTL(ttl time.Duration) {
	millis := ttl.Milliseconds()
	if !b.cfg.BestEffort || millis <= b.longestAsked.Load() {
		return
	}
	b.lockAndReadClock()
	defer b.flushAndUnlock()
	b.longestAsked.Store(max(millis, b.longestAsked.Load()))
	for _, p := range b.peers {
		p.announceIfDue()
	}
}

// checkAnnouncement starts an announcement if the reply to a hello shows that one is needed. b.mu is held.
func (p *peer) checkAnnouncement(r protocol.HelloReply) {
	p.announcement.blank = r.Standing == protocol.StandingOK && protocol.Heeded(r.Guard).Conf == protocol.NoConf
	p.announcement.stored = r.BestEffortUse
	p.announceIfDue()
}

// announceIfDue starts an announcement unless the node has what it would add. Close waits for it, because
// many clients live for a moment only. b.mu is held.
func (p *peer) announceIfDue() {
	b, a := p.backend, &p.announcement
	needs := b.roster.Conf
	needs.MaxTTL = b.longestAsked.Load()
	if needs.MaxTTL == 0 || !a.blank || a.inFlight || a.stored.With(needs) == a.stored || b.isShutDown() {
		return
	}
	a.inFlight = true
	b.tracked++
	go p.announce(needs)
}

// announce runs in a goroutine of its own. If it fails, the next hello starts it again.
func (p *peer) announce(needs protocol.Conf) {
	b := p.backend
	h := b.roster.NewHello(protocol.IntentAnnounce)
	h.Conf = needs
	reply, err := wait.Within(b.ctx, membership.RequestTimeout, p.node.Hello, h)

	b.lockAndReadClock()
	defer b.flushAndUnlock()
	p.announcement.inFlight = false
	b.tracked--
	if err == nil {
		p.checkAnnouncement(reply) // a longer TTL may have come up meanwhile
	}
}
