package quorum

import (
	"errors"
	"fmt"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/protocol"
)

// reclaimLogInterval keeps a restart with thousands of leases from logging each of them.
const reclaimLogInterval = 10 * time.Second

// hurriedHellos is how many hellos in a row a holder sends at client.RedialInterval: five seconds' worth,
// which covers a plain restart. A server that is full or gone for good then gets the usual backoff,
// which is still well within the pause of the rivals.
const hurriedHellos = 100

var errPausedNode = errors.New("paused after a reconnect or failover")

// pauseError is why a caller gets no lock during the pause after a reconnect or failover. It is an
// ErrNoQuorum, because the pause is the end of an outage.
type pauseError struct{ left time.Duration }

func (e *pauseError) Error() string {
	return fmt.Sprintf("new locks are paused for %v after a reconnect or failover, so that holders can reclaim theirs", e.left.Round(10*time.Millisecond))
}

func (e *pauseError) Unwrap() error { return backend.ErrNoQuorum }

// PausedForReclaims lets the command tell the pause from an outage.
func (e *pauseError) PausedForReclaims() {}

// admit passes an accepted hello to the machine, and logs the pause that a sign of loss has begun.
// b.mu is held.
func (p *peer) admit(r protocol.HelloReply) {
	b := p.backend
	before := p.link.PausedUntil()
	if p.connection != nil && r.Connection != p.connection {
		p.settlesBy = b.now.Add(client.LossPause)
	}
	info := client.NodeInfoOf(r)
	if old, ok := p.connection.(protocol.Droppable); ok {
		info.AfterDrop = old.WasDropped()
	}
	b.machine.Admit(b.now, p.Index, info)
	if until := p.link.PausedUntil(); until != before && until.Sub(b.now) >= client.LossPause {
		p.settlesBy = 0
		b.cfg.Logger.Warn("redlock: the server may have lost its locks, so holders reclaim theirs before it grants new ones",
			"node", p.node.Name(), "pause", until.Sub(b.now))
	}
	if c := r.Connection; c != nil && c != p.connection {
		p.connection = c
		c.OnClose(func() { p.handleClosed(c) })
		if p.link.GuardsLeases() { // a server that closes every connection must not be dialled in a tight loop
			p.hello.notBefore = b.now.Add(client.RedialInterval)
		}
	}
}

// isReconnecting reports whether the connection is being replaced, with no sign of an outage or a
// loss. Healthy servers close connections too, such as idle ones. b.mu is held.
func (p *peer) isReconnecting() bool {
	return p.lastErr == nil && p.refusal == nil && (p.link.Disconnected() || p.backend.now < p.settlesBy)
}

// handleClosed tells the machine that a connection has ended.
func (p *peer) handleClosed(c protocol.Connection) {
	b := p.backend
	b.lockAndReadClock()
	defer b.flushAndUnlock()
	b.machine.HandleClosed(b.now, p.Index, c)
}

// hurryIfHolding shortens the backoff after a hello that has failed with err, so that the process
// can reclaim its leases before the pause of its rivals ends. b.mu is held.
func (p *peer) hurryIfHolding(err error, refused bool) {
	unfit, isUnfit := errors.AsType[*backend.UnfitError](err)
	switch now := p.backend.now; {
	case !p.link.GuardsLeases():
	case !refused && p.hello.failures < hurriedHellos:
		p.hello.notBefore = min(p.hello.notBefore, now.Add(client.RedialInterval))
	case isUnfit && unfit.Reason == backend.UnfitReplica: // its address may soon lead to the new master
		p.hello.notBefore = now.Add(maxDownBackoff)
	}
}

// reportReclaimed tells the Observer and the Logger that the node had lost l. b.mu is held.
func (p *peer) reportReclaimed(l *lease) {
	b := p.backend
	l.emit(backend.Event{Kind: backend.EventVanished, Node: p.node.Name()})
	if b.now >= p.nextReclaimLog {
		p.nextReclaimLog = b.now.Add(reclaimLogInterval)
		b.cfg.Logger.Warn("redlock: reclaimed a lock that the server had lost", "name", l.name(), "node", p.node.Name())
	}
}
