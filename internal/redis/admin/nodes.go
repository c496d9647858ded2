package admin

import (
	"context"
	"errors"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/wait"
)

// Nodes describes every node.
func (o *Operator) Nodes(ctx context.Context) []backend.NodeState {
	states := o.readStates(ctx)
	inUse := o.InUse()
	for i := range states {
		s := &states[i]
		if s.Standing == backend.StandingNew && s.Err == nil && inUse {
			s.Err = membership.ErrInUse
		}
		if out := o.Client.ClockQuarantine(i); s.Err == nil && out != nil {
			s.Standing = backend.StandingQuarantined
			s.Left = out.Left
			s.Err = out
		}
	}
	return states
}

// ShowsLoss reports whether the node has restarted or lost data, and does not vote again yet.
func ShowsLoss(s backend.NodeState) bool {
	return s.Standing == backend.StandingNew || s.Standing == backend.StandingQuarantined || s.Standing == backend.StandingDurable
}

// readStates returns the states of all nodes, and changes nothing on them.
func (o *Operator) readStates(ctx context.Context) []backend.NodeState {
	states, _ := o.helloAll(ctx, readOnly)
	return states
}

// awaitStates is readStates, but waits for nodes that are starting or failing over.
func (o *Operator) awaitStates(ctx context.Context) []backend.NodeState {
	ctx, end := o.Client.Track(ctx)
	defer end()
	return wait.Nodes(ctx, o.ConnectWait, o.Logger, func() []backend.NodeState { return o.readStates(ctx) })
}

func readOnly(int) protocol.Intent { return protocol.IntentReadOnly }

// helloAll sends each node a hello with its intent, concurrently. It returns their states and
// replies.
func (o *Operator) helloAll(ctx context.Context, intent func(i int) protocol.Intent) ([]backend.NodeState, []protocol.HelloReply) {
	return o.sendAll(ctx, func(i int) protocol.Hello { return o.NewHello(intent(i)) })
}

// sendAll is helloAll for hellos that differ in more than their intent.
func (o *Operator) sendAll(ctx context.Context, hello func(i int) protocol.Hello) ([]backend.NodeState, []protocol.HelloReply) {
	states := make([]backend.NodeState, len(o.Members))
	replies := make([]protocol.HelloReply, len(o.Members))
	wait.Each(o.Members, func(m *membership.Member) { states[m.Index], replies[m.Index] = o.send(ctx, m, hello(m.Index)) })
	clocks := membership.StampOf(replies, o.Clocks())
	for i := range states { // now that the others have answered, too
		s := &states[i]
		describeError(s, o.Reassess(s.Err))
		if s.Standing == backend.StandingQuarantined && !o.BestEffort {
			o.describeQuarantine(s, replies[i], clocks)
		}
	}
	return states, replies
}

// helloAs sends the node a hello with this intent, and returns its state and its reply.
func (o *Operator) helloAs(ctx context.Context, m *membership.Member, intent protocol.Intent) (backend.NodeState, protocol.HelloReply) {
	return o.send(ctx, m, o.NewHello(intent))
}

// send is helloAs for any hello.
func (o *Operator) send(ctx context.Context, m *membership.Member, h protocol.Hello) (backend.NodeState, protocol.HelloReply) {
	s := backend.NodeState{Node: m.Node.Name()}
	reply, err := m.SayHello(ctx, h)
	if err == nil {
		s.Standing = string(reply.Standing)
		s.RunID = reply.RunID
		s.Version = reply.Version
		s.ByClock = reply.ByClock
		s.Durable = reply.Durable
		s.HasEvicted = reply.Memory.HasEvicted()
		shown, _ := protocol.ParseGuard(reply.Guard)
		justDeclared := h.Intent == protocol.IntentDeclareNew && reply.Changed
		s.HasRecords = membership.ConfOf(shown.Conf) != nil && !justDeclared || reply.Loss.Known()
		err = m.Judge(reply)
	}
	if err == nil && reply.Standing == protocol.StandingQuarantined {
		o.describeQuarantine(&s, reply, client.Stamp{})
		return s, reply
	}
	describeError(&s, membership.AsRefusal(err))
	return s, reply
}

// describeQuarantine records in s why and for how long the node does not vote.
func (o *Operator) describeQuarantine(s *backend.NodeState, r protocol.HelloReply, clocks client.Stamp) {
	now := o.Clock.Awake()
	q := o.PredictQuarantine(r, clocks, now)
	s.Left = q.Left(now)
	s.Err = o.WhyQuarantined(q, now)
	if q.Fenced {
		s.Standing = backend.StandingFenced
		s.Left = 0
	}
}

// stampQuarantines stores a stamp on each node whose reply is chosen, as the first client would. The quarantine that a
// command announces then passes even if no client is running.
func (o *Operator) stampQuarantines(ctx context.Context, replies []protocol.HelloReply, chosen func(protocol.HelloReply) bool) {
	clocks := o.ReadClocks(ctx)
	wait.Each(o.Members, func(m *membership.Member) {
		r, clocks := replies[m.Index], clocks
		if !chosen(r) {
			return
		}
		q := o.NewQuarantine(r, o.Clock.Awake())
		clocks.Credit = time.Duration(r.Credit) * time.Millisecond
		if _, stamp, _ := client.CreditFromStamp(r.Stamp, clocks, o.Conf.Q, o.DriftRate); stamp != "" && !q.StampDone {
			_, _ = m.ReportCredit(ctx, q, clocks.Credit, stamp) // otherwise the next client stores one
		}
	})
}

// describeError records in s why the node has no vote, and the standing that follows from that.
func describeError(s *backend.NodeState, err error) {
	s.Err = err
	if err == nil || errors.Is(err, lockerr.ErrQuarantined) || errors.Is(err, lockerr.ErrNoQuorum) {
		return // the caller sets the standing for these
	}
	switch {
	case errors.Is(err, lockerr.ErrMismatch):
		s.Standing = backend.StandingMismatch
	case errors.Is(err, lockerr.ErrUnfit):
		s.Standing = backend.StandingUnfit
	case membership.IsOutdated(err):
		s.Standing = backend.StandingOutdated
		s.Err = noQuorumError{err}
	default:
		s.Standing = backend.StandingUnreachable
		s.Err = noQuorumError{err}
	}
}
