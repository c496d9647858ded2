package admin

import (
	"context"
	"fmt"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
)

// carryOut fences the old nodes, copies the kept names, and configures the new nodes. If a quorum
// votes under the target already, it only configures the rest.
func (c *change) carryOut(ctx context.Context) error {
	fresh := filter(c.nodes, (*changeNode).isNew)
	voting := filter(fresh, func(s *changeNode) bool { return s.inForce(c.target) && s.hello.Standing == protocol.StandingOK })
	if len(voting) >= c.target.Q {
		// An earlier run has made the change, but has missed some nodes.
		if err := c.readFloor(ctx, voting); err != nil {
			return err
		}
		return c.configure(ctx, filter(fresh, func(s *changeNode) bool { return !s.inForce(c.target) }))
	}
	// Check before fencing. A fenced node cannot regain what it has forgotten, so the operator must
	// learn now if too few nodes know the tokens, while waiting still helps.
	if err := c.requireWholeCounters(); err != nil {
		return err
	}
	c.Logger.Warn("redlock: reconfiguring stops all locks", "namespace", c.Keys.Namespace, "outage", c.quarantineTime())
	c.warnOfJumps()
	if err := c.fence(ctx); err != nil {
		return err
	}
	if err := c.copyKeptNames(ctx, fresh); err != nil {
		return err
	}
	return c.configure(ctx, fresh)
}

// fence stops the nodes from voting, and sets c.floor. The nodes that are being added come first,
// because they could be a quorum already. Those of the old configuration follow.
func (c *change) fence(ctx context.Context) error {
	outside := func(s *changeNode) bool { return s.isNew() && !s.votedUnder(c.old) }
	inside := func(s *changeNode) bool { return s.err == nil && s.votedUnder(c.old) }
	for _, chosen := range [][]*changeNode{filter(c.nodes, outside), filter(c.nodes, inside)} {
		forEachNode(ctx, chosen, func(ctx context.Context, s *changeNode) {
			s.configure(ctx, c, protocol.Configure{Fence: true})
			s.fenced = s.err == nil
			if s.fenced {
				s.was = membership.ConfOf(s.reply.Was)
				s.whole = s.reply.Whole
				s.byClock = s.reply.ByClock
			}
		})
		if err := joinErrors(filter(chosen, (*changeNode).isNew)); err != nil {
			return err
		}
	}
	for _, s := range c.nodes {
		if s.fenced && s.err == nil {
			c.floor = max(c.floor, s.reply.Highest)
		}
	}
	return c.requireWholeCounters()
}

// counterTally counts the nodes of one configuration by the state of their counters.
type counterTally struct {
	nodes int
	// whole is the number of nodes whose counters have forgotten nothing.
	whole int
	// byClock is set if the floor of one of those rests on its clock.
	byClock bool
}

// add counts a node.
func (t *counterTally) add(s *changeNode) {
	t.nodes++
	if s.whole {
		t.whole++
		t.byClock = t.byClock || s.byClock
	}
}

// requireWholeCounters returns an error unless enough nodes know the tokens that were given out,
// so that the floor is safe. It also sets c.byClock.
func (c *change) requireWholeCounters() error {
	var before, after counterTally
	for _, s := range c.nodes {
		if s.err != nil {
			continue
		}
		switch {
		case s.votedUnder(c.target) && s.isNew():
			after.add(s)
		case s.votedUnder(c.old):
			before.add(s)
		}
	}
	// A node with the new configuration got it, with the floor, from a run that had fenced enough
	// nodes. If a quorum has it, they may have given out tokens since.
	if need := c.target.N - c.target.Q + 1; after.nodes >= c.target.Q && after.whole < need {
		return fmt.Errorf("%w: %d of %d nodes with the new configuration know the latest tokens, need %d: run it again when they vote",
			backend.ErrNoQuorum, after.whole, after.nodes, need)
	}
	if after.whole > 0 {
		c.byClock = after.byClock
		return nil
	}
	if need := c.old.N - c.old.Q + 1; before.whole < need || c.old.N == 0 {
		return fmt.Errorf("%w: %d of %d nodes with the old configuration know the latest tokens, need %d: "+
			"run it again when more of them vote, with --old if they are not among the new ones",
			backend.ErrNoQuorum, before.whole, c.old.N, need)
	}
	c.byClock = before.byClock
	return nil
}

// readFloor sets c.floor from the nodes that vote under the new configuration.
func (c *change) readFloor(ctx context.Context, voting []*changeNode) error {
	forEachNode(ctx, voting, func(ctx context.Context, s *changeNode) { s.report = s.member.TokenReport(ctx) })
	sure := 0
	for _, s := range voting {
		c.floor = max(c.floor, s.report.Highest)
		c.byClock = c.byClock || s.report.ByClock
		sure += oneIf(s.report.Voting)
	}
	if need := c.target.N - c.target.Q + 1; sure < need {
		return fmt.Errorf("%w: %d nodes with the new configuration know the latest tokens, need %d: run it again", backend.ErrNoQuorum, sure, need)
	}
	return nil
}

// configure gives the nodes the new configuration, the floor and a quarantine.
func (c *change) configure(ctx context.Context, nodes []*changeNode) error {
	need := c.quarantineTime().Milliseconds()
	forEachNode(ctx, nodes, func(ctx context.Context, s *changeNode) {
		s.configure(ctx, c, protocol.Configure{Need: need, Floor: c.floor, ByClock: c.byClock})
	})
	return joinErrors(nodes)
}

// quarantineTime returns how long the nodes of the new configuration do not vote. It outlasts the
// longest lease of any configuration that a node shows.
func (c *change) quarantineTime() time.Duration {
	longest := c.target.MaxTTL
	for _, s := range c.nodes {
		for _, conf := range []*protocol.Conf{s.shows, s.was} {
			if conf != nil {
				longest = max(longest, conf.MaxTTL)
			}
		}
	}
	need := client.QuarantineTime(time.Duration(longest)*time.Millisecond, c.DriftRate, true).Milliseconds()
	for _, s := range c.nodes {
		need = max(need, s.hello.Need) // leases from before an earlier change may still be held
	}
	return time.Duration(need) * time.Millisecond
}
