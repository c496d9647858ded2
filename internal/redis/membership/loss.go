package membership

import (
	"time"

	"example.com/redlock/internal/redis/protocol"
)

// rememberedTTL returns the Hello.LostTTL for the node. A client whose configuration may have been replaced
// reports nothing, because its MaxTTL could make init prolong the quarantine of the current clients.
func (m *Member) rememberedTTL() int64 {
	if m.hadOwnConf.Load() && m.roster.ConfIsCurrent() {
		return m.roster.Conf.MaxTTL
	}
	return 0
}

// NewRestoreHello returns the hello with which init configures a node after a loss. r is the node's last reply,
// and lostTTL is the largest that any node has recorded.
//
// Clients derive the length of a configured node's quarantine from its MaxTTL. If leases from before the
// loss can last longer, the hello therefore sets the length, as a change of configuration would.
func (ro *Roster) NewRestoreHello(r protocol.HelloReply, lostTTL int64) protocol.Hello {
	h := ro.NewHello(protocol.IntentRestore)
	h.Conf = ro.currentConf()
	h.LostTTL = lostTTL
	length := func(maxTTL int64) int64 {
		return ro.quarantineTimeFor(time.Duration(maxTTL)*time.Millisecond, r.Placement, r.ClusterTimeout, true).Milliseconds()
	}
	if need := max(length(lostTTL), ro.longestNeed.Load()); need > length(ro.Conf.MaxTTL) {
		h.Need = need
	}
	return h
}

// Lost reports whether a client has recorded that the node lost its configuration.
func (q *Quarantine) Lost() bool { return q.lost.Load() }
