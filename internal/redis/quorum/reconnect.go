package quorum

import (
	"errors"
	"fmt"
	"time"

	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/protocol"
)

var (
	errPausedNode    = errors.New("paused after a reconnect or failover")
	errRefusesWrites = errors.New("the server refuses writes")
)

// admit passes an accepted hello to the machine, and logs a warning if the machine pauses new locks because the
// server may have lost data. b.mu is held.
func (p *peer) admit(r protocol.HelloReply) {
	b := p.backend
	if !b.cfg.BestEffort {
		r.Connection = nil // in checked mode the trailers reveal a restart, so calls may use any connection
	}
	p.lostAt = time.Time{}
	if r.LostAgo > 0 {
		p.lostAt = time.Now().Add(-r.LostAgo)
	}
	before := p.link.PausedUntil()
	if p.connection != nil && r.Connection != p.connection {
		p.votesAgainBy = b.now.Add(client.LossPause)
	}
	b.machine.Admit(b.now, p.Index, client.NodeInfoOf(r))
	if until := p.link.PausedUntil(); until != before && until.Sub(b.now) >= client.LossPause {
		p.votesAgainBy = 0
		b.cfg.Logger.Warn("redlock: the server may have lost its locks, so holders reclaim theirs before it grants new ones",
			"node", p.node.Name(), "pause", until.Sub(b.now))
	}
	if c := r.Connection; c != nil && c != p.connection {
		p.connection = c
		if p.link.GuardsLeases() { // a server that closes every connection must not be dialled in a tight loop
			p.hello.notBefore = b.now.Add(client.RedialInterval)
		}
	}
}

// isReconnecting reports whether the connection is being replaced, with no sign of an outage or a
// loss. Healthy servers close connections too, such as idle ones. b.mu is held.
func (p *peer) isReconnecting() bool {
	return p.lastErr == nil && p.refusal == nil && (p.link.Disconnected() || p.backend.now < p.votesAgainBy)
}

// refusesWrites returns an error if a hello has found that the node currently rejects writes. The node is accepted
// only once it is writable again, because otherwise the pause could end before any holder is able to reclaim its
// lease.
func refusesWrites(r protocol.HelloReply) error {
	if r.WriteRefusal == "" {
		return nil
	}
	return fmt.Errorf("%w: %s", errRefusesWrites, r.WriteRefusal)
}
