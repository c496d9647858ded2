package admin

import (
	"context"
	"fmt"

	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/lockerr"
)

// upgrade brings the nodes of protocol 1 to this protocol, and reports whether there were any. If
// it succeeds, c.nodes has their present state. missing is the result of readNodes.
//
// Each node is upgraded by itself, so an interruption does no harm. Quorums of both protocols
// share a node, on which leases have the same keys, and whose floor covers the earlier tokens.
// Nodes that are down may follow later, if a quorum is there and nothing else changes.
func (c *change) upgrade(ctx context.Context, missing error) (bool, error) {
	nodesV1 := filter(c.nodes, func(s *changeNode) bool { return s.err == nil && membership.UpgradedConf(s.guard) != nil })
	ours := filter(c.nodes, func(s *changeNode) bool {
		return s.isNew() && s.err == nil && s.storedConf != nil && c.Conf.Accepts(s.storedConf.String())
	})
	tooFew := missing != nil && len(ours) < c.Conf.Q
	if len(nodesV1) == 0 || tooFew {
		return false, missing
	}
	forEachNode(ctx, nodesV1, func(ctx context.Context, s *changeNode) { s.upgrade(ctx, c.Operator) })
	if err := joinErrors(nodesV1); err != nil {
		return true, err
	}
	if missing != nil {
		return true, fmt.Errorf("%d of %d nodes are upgraded; run it again for the others: %w", len(ours), c.Conf.N, missing)
	}
	return true, c.readNodes(ctx)
}

// upgrade sends the node the hello that changes its protocol, and records a failure in s.err.
func (s *changeNode) upgrade(ctx context.Context, o *Operator) {
	r, err := s.node.Hello(ctx, o.NewHello(protocol.IntentUpgrade))
	switch {
	case err != nil:
		s.err = unavailable("not known whether it was upgraded: run it again: %w", err)
	case membership.UpgradedConf(r.Guard) != nil && s.isNew():
		s.err = fmt.Errorf("%w: it still has the configuration %q", lockerr.ErrMismatch, r.Guard)
	}
}
