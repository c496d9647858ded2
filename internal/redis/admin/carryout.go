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

// carryOut makes the change.
func (c *change) carryOut(ctx context.Context) error {
	fresh := filter(c.nodes, (*changeNode).isNew)
	voting := filter(fresh, func(s *changeNode) bool { return s.inForce(c.target) && s.hello.Standing == protocol.StandingOK })
	if len(voting) >= c.target.Q {
		// It was made before; some nodes were left out.
		if err := c.readFloor(ctx, voting); err != nil {
			return err
		}
		return c.configure(ctx, filter(fresh, func(s *changeNode) bool { return !s.inForce(c.target) }))
	}
	// A node that is fenced does not get back what it has forgotten: if too few know
	// the tokens, that is to be said while waiting still helps.
	if err := c.requireWholeCounters(); err != nil {
		return err
	}
	c.Logger.Warn("redlock: reconfiguring stops all locks", "namespace", c.Keys.Namespace, "outage", c.quarantineTime())
	c.warnOfLeaps()
	if err := c.fence(ctx); err != nil {
		return err
	}
	if err := c.copyKeptNames(ctx, fresh); err != nil {
		return err
	}
	return c.configure(ctx, fresh)
}

// fence takes the nodes out of the old configuration, and first the new ones that
// were not in it out of whatever they are in: they could be a quorum already.
func (c *change) fence(ctx context.Context) error {
	outside := func(s *changeNode) bool { return s.isNew() && (s.was == nil || *s.was != c.old) }
	inside := func(s *changeNode) bool { return s.err == nil && s.was != nil && *s.was == c.old }
	for _, chosen := range [][]*changeNode{filter(c.nodes, outside), filter(c.nodes, inside)} {
		forEachNode(ctx, chosen, func(ctx context.Context, s *changeNode) {
			s.configure(ctx, c, protocol.Configure{Fence: true})
			if s.fenced = s.err == nil; s.fenced {
				s.was, s.whole, s.byClock = membership.ConfOf(s.reply.Was), s.reply.Whole, s.reply.ByClock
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

// counterTally is what nodes of one configuration say of their counters.
type counterTally struct {
	nodes, whole int
	byClock      bool // of those that are whole
}

func (m *counterTally) add(s *changeNode) {
	m.nodes++
	m.whole += oneIf(s.whole)
	m.byClock = m.byClock || s.whole && s.byClock
}

// requireWholeCounters reports whether enough of the nodes that are to be fenced, or are,
// know the tokens given out.
func (c *change) requireWholeCounters() error {
	var before, after counterTally
	for _, s := range c.nodes {
		switch {
		case s.err != nil || s.was == nil:
		case *s.was == c.target && s.isNew():
			after.add(s)
		case *s.was == c.old:
			before.add(s)
		}
	}
	// Whoever has the new configuration got it, with the floor, from a run that had
	// fenced enough. If so many have it, they may have given out tokens since.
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

// readFloor takes the floor from nodes that vote under the new configuration.
func (c *change) readFloor(ctx context.Context, voting []*changeNode) error {
	forEachNode(ctx, voting, func(ctx context.Context, s *changeNode) { s.report = s.member.TokenReport(ctx) })
	sure := 0
	for _, s := range voting {
		c.floor, c.byClock = max(c.floor, s.report.Highest), c.byClock || s.report.ByClock
		sure += oneIf(s.report.Voting)
	}
	if need := c.target.N - c.target.Q + 1; sure < need {
		return fmt.Errorf("%w: %d nodes with the new configuration know the latest tokens, need %d: run it again", backend.ErrNoQuorum, sure, need)
	}
	return nil
}

// configure gives sites the new configuration and the floor.
func (c *change) configure(ctx context.Context, sites []*changeNode) error {
	need := c.quarantineTime().Milliseconds()
	forEachNode(ctx, sites, func(ctx context.Context, s *changeNode) {
		s.configure(ctx, c, protocol.Configure{Need: need, Floor: c.floor, ByClock: c.byClock})
	})
	return joinErrors(sites)
}

// quarantineTime is how long the nodes of the new configuration do not vote.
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
