package guard

import "example.com/redlock/internal/redis/protocol"

// bestEffortHello is the hello of a client with best effort. It heeds the configuration and the floor that
// checked clients have stored, and changes nothing. Of quarantines it heeds only that of a change of
// configuration: no node has forgotten anything, but leases of the old one may still be held.
func bestEffortHello(s Store, h protocol.Hello) (protocol.HelloReply, error) {
	n, err := s.Read()
	if err != nil {
		return protocol.HelloReply{}, err
	}
	v := n.view()
	r := protocol.HelloReply{
		Time: n.Time, Standing: protocol.StandingOK, Guard: protocol.Heeded(n.Guard).String(), ByClock: true,
		Role: n.Process.Role, Master: n.Process.Master,
	}
	if stored, err := protocol.ParseConf(v.Conf); err == nil {
		h.Conf.MaxTTL = stored.MaxTTL // it bounds each lease instead
	}
	switch {
	case v.foreign(), n.standing(h.Conf, v.Guard) == protocol.StandingMismatch:
		r.Standing, r.Guard, r.Was = protocol.StandingMismatch, n.Guard, n.Quarantine.Was
	case v.Nonce != "" && (n.Quarantine.Was != "" || n.Quarantine.Need != ""):
		r.Standing, r.Guard, r.Was = protocol.StandingQuarantined, n.Guard, n.Quarantine.Was
	}
	return r, nil
}
