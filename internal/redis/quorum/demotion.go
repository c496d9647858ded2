package quorum

import (
	"fmt"

	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/wait"
)

// recordDemotion updates p.demotedAt after a hello that has failed with err. b.mu is held.
func (p *peer) recordDemotion(err error) {
	if p.demotedAt == 0 && wait.IsReplica(err) {
		p.demotedAt = p.backend.now
	}
}

// isDemoted reports whether err refuses the node as a replica, and we expect it to be a master again. A client that
// starts during a failover has never seen it as a master, but expects that too if it may wait for a lock. b.mu is held.
func (p *peer) isDemoted(err error) bool {
	b := p.backend
	expectsMaster := p.wasAccepted || b.askedForLock.Load() && !b.cfg.FailFast
	return expectsMaster && p.demotedAt != 0 && wait.IsReplica(err)
}

// faultOf classifies why the node is blocked. During a planned failover an address briefly points to a replica, so a
// demoted master counts as down at first, and as unfit only after ConnectWait. b.mu is held.
func (p *peer) faultOf(err error) *client.Fault {
	b := p.backend
	if p.isDemoted(err) && b.now.Sub(p.demotedAt) < b.cfg.ConnectWait {
		return &client.Fault{Kind: client.FaultDown, Err: err}
	}
	return asFault(err)
}

// demotionError returns the error for a call that has given up waiting for nodes that are replicas, or nil if the
// other nodes would be a quorum. It matches ErrNoQuorum only if one of them has been a master. b.mu is held.
func (b *Backend) demotionError() error {
	var refusals []error
	wasMaster := false
	for _, p := range b.peers {
		if p.isDemoted(p.refusal) {
			refusals = append(refusals, p.refusal)
			wasMaster = wasMaster || p.wasAccepted
		}
	}
	if len(refusals) <= len(b.peers)-b.cfg.Quorum {
		return nil
	}
	if !wasMaster {
		return refusals[0]
	}
	return fmt.Errorf("%w: %w", lockerr.ErrNoQuorum, refusals[0])
}
