package quorum

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/core"
	"example.com/redlock/internal/protocol"
)

// Nodes implements backend.Backend.
func (b *Backend) Nodes(ctx context.Context) []backend.NodeState {
	states := b.look(ctx)
	for i, p := range b.peers {
		if states[i].Err == nil {
			p.describeClock(&states[i])
		}
	}
	return states
}

// look tells what the nodes show.
func (b *Backend) look(ctx context.Context) []backend.NodeState {
	return b.introduceAll(ctx, func(int) protocol.Intent { return protocol.Look })
}

// Init implements backend.Backend. It looks first: a blank node among others that
// have records has lost its own, as far as anybody can tell. One that cannot be
// asked may have them.
func (b *Backend) Init(ctx context.Context, o backend.InitOptions) []backend.NodeState {
	states := b.lookBeforeInit(ctx, o)
	records := false
	var silent []string
	for _, s := range states {
		records = records || s.HasRecords
		if s.Standing == standingUnreachable || errors.Is(s.Err, backend.ErrNotPermitted) {
			silent = append(silent, s.Node)
		}
	}
	states = b.introduceAll(ctx, func(i int) protocol.Intent {
		switch {
		case states[i].Err != nil && states[i].Standing != standingQuarantined:
			return protocol.Look
		case records, len(silent) > 0:
			return protocol.Greet // begins the quarantine of one that is blank
		}
		return protocol.Declare
	})
	for i, p := range b.peers {
		s := &states[i]
		switch {
		case s.Standing != standingQuarantined:
		case o.Force:
			*s = p.forceVote(ctx)
		case !records && len(silent) > 0:
			s.Err = fmt.Errorf("not declared: start all nodes first, because it is not known whether %s new (or use force): %w", areAll(silent), s.Err)
		}
		if (o.Durable || o.Forgetful) && s.Err == nil {
			*s = p.vouch(ctx, *s, o.Durable)
		}
	}
	return states
}

const (
	// initPause is how long an init waits before it looks again for what another does,
	// and initWait for how long it does so: longer than declaring takes.
	initPause = 100 * time.Millisecond
	initWait  = time.Second
)

// lookBeforeInit tells what the nodes show. While only some of them are blank, another
// init may be declaring them at this moment; so it looks again before they are taken for
// nodes that lost their data.
func (b *Backend) lookBeforeInit(ctx context.Context, o backend.InitOptions) []backend.NodeState {
	until := b.clock.Now().Add(initWait) // not so many looks: each waits for a node that hangs
	for {
		states := b.look(ctx)
		if o.Force || b.clock.Now() >= until || !someBlank(states) {
			return states
		}
		select {
		case <-time.After(initPause):
		case <-ctx.Done():
			return states
		}
	}
}

// someBlank reports whether nodes that nobody has declared stand among others that
// somebody has.
func someBlank(states []backend.NodeState) bool {
	blank, records := false, false
	for _, s := range states {
		records = records || s.HasRecords
		blank = blank || !s.HasRecords && (s.Standing == string(protocol.StandingNew) || s.Standing == standingQuarantined)
	}
	return blank && records
}

// areAll names the nodes of a sentence.
func areAll(nodes []string) string {
	if len(nodes) == 1 {
		return nodes[0] + " is"
	}
	return strings.Join(nodes, ", ") + " are"
}

// introduceAll says hello to all nodes, with the intent for each.
func (b *Backend) introduceAll(ctx context.Context, intent func(i int) protocol.Intent) []backend.NodeState {
	states := make([]backend.NodeState, len(b.peers))
	replies := make([]protocol.HelloReply, len(b.peers))
	var wg sync.WaitGroup
	for i, p := range b.peers {
		wg.Go(func() { states[i], replies[i] = p.introduceAs(ctx, intent(i)) })
	}
	wg.Wait()
	for i, p := range b.peers { // only now it is known what the others show
		describeError(&states[i], b.review(states[i].Err))
		if states[i].Standing == standingQuarantined {
			p.describeQuarantine(&states[i], replies[i])
		}
	}
	return states
}

// The standings of nodes, beside those that package protocol has.
const (
	standingQuarantined = string(protocol.StandingQuarantined)
	standingUnfit       = "unfit"
	standingOutdated    = "outdated"
	standingFenced      = "fenced"
	standingUnreachable = "unreachable"
)

// introduceAs says hello to the node and describes what it finds.
func (p *peer) introduceAs(ctx context.Context, intent protocol.Intent) (backend.NodeState, protocol.HelloReply) {
	s := backend.NodeState{Node: p.node.Name()}
	reply, err := p.hello(ctx, protocol.Hello{
		Keys: p.backend.keys, Conf: p.backend.conf, Intent: intent, Nonce: newNonce(),
	})
	if err == nil {
		s.Standing, s.RunID, s.Version, s.ByClock = string(reply.Standing), reply.RunID, reply.Version, reply.ByClock
		s.Durable = reply.Durable
		shown, _ := protocol.ParseGuard(reply.Guard)
		s.HasRecords = confOf(shown.Conf) != nil && !(intent == protocol.Declare && reply.Changed)
		err = p.judge(reply)
	}
	if err == nil && reply.Standing == protocol.StandingQuarantined {
		p.describeQuarantine(&s, reply)
		return s, reply
	}
	describeError(&s, asRefusal(err))
	return s, reply
}

// describeQuarantine says why and for how long the node does not vote.
func (p *peer) describeQuarantine(s *backend.NodeState, r protocol.HelloReply) {
	q := p.newQuarantine(r)
	s.Left, s.Err = q.Left(p.backend.clock.Awake()), p.backend.whyOut(q)
	if q.fenced {
		s.Standing, s.Left = standingFenced, 0
	}
}

// describeClock says whether we, who have watched the node's clock, take no vote of it.
func (p *peer) describeClock(s *backend.NodeState) {
	now := p.backend.lock()
	defer p.backend.unlock()
	if left := p.link.Clock.Suspect(now); left > 0 {
		s.Standing, s.Left, s.Err = standingQuarantined, left, outForClock(p.clockFault(p.move.by), left)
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
	case isOutdated(err):
		s.Standing = standingOutdated
		s.Err = fmt.Errorf("%w: %w", backend.ErrNoQuorum, err)
	default:
		s.Standing = standingUnreachable
		s.Err = fmt.Errorf("%w: %w", backend.ErrNoQuorum, err)
	}
}

// forceVote ends the quarantine of the node before its time, because an operator
// says that nothing it has forgotten matters.
func (p *peer) forceVote(ctx context.Context) backend.NodeState {
	s, reply := p.introduceAs(ctx, protocol.Greet)
	if reply.Standing != protocol.StandingQuarantined {
		return s
	}
	q := p.newQuarantine(reply)
	p.endQuarantine(ctx, q, 0, func(bool, []core.TokenReport) bool { return true })
	s, _ = p.introduceAs(ctx, protocol.Look)
	if q.contested != nil {
		describeError(&s, q.contested)
	}
	return s
}
