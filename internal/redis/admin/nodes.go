package admin

import (
	"context"
	"errors"
	"fmt"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/wait"
)

// Nodes describes every node.
func (o *Operator) Nodes(ctx context.Context) []backend.NodeState {
	states := o.lookAtAll(ctx)
	for i := range states {
		s := &states[i]
		if out := o.Client.ClockQuarantine(i); s.Err == nil && out != nil {
			s.Standing, s.Left, s.Err = standingQuarantined, out.Left, out
		}
	}
	return states
}

// lookAtAll tells what the nodes show.
func (o *Operator) lookAtAll(ctx context.Context) []backend.NodeState {
	states, _ := o.helloAll(ctx, func(int) protocol.Intent { return protocol.Look })
	return states
}

// helloAll says hello to all nodes, with the intent for each.
func (o *Operator) helloAll(ctx context.Context, intent func(i int) protocol.Intent) ([]backend.NodeState, []protocol.HelloReply) {
	type greeted struct {
		state backend.NodeState
		reply protocol.HelloReply
	}
	all := wait.Map(o.Members, func(m *membership.Member) (g greeted) {
		g.state, g.reply = o.helloAs(ctx, m, intent(m.Index))
		return g
	})
	replies := collect(all, func(g greeted) protocol.HelloReply { return g.reply })
	clocks := membership.StampOf(replies, o.Wall())
	states := collect(all, func(g greeted) backend.NodeState { // only now it is known what the others show
		describeError(&g.state, o.Reassess(g.state.Err))
		if g.state.Standing == standingQuarantined && !o.BestEffort {
			o.describeQuarantine(&g.state, g.reply, clocks)
		}
		return g.state
	})
	return states, replies
}

// The standings of nodes, beside those that package protocol has.
const (
	standingQuarantined = string(protocol.StandingQuarantined)
	standingUnfit       = "unfit"
	standingOutdated    = "outdated"
	standingFenced      = "fenced"
	standingUnreachable = "unreachable"
)

// helloAs says hello to the node and describes what it finds.
func (o *Operator) helloAs(ctx context.Context, m *membership.Member, intent protocol.Intent) (backend.NodeState, protocol.HelloReply) {
	s := backend.NodeState{Node: m.Node.Name()}
	reply, err := m.SayHello(ctx, o.NewHello(intent))
	if err == nil {
		s.Standing, s.RunID, s.Version, s.ByClock = string(reply.Standing), reply.RunID, reply.Version, reply.ByClock
		s.Durable = reply.Durable
		shown, _ := protocol.ParseGuard(reply.Guard)
		s.HasRecords = membership.ConfOf(shown.Conf) != nil && !(intent == protocol.Declare && reply.Changed)
		err = m.Judge(reply)
	}
	if err == nil && reply.Standing == protocol.StandingQuarantined {
		o.describeQuarantine(&s, reply, client.Stamp{})
		return s, reply
	}
	describeError(&s, membership.AsRefusal(err))
	return s, reply
}

// describeQuarantine says why and for how long the node does not vote.
func (o *Operator) describeQuarantine(s *backend.NodeState, r protocol.HelloReply, clocks client.Stamp) {
	now := o.Clock.Awake()
	q := o.PredictQuarantine(r, clocks, now)
	s.Left, s.Err = q.Left(now), o.WhyQuarantined(q, now)
	if q.Fenced {
		s.Standing, s.Left = standingFenced, 0
	}
}

// describeError says why a node has no vote.
func describeError(s *backend.NodeState, err error) {
	s.Err = err
	switch {
	case err == nil, errors.Is(err, backend.ErrQuarantined), errors.Is(err, backend.ErrNoQuorum):
	case errors.Is(err, backend.ErrMismatch):
		s.Standing = string(protocol.StandingMismatch)
	case errors.Is(err, backend.ErrUnfit):
		s.Standing = standingUnfit
	case membership.IsOutdated(err):
		s.Standing = standingOutdated
		s.Err = fmt.Errorf("%w: %w", backend.ErrNoQuorum, err)
	default:
		s.Standing = standingUnreachable
		s.Err = fmt.Errorf("%w: %w", backend.ErrNoQuorum, err)
	}
}
