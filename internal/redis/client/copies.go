package client

import "math/bits"

// NodeSet has a bit for each of the first 64 nodes. A lease on any further node counts as missing there.
type NodeSet uint64

// With returns s with one more node.
func (s NodeSet) With(node int) NodeSet { return s | 1<<node }

// LeasesSurviveOn reports whether a quorum of these nodes has each lease that is held, as far as is known. Its cost
// does not grow with the number of leases.
func (m *Machine) LeasesSurviveOn(nodes NodeSet) bool {
	counted := 0
	for copies, leases := range m.copies {
		if bits.OnesCount64(uint64(copies&nodes)) < m.cfg.Quorum {
			return false
		}
		counted += leases
	}
	return counted == m.held // m.copies leaves out a lease that no node is known to have
}

// countCopies updates m.copies after a step, and after countHolder.
func (m *Machine) countCopies(a *Attempt) {
	var copies NodeSet
	for i := 0; a.sched.held && i < len(a.nodes); i++ {
		if a.nodes[i].held {
			copies = copies.With(i)
		}
	}
	before := a.sched.copies
	if copies == before {
		return
	}
	a.sched.copies = copies
	if copies != 0 {
		m.copies[copies]++
	}
	if m.copies[before] > 1 {
		m.copies[before]--
	} else {
		delete(m.copies, before)
	}
}
