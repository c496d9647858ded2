package guard

import "example.com/redlock/internal/redis/protocol"

// bestEffortHello is the hello of a client with best effort. It heeds the configuration and the floor
// that checked clients have stored, and changes nothing. Of quarantines it heeds only that of a change
// of configuration: no node has forgotten anything, but leases of the old one may still be held.
func bestEffortHello(s Store, h protocol.Hello) (protocol.HelloReply, error) {
	n, err := s.Read()
	if err != nil {
		return protocol.HelloReply{}, err
	}
	v := n.view()
	r := protocol.HelloReply{
		Time: n.Time, Standing: protocol.StandingOK, Guard: protocol.Heeded(n.Guard).String(), ByClock: true,
		Role: n.Process.Role, Master: n.Process.Master, Counter: n.Counter,
	}
	if stored, err := protocol.ParseConf(v.Conf); err == nil {
		h.Conf.MaxTTL = stored.MaxTTL // it bounds each lease instead
	}
	reconfigured := n.Quarantine.Was != "" || n.Quarantine.Need != ""
	switch {
	case v.foreign(), n.standing(h.Conf, v.Guard) == protocol.StandingMismatch:
		r.Standing = protocol.StandingMismatch
	case v.Nonce != "" && reconfigured:
		r.Standing = protocol.StandingQuarantined
	default:
		return r, nil
	}
	r.Guard = n.Guard
	r.Was = n.Quarantine.Was
	return r, nil
}
