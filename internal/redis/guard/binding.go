package guard

import (
	"strconv"

	"example.com/redlock/internal/redis/protocol"
)

// An operator's configuration binds all clients, so scripts may shorten a lease above MaxTTL: the node's clock
// must have gone back. A configuration that a client has stored by itself binds only checked clients, and such
// a lease may then belong to a best-effort client. Safety depends on neither rule: it needs only the TTLs of a
// lock's own users, and other clients can only raise the counters.

// spareAll is the State.Adopted of a self-stored configuration. No token exceeds it, so no script shortens a lease while
// the key exists.
var spareAll = strconv.FormatUint(protocol.MaxExact-1, 10)

// maxSwapDelay is how many microseconds may pass between reading a node and writing its new state.
const maxSwapDelay = 2_000_000

// unbound reports whether the node accepts any settings from best-effort clients.
func (v view) unbound() bool { return v.blank() || v.SelfStored() }

// adopt prepares the node for the configuration in g. When a node becomes bound, its existing leases may legitimately
// exceed MaxTTL, so adopt records an upper bound on their tokens, and scripts spare them.
func (n *Node) adopt(g protocol.Guard) {
	switch {
	case g.SelfStored(): // all needs stay, so that a later init or reconfiguration still respects long leases
		n.Adopted = spareAll
	case g.Conf != protocol.NoConf && (n.view().unbound() || n.Adopted == spareAll): // an earlier version's reconfiguration leaves spareAll
		n.Adopted = strconv.FormatUint(min(max(n.Counter, uint64(n.Time))+maxSwapDelay, MaxCounter), 10)
		n.Needs = ""
		n.LegacyNeeds = ""
	}
}

// boundUnused reports whether adopt has just bound a node whose state old showed no sign of leases. Needs are
// such a sign, because a reclaim does not advance a counter.
func (n *Node) boundUnused(old State) bool {
	bound := n.Adopted != old.Adopted && n.Adopted != "" && n.Adopted != spareAll
	return bound && n.Counter == 0 && old.Needs == "" && old.LegacyNeeds == ""
}

// spareNothing deletes the limit that adopt has stored, unless the node has granted a lease just before that swap.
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
