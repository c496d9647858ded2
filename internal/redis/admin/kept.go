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

// freeKeptName ends the keeping that the nodes have recalled. One with a token above latest is a successor's, and stays.
func (o *Operator) freeKeptName(ctx context.Context, name string, views []View, latest uint64) error {
	mark := protocol.Record{Name: name, Freed: true}
	answered, blind, keepers := 0, 0, 0
	for _, v := range views {
		answered += oneIf(v.Code == protocol.Held || v.Code == protocol.Absent)
		blind += oneIf(v.Code == protocol.Absent && v.Quarantined)
		if v.Code == protocol.Held && v.Token <= latest {
			keepers++
			mark.Token, mark.Left = max(mark.Token, v.Token), max(mark.Left, protocol.Record{Left: v.Remaining}.Op().TTL)
		}
	}
	// A node that does not answer may have the record that those in quarantine have forgotten.
	free := answered == len(views) || answered-blind > len(views)-o.Conf.Q
	if !free && latest > 0 { // the nodes that remember the holder would remember its record
		free = answered > len(views)-o.Conf.Q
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

// scanKept adds the names that the node keeps.
func (l *listing) scanKept(ctx context.Context, s *listedNode, match func(name string) bool) error {
	records, _, err := minhold.Read(ctx, s.node, l.Keys)
	for _, r := range records {
		if !r.Freed && match(r.Name) {
			s.names = append(s.names, r.Name)
		}
	}
	return membership.AsRefusal(err)
}

// warnOfLeaps says if nodes whose clocks have leapt leave too few that know the kept names. Their
// counters are whole, so they count for the floor.
func (c *change) warnOfLeaps() {
	whole := filter(c.nodes, func(s *changeNode) bool { return s.err == nil && s.whole && s.was != nil && *s.was == c.old })
	leapt := filter(whole, func(s *changeNode) bool { return s.hello.Whole && s.hello.Need == 0 && !s.fenced })
	if len(leapt) > 0 && len(whole)-len(leapt) <= c.old.N-c.old.Q {
		c.Logger.Warn(membership.KeptNamesWarning, "node", leapt[0].node.Name())
	}
}

// copyKeptNames gives the new nodes the kept names of all that are fenced. Those keep no further name,
// and are enough to share a node with every quorum of before.
func (c *change) copyKeptNames(ctx context.Context, fresh []*changeNode) error {
	fenced := filter(c.nodes, func(s *changeNode) bool { return s.fenced && s.err == nil })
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
		return fmt.Errorf("%w: kept names were not copied: run it again: %w", backend.ErrNoQuorum, err)
	}
	return nil
}

// readKept reads a fenced node, and makes sure that it has not restarted or lost its data since.
func (c *change) readKept(ctx context.Context, s *changeNode) ([]protocol.Record, error) {
	records, guard, err := minhold.Read(ctx, s.node, c.Keys)
	if err != nil {
		return nil, err
	}
	hello, err := wait.Within(ctx, membership.RequestTimeout, s.node.Hello, c.NewHello(protocol.Look))
	if err == nil && (guard != s.guard || hello.Life != s.hello.Life) {
		err = minhold.ErrChanged
	}
	return records, err
}
