package admin

import (
	"context"
	"slices"

	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/minhold"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/lists"
	"example.com/redlock/internal/shared/nodetext"
	"example.com/redlock/internal/shared/wait"
)

// breakMinHold ends the lock's minimum hold if views, the answers to a Recall, show one. latest is the largest token
// that Break has seen. A hold with a larger token belongs to a later holder, and is left alone.
func (o *Operator) breakMinHold(ctx context.Context, name string, views []View, latest uint64) error {
	mark := protocol.Record{Name: name, Freed: true}
	answered := lists.Count(views, func(v View) bool { return v.Code.Ours() || v.Code == protocol.Absent })
	mayHaveForgotten := lists.Count(views, func(v View) bool { return v.Code == protocol.Absent && v.Quarantined })
	withHold := 0
	for _, v := range views {
		if v.Code.Ours() && v.Token <= latest {
			withHold++
			mark.Token = max(mark.Token, v.Token)
			mark.Left = max(mark.Left, protocol.Record{Left: v.Remaining}.Op().TTL)
		}
	}
	// A node that does not answer may have the record that those in quarantine have forgotten.
	spare := len(views) - o.Conf.Q
	free := answered == len(views) || answered-mayHaveForgotten > spare
	if !free && latest > 0 { // the nodes that remember the holder would remember its record
		free = answered > spare
	}
	if free && withHold > 0 {
		views = o.Client.Execute(ctx, Everywhere(mark.Op()))
		free = Granted(views) >= o.Conf.Q
	}
	if !free {
		votes := Votes(views)
		return o.Failure("break", name, votes, NoQuorumReasons(ctx, votes)...)
	}
	return nil
}

// scanMinHolds adds the matching locks that have a minimum hold on the node to s.names.
func (l *listing) scanMinHolds(ctx context.Context, s *listedNode, match func(name string) bool) error {
	records, _, err := minhold.Read(ctx, s.node, l.Keys)
	for _, r := range records {
		if !r.Freed && match(r.Name) {
			s.names = append(s.names, r.Name)
		}
	}
	return membership.AsRefusal(err)
}

// warnOfClockJumps logs a warning if too few nodes know the minimum holds because clocks have jumped. Such a node has
// intact counters, so verify accepts it, but its records may have expired early. As after a quarantine, there is no
// warning for a single node.
func (c *change) warnOfClockJumps() {
	for _, g := range c.unreplaced() {
		jumped := filter(filter(g.members, g.knowsTokens), (*changeNode).clockJumped)
		if g.size() > 1 && len(jumped) > 0 && lists.Count(g.members, g.knowsKeys) < g.need() {
			c.Logger.Warn(nodetext.LogMinHoldsNotRestored, "node", jumped[0].node.Name())
		}
	}
}

// copyMinHolds copies the minimum holds of all fenced nodes to the new nodes. This misses none, because a fenced node
// accepts no further holds, and every quorum of the old configuration includes a fenced node.
func (c *change) copyMinHolds(ctx context.Context) error {
	newNodes := filter(c.nodes, (*changeNode).isNew)
	fenced := filter(c.nodes, (*changeNode).answers)
	records := slices.Concat(wait.Map(fenced, func(s *changeNode) (records []protocol.Record) {
		records, s.err = c.readMinHolds(ctx, s)
		return records
	})...)
	err := joinErrors(fenced)
	if err == nil {
		wait.Each(newNodes, func(s *changeNode) { s.err = minhold.Write(ctx, s.node, c.Keys, c.Clocks, records) })
		err = joinErrors(newNodes)
	}
	if err != nil {
		return unavailable("minimum holds were not copied: run it again: %w", err)
	}
	return nil
}

// readMinHolds reads a fenced node's minimum holds, and checks that the node has not restarted or lost its data since
// it was fenced.
func (c *change) readMinHolds(ctx context.Context, s *changeNode) ([]protocol.Record, error) {
	records, guard, err := minhold.Read(ctx, s.node, c.Keys)
	if err != nil {
		return nil, err
	}
	hello, err := wait.Within(ctx, membership.Timeout(s.node), s.node.Hello, c.NewHello(protocol.IntentReadOnly))
	if err != nil {
		return records, err
	}
	if guard != s.guard || hello.Incarnation != s.hello.Incarnation {
		return records, minhold.ErrChanged
	}
	return records, nil
}
