package admin

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
)

// Init declares new nodes. It looks first: a blank node among others that
// have records has lost its own, as far as anybody can tell. One that cannot be
// asked may have them.
func (o *Operator) Init(ctx context.Context, opts backend.InitOptions) []backend.NodeState {
	if o.BestEffort {
		return o.initBestEffort(ctx, opts)
	}
	states := o.lookBeforeInit(ctx, opts)
	records := false
	var silent []string
	for _, s := range states {
		records = records || s.HasRecords
		if s.Standing == standingUnreachable || errors.Is(s.Err, backend.ErrNotPermitted) {
			silent = append(silent, s.Node)
		}
	}
	states, replies := o.helloAll(ctx, func(i int) protocol.Intent {
		switch {
		case states[i].Err != nil && states[i].Standing != standingQuarantined:
			return protocol.Look
		case records, len(silent) > 0:
			return protocol.Greet // begins the quarantine of one that is blank
		}
		return protocol.Declare
	})
	for i, m := range o.Members {
		s := &states[i]
		switch {
		case s.Standing != standingQuarantined:
		case opts.Force:
			*s = o.forceVote(ctx, m)
		case !records && len(silent) > 0:
			s.Err = fmt.Errorf("not declared: start all nodes first, because it is not known whether %s new (or use force): %w", areAll(silent), s.Err)
		}
		if (opts.Durable || opts.Forgetful) && s.Err == nil {
			*s = o.setDurable(ctx, m, *s, replies[i], opts.Durable)
		}
	}
	return states
}

// initBestEffort is Init with best effort, which stores nothing about the nodes.
func (o *Operator) initBestEffort(ctx context.Context, opts backend.InitOptions) []backend.NodeState {
	if !opts.Durable && !opts.Forgetful {
		return o.lookAtAll(ctx)
	}
	return collect(o.Members, func(m *membership.Member) backend.NodeState {
		return backend.NodeState{Node: m.Node.Name(), Err: backend.BadOption("with best effort no node is marked as durable or not")}
	})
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
func (o *Operator) lookBeforeInit(ctx context.Context, opts backend.InitOptions) []backend.NodeState {
	until := o.Clock.Now().Add(initWait) // not so many looks: each waits for a node that hangs
	for {
		states := o.lookAtAll(ctx)
		if opts.Force || o.Clock.Now() >= until || !someBlank(states) {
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

// forceVote ends the quarantine of the node before its time, because an operator
// says that nothing it has forgotten matters.
func (o *Operator) forceVote(ctx context.Context, m *membership.Member) backend.NodeState {
	s, reply := o.helloAs(ctx, m, protocol.Greet)
	if reply.Standing != protocol.StandingQuarantined {
		return s
	}
	q := o.NewQuarantine(reply, o.Clock.Awake())
	m.Lift(ctx, q, 0, func(bool, []client.TokenReport) bool { return true })
	s, _ = o.helloAs(ctx, m, protocol.Look)
	if err := q.AdoptErr(); err != nil {
		describeError(&s, err)
	}
	return s
}

// mayBeDurable returns why the node, which has answered so, must not be marked as durable, or nil.
func mayBeDurable(ctx context.Context, m *membership.Member, r protocol.HelloReply) error {
	if e := membership.NeverDurable(r); e != nil {
		return e
	}
	return m.CheckDurable(ctx)
}

// setDurable marks the node as durable, or takes that back, for an operator.
func (o *Operator) setDurable(ctx context.Context, m *membership.Member, s backend.NodeState, r protocol.HelloReply, durable bool) backend.NodeState {
	intent := protocol.Unvouch
	if durable {
		intent = protocol.Vouch
		if err := mayBeDurable(ctx, m, r); err != nil {
			s.Err = fmt.Errorf("not marked as durable: %w", err)
			return s
		}
	}
	was := s.Standing
	s, _ = o.helloAs(ctx, m, intent)
	if s.Err == nil {
		s.Standing = was // "new" is more to say than "ok"
	}
	return s
}
