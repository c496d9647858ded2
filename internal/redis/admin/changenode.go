package admin

import (
	"context"
	"errors"
	"fmt"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/oneline"
	"example.com/redlock/internal/shared/wait"
)

// changeNode is one node in a change of configuration.
type changeNode struct {
	node   membership.Node
	member *membership.Member // nil for a node that is to be left behind
	// sameName is an earlier site of the same name, if there is one.
	sameName *changeNode
	hello    protocol.HelloReply
	err      error
	guard    string // what it shows
	// shows is the configuration in its guard, was the one that it votes under, or
	// did before it was fenced. Nil for none.
	shows, was *protocol.Conf
	fenced     bool
	// whole: its counters have forgotten nothing.
	whole, byClock bool
	reply          protocol.ConfigureReply
	report         client.TokenReport
}

func (s *changeNode) isNew() bool { return s.member != nil }

// inForce reports whether the node shows conf and is not fenced.
func (s *changeNode) inForce(conf protocol.Conf) bool {
	return s.shows != nil && *s.shows == conf && !s.fenced
}

func (s *changeNode) look(ctx context.Context, o *Operator) {
	s.hello, s.err = s.node.Hello(ctx, o.NewHello(protocol.Look))
	if s.err != nil {
		s.err = fmt.Errorf("%w: %w", backend.ErrNoQuorum, membership.AsRefusal(s.err))
		return
	}
	s.guard = s.hello.Guard
	if s.hello.Changed {
		s.guard = s.hello.Previous
	}
	s.shows, s.whole = membership.FormerConf(s.guard), false
	if shown, ok := protocol.ParseGuard(s.guard); ok {
		s.shows = membership.ConfOf(shown.Conf)
		s.whole = shown.Life == s.hello.Life && (shown.Nonce == "" || s.hello.Whole) && !s.hello.Changed
		s.byClock = s.hello.ByClock
	}
	s.was, s.fenced = s.shows, s.hello.Was != ""
	if s.fenced {
		s.was = membership.ConfOf(s.hello.Was)
	}
	if s.member == nil {
		return
	}
	err := s.member.Judge(s.hello)
	if s.shows == nil || !errors.Is(err, backend.ErrMismatch) && !membership.IsOutdated(err) {
		s.err = membership.AsRefusal(err)
	}
}

// configure has the node do what how says.
func (s *changeNode) configure(ctx context.Context, c *change, how protocol.Configure) {
	how.Keys, how.Conf, how.Shown, how.Nonce = c.Keys, c.target, s.guard, membership.NewNonce()
	s.reply, s.err = s.node.Configure(ctx, how)
	switch {
	case s.err != nil:
		s.err = fmt.Errorf("%w: not known whether it has the new configuration: run it again: %w", backend.ErrNoQuorum, s.err)
	case !s.reply.Done && s.reply.Shown != s.guard:
		s.err = fmt.Errorf("%w: somebody else has changed it: run it again", backend.ErrNoQuorum)
	case !s.reply.Done:
		s.err = fmt.Errorf("%w: it keeps %q", backend.ErrMismatch, s.reply.Shown)
	default:
		s.guard = s.reply.Guard
	}
}

// state describes a node that is to be left behind.
func (s *changeNode) state() backend.NodeState {
	state := backend.NodeState{
		Node: s.node.Name(), Standing: string(s.hello.Standing), RunID: s.hello.RunID, Version: s.hello.Version,
		HasRecords: s.shows != nil,
	}
	if s.fenced {
		state.Standing = standingFenced
	}
	describeError(&state, s.err)
	if errors.Is(s.err, backend.ErrNoQuorum) {
		state.Standing = standingUnreachable
	}
	return state
}

// forEachNode does something at many sites at once.
func forEachNode(ctx context.Context, sites []*changeNode, do func(context.Context, *changeNode)) {
	ctx, cancel := context.WithTimeout(ctx, membership.RequestTimeout)
	defer cancel()
	wait.Each(sites, func(s *changeNode) { do(ctx, s) })
}

func filter(sites []*changeNode, want func(*changeNode) bool) []*changeNode {
	var chosen []*changeNode
	for _, s := range sites {
		if want(s) {
			chosen = append(chosen, s)
		}
	}
	return chosen
}

// joinErrors joins the errors at sites.
func joinErrors(sites []*changeNode) error {
	var errs []error
	for _, s := range sites {
		if s.err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", s.node.Name(), s.err))
		}
	}
	return oneline.Join(errs...)
}
