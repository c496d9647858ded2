package membership

import (
	"time"

	"example.com/redlock/internal/redis/protocol"
)

// rememberedLoss returns the Hello.Loss for the node. A client whose configuration may have been replaced
// reports nothing, because its MaxTTL could prolong the quarantine of the current clients.
func (m *Member) rememberedLoss() protocol.Loss {
	if m.hadOwnConf.Load() && m.roster.ConfIsCurrent() {
		return protocol.Loss{MaxTTL: m.roster.Conf.MaxTTL, Need: m.roster.pendingNeed()}
	}
	return protocol.Loss{}
}

// pendingNeed returns longestNeed until that time has passed, and then 0. Other clients would otherwise inherit it at
// every later loss.
func (ro *Roster) pendingNeed() int64 {
	need := ro.longestNeed.Load()
	if seen := ro.needSeen.Load(); seen != nil && time.Since(*seen) > time.Duration(need)*time.Millisecond {
		return 0
	}
	return need
}

// RecordedLoss covers the records in the last replies of all nodes. It applies to every node that has lost its
// configuration, because the client that noticed the loss may have reached only some.
func (ro *Roster) RecordedLoss() (all protocol.Loss) {
	for _, m := range ro.Members {
		if loss := m.loss.Load(); loss != nil {
			all = all.With(*loss)
		}
	}
	return all
}

// quarantineTimeAfter returns how long a quarantine must last to cover loss, and any recent change of configuration
// that this client has seen.
func (ro *Roster) quarantineTimeAfter(loss protocol.Loss, placement protocol.Placement, clusterTimeout int64) time.Duration {
	need := time.Duration(max(loss.Need, ro.pendingNeed())) * time.Millisecond
	return max(need, ro.quarantineTimeFor(time.Duration(loss.MaxTTL)*time.Millisecond, placement, clusterTimeout, true))
}

// MayRestore reports whether init may give our configuration to nodes that have all lost theirs. With CounterOnly
// that would be useless, because no node knows the tokens and so the quarantine does not end.
func (ro *Roster) MayRestore() bool { return !ro.CounterOnly && ro.whyNotAdopt(nil) == nil }

// NewRestoreHello returns the hello with which init configures a node after a loss. r is the node's last reply.
//
// If leases from before the loss can outlast the usual quarantine, the hello also sets its length, as a change of configuration
// would. A client before 0.7 that is still running does not read the record, and would otherwise allow a second holder.
func (ro *Roster) NewRestoreHello(r protocol.HelloReply, loss protocol.Loss) protocol.Hello {
	h := ro.NewHello(protocol.IntentRestore)
	h.Conf = ro.currentConf()
	h.Loss = loss
	need := ro.quarantineTimeAfter(loss, r.Placement, r.ClusterTimeout).Milliseconds()
	if need > ro.QuarantineTimeOf(r.Placement, r.ClusterTimeout, true).Milliseconds() {
		h.Need = need
	}
	return h
}

// Lost reports whether a client has recorded that the node lost its configuration.
func (q *Quarantine) Lost() bool { return q.lost.Load() }
