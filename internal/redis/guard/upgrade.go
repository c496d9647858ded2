package guard

import (
	"strings"

	"example.com/redlock/internal/redis/protocol"
)

// beginUpgrade is the first step of an upgrade. The guard keeps the format of protocol 1, but its
// configuration names the current protocol. Clients of neither protocol get a vote then, so the counters
// stop changing. It reports whether the guard changed.
func (n *Node) beginUpgrade() bool {
	g, ok := protocol.ParseGuardV1(n.Guard)
	conf := upgraded(g.Conf)
	if !ok || n.Process.incarnation() == "" || conf == g.Conf {
		return false
	}
	n.Guard = strings.TrimSuffix(n.Guard, g.Conf) + conf
	return true
}

// finishUpgrade is the second step. The highest counter of protocol 1 becomes the floor. A node that
// voted continues to vote, because leases keep their keys. Any other node begins a quarantine.
func (n *Node) finishUpgrade(nonce string) {
	g, ok := protocol.ParseGuardV1(n.Guard)
	conf, err := protocol.ParseConf(g.Conf)
	if !ok || n.Process.incarnation() == "" || err != nil || conf.Protocol != protocol.Version {
		return
	}
	v := view{Guard: g, dataIntact: n.Process.hasDataOfV1(g.Incarnation, parseNote(n.Note)) && !n.evicted()}
	next := protocol.Guard{Incarnation: n.Process.incarnation(), Floor: n.CountersV1.Highest, Conf: g.Conf}
	if !v.dataIntact || v.Nonce != "" {
		next.Nonce = nonce
		n.beginQuarantine(v, nonce, n.countersIntact(v))
		n.Quarantine.Was = upgraded(n.Quarantine.Was)
	}
	n.ByClock = formatFlag(n.CountersV1.ByClock)
	n.setGuard(next, n.logState())
}

// upgraded converts a configuration from protocol 1 to the current protocol. It returns any other text unchanged.
func upgraded(stored string) string {
	conf, err := protocol.ParseConf(stored)
	if err != nil || conf.Protocol != protocol.Version1 {
		return stored
	}
	conf.Protocol = protocol.Version
	return conf.String()
}

// hasDataOfV1 is hasDataOf for protocol 1, where an incarnation is identified by the run_id and, after a
// promotion, the first digits of ReplID2. A note of protocol 1 begins with that identifier, but not
// every client of protocol 1 writes a note.
func (p *Process) hasDataOfV1(incarnation string, seen note) bool {
	current := p.RunID
	if p.promoted() {
		current += "." + p.ReplID2[:min(len(p.ReplID2), 12)]
	}
	if incarnation != current {
		return false
	}
	if seen.runID != incarnation {
		return p.promoted() || p.Received == "0"
	}
	return seen.replID == p.ReplID || seen.received == p.Received
}
