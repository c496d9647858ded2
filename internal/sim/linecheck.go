package sim

import (
	"slices"
	"time"

	"example.com/redlock/internal/core"
	"example.com/redlock/internal/protocol"
)

// observed is what the checks know of a wait in line.
type observed struct {
	// told is when each node was last heard of, and stands whether it has answered that
	// the waiter stands there, and was not silent since.
	told   []core.Instant
	stands []bool
	// before are those that stood in line when this one began to wait, if all was settled.
	before []*attempt
}

// begin notes who waits already.
func (o *observed) begin(a *attempt) {
	c := a.client
	o.stands = make([]bool, len(a.lanes))
	o.told = slices.Repeat([]core.Instant{c.now}, len(a.lanes))
	if !c.whole || c.now < c.settled || !c.everyNodeVotes() {
		return
	}
	for _, other := range c.clients {
		for _, b := range other.attempts {
			if b != a && b.phase == waiting && b.req.name == a.req.name && b.inLine() {
				o.before = append(o.before, b)
			}
		}
	}
}

// everyNodeVotes reports whether all clients know all nodes to vote.
func (w *world) everyNodeVotes() bool {
	for _, c := range w.clients {
		if slices.ContainsFunc(c.peers, func(p *peer) bool { return p.quarantine != nil }) {
			return false
		}
	}
	return true
}

// inLine reports whether a quorum of nodes has the waiter in line with the ticket that was
// agreed on.
func (a *attempt) inLine() bool {
	ticket, count := a.place.wait.Ticket(), 0
	for _, s := range a.client.servers {
		if ticket > 0 && s.model.Score(keyspace.Line(a.place.Name), a.place.Waiter) == ticket {
			count++
		}
	}
	return count >= a.client.cfg.Quorum
}

// heard notes that a node was heard of, and unheard that it was not.
func (o *observed) heard(i int, now core.Instant, stands bool) {
	o.told[i] = now
	o.stands[i] = o.stands[i] || stands
}

func (o *observed) unheard(i int) { o.stands[i] = false }

// withdraws demands that who withdraws does not stand in line on a quorum of nodes, as
// far as it can know.
func (o *observed) withdraws(a *attempt) {
	c, count := a.client, 0
	for _, stands := range o.stands {
		if stands {
			count++
		}
	}
	if count >= c.cfg.Quorum {
		c.violation("line: c%d withdrew from %s, but %d nodes had answered", c.index, a.place.Name, count)
	}
}

// passesOver demands that a node hands nothing to whoever yields it in that call, with which
// it would come and go at the speed of the network.
func (s *server) passesOver(c *protocol.Call, push protocol.Push) {
	var causes []protocol.Op
	for _, op := range c.Ops {
		if op.Name == push.Name {
			causes = append(causes, op)
		}
	}
	if back := causes[0]; len(causes) == 1 && back.Yield && back.Place.Waiter == push.Waiter {
		s.violation("line: n%d hands %s to the waiter that yields it", s.index, push.Name)
	}
}

// staysOn demands that who is out of the reach of a quorum withdraws in bounded time: that,
// what it is giving back for as long as that is kept for a node that cannot be reached, or a
// heartbeat, until it knows, and what that takes on its way.
func (o *observed) staysOn(a *attempt) {
	c := a.client
	told := slices.Sorted(slices.Values(o.told))
	last := max(told[len(told)-c.cfg.Quorum], c.pausedUntil)
	if limit := lineTimes.Reach + max(lineTimes.Beat, undoFor) + 4*a.timeout + 100*time.Millisecond; c.now.Sub(last) > limit {
		c.violation("line: c%d waits for %s, and no quorum has answered for %v", c.index, a.place.Name, c.now.Sub(last))
	}
}

// overtakes demands that who wins passes nobody who stood before it, and still does.
func (o *observed) overtakes(a *attempt) {
	c := a.client
	if len(o.before) > 0 {
		c.counts.add("line: others stood before")
	}
	for _, b := range o.before {
		if b.phase == waiting && b.inLine() && !(a.req.mode == protocol.Shared && b.req.mode == protocol.Shared) {
			c.violation("order: c%d has %s, for which c%d stood in line before", c.index, a.place.Name, b.client.index)
		}
	}
}
