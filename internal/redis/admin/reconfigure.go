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
// It is safe for these reasons:
//
//   - Clients of the old configuration need a quorum of nodes that show it. So many nodes are
//     fenced that the rest are no quorum.
//   - A fenced node extends no lease either, so the last old lease ends within MaxTTL.
//   - The quarantine of the new nodes begins after the last fence, and lasts for the larger MaxTTL.
//     None of them votes before it: those that could are fenced first.
//   - Every old token was witnessed by a quorum, which includes a node that was fenced later with
//     whole counters. The highest number of those nodes is the floor of all new nodes.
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

// change is a change of configuration in progress.
type change struct {
	*Operator
	// nodes has the nodes of the new configuration, followed by the other old ones.
	nodes []*changeNode
	// target is the new configuration.
	target protocol.Conf
	// old is the one that it replaces, or the zero Conf if no node has that any more.
	old protocol.Conf
	// floor is the largest token of the old configuration.
	floor uint64
	// byClock is set if that floor rests on a node's clock.
	byClock bool
}

// newChange returns a change for our nodes and those of old. It asks none of them yet.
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
	upgraded, err := c.upgrade(ctx)
	if err != nil {
		return err
	}
	err = c.decide()
	switch {
	case upgraded && errors.Is(err, errNothingToChange):
		return nil
	case err != nil:
		return err
	}
	return c.carryOut(ctx)
}

// lookAtNodes reads the state of every node. It returns an error unless all new ones are fit.
func (c *change) lookAtNodes(ctx context.Context) error {
	forEachNode(ctx, c.nodes, func(ctx context.Context, s *changeNode) { s.look(ctx, c.Operator) })
	c.dropDuplicates()
	return cmp.Or(joinErrors(filter(c.nodes, (*changeNode).isNew)), c.checkSameNames())
}

// dropDuplicates removes the old nodes that are the same server as an earlier node. Among the new
// nodes that is an error, because the server would vote twice.
func (c *change) dropDuplicates() {
	byVoter := make(map[string]*changeNode)
	c.nodes = filter(c.nodes, func(s *changeNode) bool {
		if s.sameName != nil && s.sameName.hello.Placement == protocol.AtAddress {
			return false // its name is its address, so it is listed twice
		}
		if s.err != nil {
			return true // it is not known which server it is
		}
		first := byVoter[s.hello.Voter()]
		switch {
		case first == nil:
			byVoter[s.hello.Voter()] = s
		case s.isNew():
			s.err = membership.SameServer(first.node.Name())
		default:
			return false // an old one may have two addresses
		}
		return true
	})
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
