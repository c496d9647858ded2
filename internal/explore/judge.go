package explore

import (
	"fmt"

	"example.com/redlock/internal/protocol"
)

// claims are what has to be known to judge a state.
type claims struct {
	// writer and reader are the largest tokens of leases that are over.
	writer, reader uint64
	// freed has a bit for each client whose lease an operator has freed at once: it may
	// still act, while another holds the name.
	freed uint8
	// before has, for each client, a bit for each that has to have its turn before: it
	// stood in line everywhere when the other began to wait, and still does.
	before [maxClients]uint8
	// broken is for how many ticks each client has held a lease that an operator has broken.
	broken [maxClients]uint8
	// deserted has a bit for each client that left the line as one that too few nodes
	// answer, although it reaches enough.
	deserted uint8
}

// swaps is how often a waiter may give votes back.
const swaps = 12

// judge reports what must never be, in a state that came after another.
func (s *state) judge(was *state) error {
	for i, c := range s.clients[:len(s.world().Clients)] {
		if c.phase == waiting && c.wait.Attempt() > swaps {
			return fmt.Errorf("client %d gets votes and gives them back, again and again", i)
		}
		if s.broken[i] >= uint8(ttl/tick) {
			return fmt.Errorf("client %d still holds a lease that was broken %d ticks ago", i, s.broken[i])
		}
		if c.phase == holding && was.clients[i].phase != holding && s.freed == 0 {
			if err := s.judgeWin(i); err != nil {
				return err
			}
		}
	}
	if s.deserted != 0 && s.world().Faults == 0 {
		return fmt.Errorf("clients leave the line as if too few nodes answered: %b", s.deserted)
	}
	return s.judgeHolders()
}

// judgeWin reports that client i holds the name before its turn, or with a token that is not
// larger than those of leases that were over before.
func (s *state) judgeWin(i int) error {
	c, least := s.clients[i], s.writer
	if c.place.Mode != protocol.Shared {
		least = max(least, s.reader)
	}
	switch {
	case c.token <= least:
		return fmt.Errorf("client %d has the token %d, after a lease with %d was over", i, c.token, least)
	case s.before[i] != 0:
		return fmt.Errorf("client %d has passed clients that stood in line before: %b", i, s.before[i])
	}
	return nil
}

// judgeHolders reports that a writer holds the name together with others.
func (s *state) judgeHolders() error {
	writers, readers := 0, 0
	for i, c := range s.clients[:len(s.world().Clients)] {
		switch {
		case c.phase != holding || s.freed>>i&1 == 1 || c.lease.Until() <= c.now:
		case c.place.Mode == protocol.Shared:
			readers++
		default:
			writers++
		}
	}
	if writers > 1 || writers == 1 && readers > 0 {
		return fmt.Errorf("%d writers and %d readers hold the name at once", writers, readers)
	}
	return nil
}

// noteBroken counts, before a tick passes, for how long leases have been broken.
func (s *state) noteBroken() {
	for i, c := range s.clients[:len(s.world().Clients)] {
		if s.broken[i] > 0 || c.phase == holding && s.isBroken(c) {
			s.broken[i]++
		}
	}
}

// isBroken reports whether so many nodes have the lease of a holder broken that the others
// are no quorum that could extend it.
func (s *state) isBroken(c *client) bool {
	left := s.world().Nodes
	for n := range s.world().Nodes {
		lease := s.inspect(n)
		its := lease.Holder == c.id || lease.Holder == protocol.SharedHolder && c.place.Mode == protocol.Shared
		if lease.Code == protocol.Broken && its {
			left--
		}
	}
	return left < s.world().quorum()
}

// forget lets client i be passed.
func (s *state) forget(i int) {
	for j := range s.before {
		s.before[j] &^= 1 << i
	}
}

// noteOver notes the token of a lease that is over.
func (s *state) noteOver(c *client) {
	if c.place.Mode == protocol.Shared {
		s.reader = max(s.reader, c.token)
	} else {
		s.writer = max(s.writer, c.token)
	}
}

// anybodyWaits reports whether somebody waits who reaches enough nodes.
func (s *state) anybodyWaits() bool {
	for i := range s.world().Clients {
		if s.clients[i].phase == waiting && s.reachesQuorum(i) {
			return true
		}
	}
	return false
}

func (s *state) reachesQuorum(i int) bool {
	reached := 0
	for n := range s.world().Nodes {
		if s.world().reaches(i, n) && s.paces[n] != stopped {
			reached++
		}
	}
	return reached >= s.world().quorum()
}

// standsEverywhere reports whether all nodes have client i in line with the ticket that
// was agreed on.
func (s *state) standsEverywhere(i int) bool {
	c := s.clients[i]
	if c.phase != waiting || c.wait.Ticket() == 0 {
		return false
	}
	for _, n := range s.nodes[:s.world().Nodes] {
		if n.model.Score(protocol.Keyspace{}.Line(name), c.place.Waiter) != c.wait.Ticket() {
			return false
		}
	}
	return true
}
