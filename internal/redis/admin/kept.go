package admin

import (
	"context"
	"fmt"
	"slices"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/minhold"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/wait"
)

// freeKeptName frees a name if views, the answers to a Recall, show it as kept. latest is the
// largest token that the break has seen. A record with a larger one is a successor's, and stays.
func (o *Operator) freeKeptName(ctx context.Context, name string, views []View, latest uint64) error {
	mark := protocol.Record{Name: name, Freed: true}
	var answered, mayHaveForgotten, keepers int
	for _, v := range views {
		answered += oneIf(v.Code == protocol.Held || v.Code == protocol.Absent)
		mayHaveForgotten += oneIf(v.Code == protocol.Absent && v.Quarantined)
		if v.Code == protocol.Held && v.Token <= latest {
			keepers++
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
	if free && keepers > 0 {
		views = o.Client.Execute(ctx, Everywhere(mark.Op()))
		free = Granted(views) >= o.Conf.Q
	}
	if !free {
		return o.Failure("break", name, Votes(views), append(wait.Reasons(ctx), backend.ErrNoQuorum)...)
	}
	return nil
}

// scanKept adds the matching names that the node keeps to s.names.
func (l *listing) scanKept(ctx context.Context, s *listedNode, match func(name string) bool) error {
	records, _, err := minhold.Read(ctx, s.node, l.Keys)
	for _, r := range records {
		if !r.Freed && match(r.Name) {
			s.names = append(s.names, r.Name)
		}
	}
	return membership.AsRefusal(err)
}

// warnOfJumps logs a warning if too few nodes know the kept names because clocks have jumped. Such a
// node has whole counters, so verify accepts it, but its records may have expired early. As after a
// quarantine, there is no warning for a single node.
func (c *change) warnOfJumps() {
	for _, g := range c.unreplaced() {
		whole := filter(g.members, g.knowsTokens)
		jumped := filter(whole, func(s *changeNode) bool { return s.hello.Whole && s.hello.Need == 0 && !s.fenced })
		if g.size() > 1 && len(jumped) > 0 && len(whole)-len(jumped) < g.need() {
			c.Logger.Warn(membership.KeptNamesWarning, "node", jumped[0].node.Name())
		}
	}
}

// copyKeptNames gives the new nodes the kept names of all fenced nodes. A fenced node keeps no
// further name, and every quorum of the old configuration includes one.
func (c *change) copyKeptNames(ctx context.Context, fresh []*changeNode) error {
	fenced := filter(c.nodes, (*changeNode).answers)
	records := slices.Concat(wait.Map(fenced, func(s *changeNode) (records []protocol.Record) {
		records, s.err = c.readKept(ctx, s)
		return records
	})...)
	err := joinErrors(fenced)
	if err == nil {
		wait.Each(fresh, func(s *changeNode) { s.err = minhold.Write(ctx, s.node, c.Keys, records) })
		err = joinErrors(fresh)
	}
	if err != nil {
		return fmt.Errorf("%w: minimum holds were not copied: run it again: %w", backend.ErrNoQuorum, err)
	}
	return nil
}

// readKept reads a fenced node, and makes sure that it has not restarted or lost its data since.
func (c *change) readKept(ctx context.Context, s *changeNode) ([]protocol.Record, error) {
	records, guard, err := minhold.Read(ctx, s.node, c.Keys)
	if err != nil {
		return nil, err
	}
	hello, err := wait.Within(ctx, membership.Timeout(s.node), s.node.Hello, c.NewHello(protocol.IntentReadOnly))
	if err != nil {
		return records, err
	}
	if guard != s.guard || hello.Life != s.hello.Life {
		return records, minhold.ErrChanged
	}
	return records, nil
}
