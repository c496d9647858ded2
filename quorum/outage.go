package quorum

import (
	"cmp"
	"errors"
	"fmt"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/client"
)

// knowsOutage reports whether too many nodes are known to be down, as opposed to not having answered
// yet. outcomes are those of the caller's last round, or nil. b.mu is held.
func (b *Backend) knowsOutage(outcomes []client.Outcome) bool {
	down := 0
	for i, p := range b.peers {
		if p.whyDown() != nil || outcomes != nil && outcomes[i].Fault.ShowsOutage() {
			down++
		}
	}
	return down > len(b.peers)-b.cfg.Quorum
}

// whyDown returns the failure of the node's last hello or batch, or nil if it has served since. b.mu is held.
func (p *peer) whyDown() error {
	if p.link.Ready() || p.refusal != nil && p.hello.failures == 0 {
		return nil
	}
	return cmp.Or(p.lastErr, p.refusal)
}

// markDownVotes replaces the votes of the nodes that have gone down since they gave them. b.mu is held.
func (b *Backend) markDownVotes(votes []backend.Vote) {
	for i, p := range b.peers {
		if err := p.whyDown(); err != nil {
			votes[i] = backend.Vote{Node: p.node.Name(), Outcome: backend.OutcomeFailed, Err: err}
		}
	}
}

// currentOutage returns ErrNoQuorum during a known outage, and otherwise nil. b.mu is not held.
func (b *Backend) currentOutage() error {
	b.lockAndReadClock()
	defer b.flushAndUnlock()
	if b.knowsOutage(nil) {
		return backend.ErrNoQuorum
	}
	return nil
}

// isReplica reports whether err refuses a server because it is a replica.
func isReplica(err error) bool {
	unfit, ok := errors.AsType[*backend.UnfitError](err)
	return ok && unfit.Reason == backend.UnfitReplica
}

// recordDemotion updates p.demotedAt after a hello that has failed with err. b.mu is held.
func (p *peer) recordDemotion(err error) {
	if p.demotedAt == 0 && p.hasVoted && isReplica(err) {
		p.demotedAt = p.backend.now
	}
}

// faultOf classifies why the node is blocked. In a planned failover an address leads to a replica for a
// moment, so a node that has voted before counts as down, and as unfit only after ConnectWait. b.mu is held.
func (p *peer) faultOf(err error) *client.Fault {
	b := p.backend
	if p.demotedAt != 0 && b.now.Sub(p.demotedAt) < b.cfg.ConnectWait && isReplica(err) {
		return &client.Fault{Kind: client.FaultDown, Err: err}
	}
	return asFault(err)
}

// lastingDemotion returns the error for a call that has waited in vain for nodes that have become
// replicas, or nil if the other nodes would be a quorum. b.mu is held.
func (b *Backend) lastingDemotion() error {
	var refusals []error
	for _, p := range b.peers {
		if p.demotedAt != 0 && isReplica(p.refusal) {
			refusals = append(refusals, p.refusal)
		}
	}
	if len(refusals) <= len(b.peers)-b.cfg.Quorum {
		return nil
	}
	return fmt.Errorf("%w: %w", backend.ErrNoQuorum, refusals[0])
}
