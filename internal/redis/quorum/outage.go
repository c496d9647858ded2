package quorum

import (
	"cmp"
	"errors"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/lists"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/nodetext"
)

// knowsOutage reports whether too many nodes are known to be down, as opposed to not having answered
// yet. outcomes are those of the caller's last round, or nil. b.mu is held.
func (b *Backend) knowsOutage(outcomes []client.Outcome) bool {
	return b.lacksQuorumWithout(func(p *peer) bool {
		return p.whyDown() != nil || outcomes != nil && outcomes[p.Index].Fault.ShowsOutage()
	})
}

// lacksQuorumWithout reports whether fewer than a quorum of nodes remain after excluding the unavailable ones.
// b.mu is held.
func (b *Backend) lacksQuorumWithout(unavailable func(*peer) bool) bool {
	return len(b.peers)-lists.Count(b.peers, unavailable) < b.cfg.Quorum
}

// whyDown returns the failure of the node's last hello or batch, or nil if the node has recovered since. b.mu is held.
func (p *peer) whyDown() error {
	permanentRefusal := p.refusal != nil && p.hello.failures == 0 // a read-only node counts as down instead
	if p.link.Ready() || permanentRefusal {
		return nil
	}
	return cmp.Or(p.lastErr, p.refusal)
}

// downMessage returns the log message for a node that is marked as down because of err.
func downMessage(err error) string {
	call, _ := errors.AsType[*protocol.CallError](err)
	if call != nil && call.Busy || membership.IsRefusal(err) {
		return nodetext.LogRefuses
	}
	return nodetext.LogSilent
}

// replaceVotesOfDownNodes reports each node that is down now as failed, whatever it voted. b.mu is held.
func (b *Backend) replaceVotesOfDownNodes(votes []backend.Vote) {
	for i, p := range b.peers {
		if err := p.whyDown(); err != nil {
			votes[i] = backend.Vote{Node: p.node.Name(), Outcome: backend.OutcomeFailed, Err: err}
		}
	}
}

// InOutage reports whether too many nodes are known to be down or in the pause after a restart, without
// asking them. A Locker uses it to tell an outage from an overloaded lock.
func (b *Backend) InOutage() bool {
	b.lockAndReadClock()
	defer b.flushAndUnlock()
	return b.lacksQuorumWithout(func(p *peer) bool { return p.whyDown() != nil || p.link.PausedAfterLoss() })
}

// currentOutage returns ErrNoQuorum during a known outage, and otherwise nil. b.mu is not held.
func (b *Backend) currentOutage() error {
	b.lockAndReadClock()
	defer b.flushAndUnlock()
	if b.knowsOutage(nil) {
		return lockerr.ErrNoQuorum
	}
	return nil
}
