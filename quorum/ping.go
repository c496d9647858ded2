package quorum

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/ping"
)

// A ping sends each node a read-only hello, and predicts from the replies how a round for a free lock would end.
// It bypasses the peers' own hellos, because those may begin a quarantine.

// Once a quorum has answered, a ping waits only briefly for the other nodes. Otherwise one silent node would turn
// every result into the timeout of the caller's probe.
const (
	// pingObjectionWait follows a success, and lets a node with a different configuration object.
	pingObjectionWait = 50 * time.Millisecond
	// pingRescueWait follows a refusal or a quarantine, and lets a slow node complete the quorum.
	pingRescueWait = 300 * time.Millisecond
)

// pingAnswer is one node's answer to a ping.
type pingAnswer struct {
	node  int
	reply protocol.HelloReply
	// err is why the node would not vote, apart from a quarantine.
	err error
}

// ping returns nil if the nodes could grant a lock now. b.mu is not held.
func (b *Backend) ping(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers := make([]pingAnswer, len(b.peers))
	arrivals := make(chan pingAnswer, len(b.peers))
	for i, p := range b.peers {
		answers[i].err = membership.ErrSilent
		go func() { arrivals <- p.ping(ctx) }()
	}
	var waitOver <-chan time.Time
	result := b.judgePing(answers)
	for range b.peers {
		select {
		case a := <-arrivals:
			a.err = cmp.Or(a.err, b.duplicateOf(a, answers))
			answers[a.node] = a
		case <-waitOver:
			return result
		case <-ctx.Done(): // the user's own Conn may ignore ctx
			return result
		}
		result = b.judgePing(answers)
		if result == nil {
			waitOver = time.After(pingObjectionWait)
		} else if !errors.Is(result, backend.ErrNoQuorum) {
			waitOver = time.After(pingRescueWait)
		}
	}
	return result
}

// ping asks the node whether it would vote. b.mu is not held.
func (p *peer) ping(ctx context.Context) pingAnswer {
	reply, err := p.PredictHello(ctx)
	if err == nil {
		err = cmp.Or(p.PredictJudgement(reply), refusesWrites(reply))
	}
	return pingAnswer{p.Index, reply, membership.AsRefusal(err)}
}

// duplicateOf returns an error if a comes from the same server as an earlier answer.
func (b *Backend) duplicateOf(a pingAnswer, earlier []pingAnswer) error {
	server := a.reply.Voter()
	for i, other := range earlier {
		if server != "" && other.err == nil && other.reply.Voter() == server {
			return membership.SameServer(b.peers[i].node.Name())
		}
	}
	return nil
}

// judgePing returns the error of a round in which the nodes are as their answers show, or nil if that round would
// be won. b.mu is not held.
func (b *Backend) judgePing(answers []pingAnswer) error {
	replies := make([]protocol.HelloReply, len(answers))
	for i, a := range answers {
		replies[i] = a.reply
	}
	clocks := membership.StampOf(replies, b.wall())

	b.lockAndReadClock()
	defer b.flushAndUnlock()
	faults := make([]*client.Fault, len(answers))
	for i, p := range b.peers {
		faults[i] = p.predictFault(answers[i], clocks)
	}
	verdict, won := b.machine.PredictRound(faults)
	if won {
		return nil
	}
	votes := b.votes(verdict.Outcomes)
	reason := reasonOf(verdict, votes)
	notBegun := slices.ContainsFunc(replies, func(r protocol.HelloReply) bool { return r.Changed })
	if verdict.Reason == client.ReasonQuarantine && notBegun {
		reason = fmt.Errorf("%w; the pause may not begin until a client asks for a lock", reason)
	}
	return b.roster.Failure(ping.Op, "", votes, reason)
}

// predictFault returns why the node would not vote, or nil. Of the peer's state it uses only what expires by
// itself, because a Locker that only pings never refreshes the rest. b.mu is held.
func (p *peer) predictFault(a pingAnswer, clocks client.Stamp) *client.Fault {
	b := p.backend
	if a.err != nil {
		return p.faultOf(b.roster.Reassess(a.err))
	}
	if a.reply.Standing == protocol.StandingQuarantined {
		awake := b.clock.Awake()
		q := b.roster.PredictQuarantine(a.reply, clocks, awake)
		if !b.roster.EndsWithNextLock(q, awake) {
			return asFault(b.roster.WhyQuarantined(q, awake))
		}
	}
	if left := p.link.Clock.Suspect(b.now); left > 0 {
		return &client.Fault{Kind: client.FaultClockMoved, Left: left}
	}
	if left := p.link.PausedUntil().Sub(b.now); left > 0 && p.link.PausedAfterLoss() {
		return &client.Fault{Kind: client.FaultPaused, Left: left}
	}
	return nil
}
