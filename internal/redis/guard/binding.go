package guard

import (
	"strconv"

	"example.com/redlock/internal/redis/protocol"
)

// An operator's configuration binds all clients, so scripts may shorten a lease above MaxTTL: the node's clock
// must have gone back. A configuration that a client has stored by itself binds only checked clients, and such
// a lease may then belong to a client with best effort.

// selfStoredMark is the State.Adopted of a self-stored configuration. No token exceeds it, so even the scripts
// of version 0.5 shorten no lease.
var selfStoredMark = strconv.FormatUint(protocol.MaxExact-1, 10)

// selfStored reports whether the node has a configuration that binds only checked clients.
func (n *Node) selfStored(v view) bool {
	return v.Conf != protocol.NoConf && n.Adopted == selfStoredMark
}

// unbound reports whether the node accepts any settings from clients with best effort.
func (n *Node) unbound(v view) bool { return v.blank() || n.selfStored(v) }

// markSelfStored prepares a blank node for a self-stored configuration. Needs stay, for a later init.
func (n *Node) markSelfStored() {
	n.Adopted = selfStoredMark
	n.LegacyNeeds = ""
}

// maxSwapDelay is how many microseconds may pass between reading a node and writing its new state.
const maxSwapDelay = 2_000_000

// bind prepares an unbound node for a configuration that binds all clients. Its existing leases may legitimately
// exceed MaxTTL, so bind records an upper bound on their tokens, and scripts spare them. The caller must change the
// guard's floor or configuration in the same swap, so that running clients count no further lease of that kind.
func (n *Node) bind() {
	n.Adopted = strconv.FormatUint(max(n.Counter, uint64(n.Time))+maxSwapDelay, 10)
	n.Needs = ""
	n.LegacyNeeds = ""
}

// boundUnused reports whether bind has changed the state old of a node that showed no sign of leases. Needs are
// such a sign, because a reclaim does not advance a counter.
func (n *Node) boundUnused(old State) bool {
	bound := n.Adopted != old.Adopted && n.Adopted != "" && n.Adopted != selfStoredMark
	return bound && n.Counter == 0 && old.Needs == "" && old.LegacyNeeds == ""
}

// spareNothing deletes the bound that bind has stored, unless the node has granted a lease just before that swap.
// If it fails, some leases are spared needlessly, which is safe.
func spareNothing(s Store, adopted string) {
	_, _ = update(s, func(n *Node) bool {
		unused := n.Counter == 0 && n.Adopted == adopted
		if unused {
			n.Adopted = ""
		}
		return unused
	})
}
