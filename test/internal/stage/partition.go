package stage

import (
	"slices"

	"example.com/redlock/internal/testkit/netns"
)

// Hosts returns those of all servers and clients, if the set-up has a network. The operator is not
// among them, so it sees both sides of a partition.
func (s *Stage) Hosts() (hosts []*netns.Host) {
	for _, n := range s.Nodes {
		hosts = append(hosts, n.Redis.Host())
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.clients {
		hosts = append(hosts, c.Host())
	}
	return hosts
}

// Isolate cuts some of the Hosts off from the rest, until heal is called. It records no fault: see Begin.
func (s *Stage) Isolate(side ...*netns.Host) (heal func() error, err error) {
	rest := slices.DeleteFunc(s.Hosts(), func(h *netns.Host) bool { return slices.Contains(side, h) })
	return s.Network.Cut(side, rest)
}
