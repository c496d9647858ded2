package sim

import (
	"fmt"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/protocol"
)

// walkQuarantine is the quarantine of a node in a walk. A walk has no clock, so the quarantine lasts until
// all attempts that were in progress at its start have been abandoned.
type walkQuarantine struct {
	guard   string // identifies the quarantine; empty while the node votes
	since   monotime.Instant
	elapsed bool
	reports []client.TokenReport
	asked   int // the number of nodes that collectReport has tried
}

// backUpOrLoseData either takes a snapshot of node i or makes it lose data.
func (w *walk) backUpOrLoseData(i int) {
	if w.rnd.IntN(2) == 0 {
		w.nodes[i].backup = w.nodes[i].Clone()
		return
	}
	verb := pick(w.rnd, Restart, Restore, Promote, Flush)
	runID := fmt.Sprintf("n%dx%d", i, w.now)
	switch verb {
	case Restart:
		w.nodes[i].Restart(runID, true)
	case Restore:
		w.nodes[i].Node = w.nodes[i].backup.Clone()
		w.nodes[i].Restart(runID, true)
	case Promote:
		w.nodes[i].Restore(w.nodes[i].backup)
		w.nodes[i].Promote(runID)
	case Flush:
		w.nodes[i].Flush()
	}
	w.notef("n%d: %s", i, verb)
	w.announce(i)
}

// announce sends a hello to node i, and makes the resulting guard known to all clients.
func (w *walk) announce(i int) {
	r := w.nodes[i].Hello(protocol.Hello{Keys: keyspace, Conf: w.cfg.conf(), Nonce: fmt.Sprint(w.now)}, walkClock)
	w.nodes[i].guard = r.Guard
	w.nodes[i].quarantine = walkQuarantine{}
	if r.Standing == protocol.StandingQuarantined {
		w.nodes[i].quarantine = walkQuarantine{guard: r.Guard, since: w.now, reports: make([]client.TokenReport, len(w.nodes))}
	}
}

// advanceQuarantine moves a quarantined node to its next stage, and reports whether there was such a node.
// First the quarantine time elapses, then other nodes are asked for their counters, and finally the node
// votes again. Any other event may come between these stages.
func (w *walk) advanceQuarantine() bool {
	var quarantined []int
	for i, n := range w.nodes {
		if n.quarantine.guard != "" {
			quarantined = append(quarantined, i)
		}
	}
	if len(quarantined) == 0 {
		return false
	}
	i := pick(w.rnd, quarantined...)
	q := &w.nodes[i].quarantine
	switch {
	case !q.elapsed:
		w.notef("n%d has been in quarantine for long enough", i)
		q.elapsed = true
		w.endAttemptsUpTo(q.since)
	case q.asked < len(w.nodes):
		for q.asked < len(w.nodes) && w.rnd.IntN(4) != 0 {
			w.collectReport(i, q)
		}
	default:
		w.lift(i, q)
	}
	return true
}

// endAttemptsUpTo abandons the attempts that began at or before the given instant.
func (w *walk) endAttemptsUpTo(since monotime.Instant) {
	for _, k := range w.walkers {
		if k.attempt != nil && k.attempt.StartedAt() <= since {
			k.giveUp()
		}
	}
}

// collectReport asks the next node for its counters on behalf of node i. Some requests are lost.
func (w *walk) collectReport(i int, q *walkQuarantine) {
	from := q.asked
	q.asked++
	if from == i || w.rnd.IntN(4) == 0 {
		return
	}
	r := w.nodes[from].Tokens(protocol.Tokens{Keys: keyspace, Guard: w.nodes[from].guard}, walkClock)
	q.reports[from] = client.TokenReport{Voting: r.Voting, Highest: r.Highest, ByClock: r.ByClock}
	w.notef("n%d tells n%d: %d, voting: %v", from, i, r.Highest, r.Voting)
}

// lift readmits node i if enough other nodes have reported, and otherwise usually asks them again.
// Eventually it falls back to a floor that covers all tokens so far, as a correct clock would.
func (w *walk) lift(i int, q *walkQuarantine) {
	floor, sure, _ := client.Floor(len(w.nodes), w.cfg.Quorum, q.reports, 0)
	if !sure && w.rnd.IntN(3) != 0 {
		q.asked, q.reports = 0, make([]client.TokenReport, len(w.nodes))
		return
	}
	if !sure {
		floor = 0
		for _, h := range w.history {
			floor = max(floor, h.Token)
		}
	}
	w.notef("n%d votes again, above %d", i, floor)
	w.nodes[i].Watch(protocol.Watch{Keys: keyspace, Guard: q.guard, Credit: 1, Lift: true, Need: 1, Conf: w.cfg.conf().String(), Floor: floor}, walkClock)
	w.checkFloor(i, q.since)
	w.announce(i)
}

// checkFloor checks that a readmitted node issues only tokens above those from before its data loss.
func (w *walk) checkFloor(i int, lostAt monotime.Instant) {
	highest := w.nodes[i].Tokens(protocol.Tokens{Keys: keyspace}, walkClock).Highest
	for _, h := range w.history {
		if h.Called <= lostAt && h.Token > highest {
			w.err = fmt.Errorf("floor: n%d continues counting from %d, below %v", i, highest, h)
		}
	}
}
