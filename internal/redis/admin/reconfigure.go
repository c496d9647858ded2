package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
)

// Reconfigure gives the nodes our configuration, as quorum.Backend.Reconfigure describes.
//
// It is safe for these reasons. Clients of the old configuration need a quorum of
// nodes that show it, and so many are fenced that the others are none. A fenced
// node extends no lease of the old configuration either, so the last of them is
// over a MaxTTL later; only after all fences are up does the quarantine of the new
// nodes begin, and it lasts for the larger MaxTTL. Until then no node of the new
// configuration votes: those that could are fenced first. Every old token was
// witnessed by a quorum, one node of which is among those that were fenced
// afterwards with their counters whole: the largest number of these is the floor of
// all new nodes.
func (o *Operator) Reconfigure(ctx context.Context, old []membership.Node) ([]backend.NodeState, error) {
	if o.BestEffort {
		return nil, backend.BadOption("with best effort the nodes store no configuration: reconfigure them without it")
	}
	c := o.newChange(old)
	err := c.run(ctx)
	states := o.Nodes(ctx)
	for _, s := range c.nodes[len(o.Members):] {
		states = append(states, s.state())
	}
	if err != nil {
		err = fmt.Errorf("redlock: reconfigure: %w", err)
	}
	return states, err
}

// change is a change of configuration under way.
type change struct {
	*Operator
	nodes []*changeNode // the nodes of the new configuration, then others
	// target is the new configuration, old the one before: the zero Conf if no node
	// has it any more.
	target, old protocol.Conf
	// floor is the largest token of the old configuration.
	floor   uint64
	byClock bool
}

func (o *Operator) newChange(old []membership.Node) *change {
	c := &change{Operator: o}
	named := make(map[string]*changeNode)
	for _, m := range o.Members {
		s := &changeNode{node: m.Node, member: m}
		named[m.Node.Name()] = s
		c.nodes = append(c.nodes, s)
	}
	for _, n := range old {
		s := &changeNode{node: n, sameName: named[n.Name()]}
		named[n.Name()] = cmp.Or(s.sameName, s)
		c.nodes = append(c.nodes, s)
	}
	return c
}

// run changes the protocol, and then the rest of the configuration.
func (c *change) run(ctx context.Context) error {
	tookOver, err := c.takeOver(ctx)
	if err != nil {
		return err
	}
	switch err := c.decide(); {
	case tookOver && errors.Is(err, errNothingToChange):
		return nil
	case err != nil:
		return err
	}
	return c.carryOut(ctx)
}

// lookAtNodes sees what every node is. All new ones have to be fit.
func (c *change) lookAtNodes(ctx context.Context) error {
	forEachNode(ctx, c.nodes, func(ctx context.Context, s *changeNode) { s.look(ctx, c.Operator) })
	seen := make(map[string]*changeNode)
	c.nodes = filter(c.nodes, func(s *changeNode) bool {
		switch first := seen[s.hello.Voter()]; {
		case s.sameName != nil && s.sameName.hello.Placement == protocol.AtAddress:
			return false // its name is its address, so it is listed twice
		case s.err != nil:
		case first == nil:
			seen[s.hello.Voter()] = s
		case s.isNew():
			s.err = membership.SameServer(first.node.Name())
		default:
			return false // an old one may have two addresses
		}
		return true
	})
	return cmp.Or(joinErrors(filter(c.nodes, (*changeNode).isNew)), c.checkSameNames())
}

// checkSameNames refuses a change that would leave the old nodes with the new configuration. Two
// clusters have the same names for their nodes, and so may two masters behind Sentinel.
func (c *change) checkSameNames() error {
	for _, s := range c.nodes {
		if s.sameName != nil && s.was != nil && c.Conf.Matches(s.was.String()) {
			return fmt.Errorf("%w: an old and a new node are both called %s, so no client could tell them apart: "+
				"give the new nodes a name with --cluster (in Go: Options.Cluster)", backend.ErrBadOption, s.node.Name())
		}
	}
	return nil
}
