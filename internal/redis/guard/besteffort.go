package guard

import (
	"strconv"

	"example.com/redlock/internal/redis/protocol"
)

// bestEffortHello is the hello of a client with best effort. It heeds the configuration and the floor
// that checked clients have stored, and never changes the guard. Of quarantines it heeds only that of a change
// of configuration: no node has forgotten anything, but leases of the old one may still be held.
func bestEffortHello(s Store, h protocol.Hello) (protocol.HelloReply, error) {
	return update(s, func(n *Node) protocol.HelloReply {
		v := n.view()
		if h.Intent == protocol.IntentAnnounce && v.blank() {
			n.BestEffort = string(protocol.BestEffortUse(n.BestEffort).At(n.Time).With(h.Conf, n.Time))
		}
		return n.bestEffortReply(h.Conf, v)
	})
}

func (n *Node) bestEffortReply(conf protocol.Conf, v view) protocol.HelloReply {
	r := protocol.HelloReply{
		Time: n.Time, Standing: protocol.StandingOK, Guard: protocol.Heeded(n.Guard).String(), ByClock: true,
		Role: n.Process.Role, Master: n.Process.Master, Counter: n.Counter, BestEffortUse: n.bestEffortUse(v, false),
	}
	if stored, err := protocol.ParseConf(v.Conf); err == nil {
		conf.MaxTTL = stored.MaxTTL // it bounds each lease instead
	}
	reconfigured := n.Quarantine.Was != "" || n.Quarantine.Need != ""
	switch {
	case v.foreign(), n.standing(conf, v.Guard) == protocol.StandingMismatch:
		r.Standing = protocol.StandingMismatch
	case v.Nonce != "" && reconfigured:
		r.Standing = protocol.StandingQuarantined
	default:
		return r
	}
	r.Guard = n.Guard
	r.Was = n.Quarantine.Was
	return r
}

// bestEffortUse returns what is known of the node's clients with best effort. Those of earlier versions
// leave only counters, on a node that no checked client has visited. sawConf is as in protocol.Hello.
func (n *Node) bestEffortUse(v view, sawConf bool) protocol.BestEffortUse {
	if !v.blank() {
		return ""
	}
	use := protocol.BestEffortUse(n.BestEffort).At(n.Time)
	onlyCounters := n.Counter > 0 && n.Guard == "" && n.Note == ""
	if use == "" && onlyCounters && !sawConf {
		return use.With(protocol.UnknownNeeds, n.Time)
	}
	return use
}

// maxSwapDelay is how many microseconds may pass between the read of a node and the write that follows from it.
const maxSwapDelay = 2_000_000

// adopt prepares a blank node for a configuration. Leases that it has granted until now may rightly
// exceed MaxTTL, so it records how to recognise them, and scripts do not shorten them. A node without
// counters may have such leases too, because a reclaim does not count.
func (n *Node) adopt() {
	n.Adopted = strconv.FormatUint(max(n.Counter, uint64(n.Time))+maxSwapDelay, 10)
	n.BestEffort = ""
}
