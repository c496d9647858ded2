package client

// maxBacklog is how many extensions may wait for a node before renewals stop adding to them.
const maxBacklog = 4 * maxBatch

// backlogged reports whether every quorum has a node with a full backlog of extensions. A renewal
// that starts now could only wait in the queues of the nodes, where it takes much memory. So it
// waits in Machine.overdue, and starts when the nodes have room.
func (m *Machine) backlogged() bool {
	full := 0
	for i := range m.links {
		if m.links[i].extensions.len() >= maxBacklog {
			full++
		}
	}
	return full > m.cfg.spare()
}

// postponeRenewal moves a renewal that is due to Machine.overdue, if the nodes are backlogged. The lease
// still expires on time.
func (m *Machine) postponeRenewal(now Instant, a *Attempt) {
	if a.Held() && !a.req.NoRenew && a.timerAt.Reached(now) && m.backlogged() {
		a.timerAt = 0
		m.overdue.push(a)
	}
}

// startOverdue starts the renewals that were postponed, in their order, while there is room.
func (m *Machine) startOverdue(now Instant) {
	for m.overdue.len() > 0 && !m.backlogged() {
		a := m.overdue.pop()
		renewedMeanwhile := a.timerAt != 0
		if !renewedMeanwhile && !a.req.NoRenew {
			m.step(now, a, &Event{Kind: EventExtend})
		}
	}
}
