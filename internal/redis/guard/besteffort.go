package guard

import (
	"strconv"

	"example.com/redlock/internal/redis/protocol"
)

// bestEffortHello is the hello of a best-effort client. It respects the configuration and the floor that
// checked clients have stored, and never changes the guard. It ignores quarantines except after a
// reconfiguration, where no data was lost but leases of the old configuration may still be held.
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
		conf.MaxTTL = stored.MaxTTL // a different MaxTTL is accepted, because each lease is checked against the stored one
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

// bestEffortUse returns what is known about the node's best-effort clients. Earlier versions do not
// announce themselves, so their only trace is counters on a node that no checked client has visited.
// sawConf is protocol.Hello.SawConf.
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

// maxSwapDelay is how many microseconds may pass between reading a node and writing its new state.
const maxSwapDelay = 2_000_000

// adopt prepares a blank node for a configuration. Its existing leases may legitimately exceed MaxTTL,
// so adopt records an upper bound on their tokens, and scripts do not shorten them. A node without
// counters may have such leases too, because a reclaim does not advance a counter.
func (n *Node) adopt() {
	n.Adopted = strconv.FormatUint(max(n.Counter, uint64(n.Time))+maxSwapDelay, 10)
	n.BestEffort = ""
}
