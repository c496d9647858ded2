package guard

import "example.com/redlock/internal/redis/protocol"

// bestEffortHello is the hello of a best-effort client. It respects the floor and a binding
// configuration, and never changes the guard. It ignores quarantines except after a
// reconfiguration, where no data was lost but leases of the old configuration may still be held.
func bestEffortHello(s Store, h protocol.Hello) (protocol.HelloReply, error) {
	return update(s, func(n *Node) protocol.HelloReply {
		v := n.view()
		if h.Intent == protocol.IntentAnnounce && n.unbound(v) {
			n.Needs = string(n.needs(v).With(h.Conf, n.Time))
		}
		return n.bestEffortReply(h.Conf, v)
	})
}

func (n *Node) bestEffortReply(conf protocol.Conf, v view) protocol.HelloReply {
	r := protocol.HelloReply{
		Time: n.Time, Standing: protocol.StandingOK, Guard: protocol.Heeded(n.Guard).String(), ByClock: true,
		Role: n.Process.Role, Master: n.Process.Master, Counter: n.Counter, SelfStored: n.selfStored(v), Needs: n.needs(v),
	}
	if stored, err := protocol.ParseConf(v.Conf); err == nil {
		conf.MaxTTL = stored.MaxTTL // a different MaxTTL is accepted, because each lease is checked against the stored one
	}
	reconfigured := n.Quarantine.Was != "" || n.Quarantine.Need != ""
	switch {
	case v.foreign(), !r.SelfStored && n.standing(conf, v.Guard) == protocol.StandingMismatch:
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

// needs returns what current best-effort clients have recorded.
func (n *Node) needs(v view) protocol.BestEffortUse {
	if !n.unbound(v) {
		return ""
	}
	return protocol.BestEffortUse(n.Needs).At(n.Time)
}

// legacyNeeds returns what is known about best-effort clients up to version 0.5. Those before 0.5 do not
// announce themselves, so their only trace is counters on a node that no checked client has visited.
// sawConf is protocol.Hello.SawConf.
func (n *Node) legacyNeeds(v view, sawConf bool) protocol.BestEffortUse {
	if !v.blank() {
		return ""
	}
	use := protocol.BestEffortUse(n.LegacyNeeds).At(n.Time)
	onlyCounters := n.Counter > 0 && n.Guard == "" && n.Note == ""
	if use == "" && onlyCounters && !sawConf {
		return use.With(protocol.UnknownNeeds, n.Time)
	}
	return use
}
