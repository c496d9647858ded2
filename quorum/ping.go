package quorum

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/ping"
)

// A ping sends each node a read-only hello, and predicts from the replies how a round for a free lock would end.
// It bypasses the peers' own hellos, because those may begin a quarantine.

// pingGrace is how long a ping waits for the other nodes once a quorum would vote. A node with a different
// configuration must get the chance to object, but a silent minority must not fail a readiness probe.
const pingGrace = 50 * time.Millisecond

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
	var graceOver <-chan time.Time
	result := b.judgePing(answers)
	for range b.peers {
		select {
		case a := <-arrivals:
			answers[a.node] = a
		case <-graceOver:
			return result
		case <-ctx.Done(): // the user's own Conn may ignore ctx
			return result
		}
		result = b.judgePing(answers)
		if result == nil && graceOver == nil {
			graceOver = time.After(pingGrace)
		}
	}
	return result
}

// ping asks the node whether it would vote. b.mu is not held.
func (p *peer) ping(ctx context.Context) pingAnswer {
	reply, err := p.PredictHello(ctx)
	if err == nil {
		err = cmp.Or(p.Judge(reply), refusesWrites(reply))
	}
	return pingAnswer{p.Index, reply, membership.AsRefusal(err)}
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
		reason = fmt.Errorf("%w; the pause begins when a client asks for a lock", reason)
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
