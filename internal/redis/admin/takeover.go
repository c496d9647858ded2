package admin

import (
	"context"
	"fmt"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
)

// takeOver brings the nodes of protocol 1 to this protocol, and reports whether there were any.
// It leaves the sites as they are afterwards.
//
// Each node is taken over by itself, so an interruption does no harm. Quorums of both protocols
// share a node, on which leases have the same keys, and whose floor covers the earlier tokens.
// Nodes that are down may follow later, if a quorum is there and nothing else changes.
func (c *change) takeOver(ctx context.Context) (bool, error) {
	missing := c.look(ctx)
	former := choose(c.sites, func(s *site) bool { return s.err == nil && membership.FormerConf(s.guard) != nil })
	ours := choose(c.sites, func(s *site) bool {
		return s.isNew() && s.err == nil && s.shows != nil && c.Conf.Accepts(s.shows.String())
	})
	if len(former) == 0 || missing != nil && len(ours) < c.Conf.Q {
		return false, missing
	}
	each(ctx, former, func(ctx context.Context, s *site) { s.takeOver(ctx, c.Operator) })
	if err := faults(former); err != nil {
		return true, err
	}
	if missing != nil {
		return true, fmt.Errorf("%d of %d nodes are taken over, run it again for the others: %w", len(ours), c.Conf.N, missing)
	}
	return true, c.look(ctx)
}

func (s *site) takeOver(ctx context.Context, o *Operator) {
	r, err := s.node.Hello(ctx, o.Hello(protocol.TakeOver))
	switch {
	case err != nil:
		s.err = fmt.Errorf("%w: not known whether it was taken over: run it again: %w", backend.ErrNoQuorum, err)
	case membership.FormerConf(r.Guard) != nil && s.isNew():
		s.err = fmt.Errorf("%w: it keeps %q", backend.ErrMismatch, r.Guard)
	}
}
