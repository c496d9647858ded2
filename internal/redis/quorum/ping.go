package quorum

import (
	"cmp"
	"context"
	"errors"
	"time"

	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/lists"
	"example.com/redlock/internal/shared/lockerr"
)

// A ping sends each node a read-only hello, and predicts from the replies how a round for a free lock would end.
// The peers' own hellos cannot serve for that: they would stop extensions on a node that is merely out of memory.
//
// A node that needs a quarantine or is in one is left to its peer, as if a caller had asked for a lock. Otherwise a
// service that waits for Ping before it asks for one would wait for ever.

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

// Ping implements engine.Backend. It begins and ends quarantines as a request for a lock would.
func (b *Backend) Ping(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(b.ctx, cancel)() // Close waits for the requests
	answers := make([]pingAnswer, len(b.peers))
	for i := range answers {
		answers[i].err = membership.ErrSilent
	}
	arrivals := make(chan pingAnswer, len(b.peers))
	if !b.startPings(ctx, arrivals) {
		return lockerr.ErrClosed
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
		case <-ctx.Done():
			return result
		}
		result = b.judgePing(answers)
		if result == nil {
			waitOver = time.After(pingObjectionWait)
		} else if !errors.Is(result, lockerr.ErrNoQuorum) {
			waitOver = time.After(pingRescueWait)
		}
	}
	return result
}

// startPings pings each node in the background. It reports false if the backend has shut down. b.mu is not held.
func (b *Backend) startPings(ctx context.Context, arrivals chan<- pingAnswer) bool {
	b.lockAndReadClock()
	defer b.flushAndUnlock()
	if b.isShutDown() {
		return false
	}
	for _, p := range b.peers {
		b.background.Go(func() { arrivals <- p.ping(ctx) })
	}
	return true
}

// ping asks the node whether it would vote. b.mu is not held.
//
// The request may outlast ctx, or a node that is slower than the quorum would never begin its quarantine. Only one
// does so at a time, so that requests do not pile up at a silent node.
func (p *peer) ping(ctx context.Context) pingAnswer {
	if p.pingDetached.CompareAndSwap(false, true) {
		defer p.pingDetached.Store(false)
		ctx = p.backend.ctx
	}
	reply, err := p.Ping(ctx)
	err = cmp.Or(err, refusesWrites(reply))
	if err == nil && reply.Standing != protocol.StandingOK {
		p.advanceQuarantine(reply.Guard)
	}
	return pingAnswer{p.Index, reply, membership.AsRefusal(err)}
}

// advanceQuarantine does what a request for a lock would set off at a node that shows guard and does not vote. It
// waits for the steps that are due, because the process may exit as soon as Ping returns. b.mu is not held.
func (p *peer) advanceQuarantine(guard string) {
	b := p.backend
	if !p.followsQuarantine(guard) {
		b.askedForLock.Store(true)
		p.awaitHello()
	}
	stamp, lift := p.dueQuarantineSteps()
	if stamp || lift {
		p.pollQuarantine(b.ctx)
		if _, lift = p.dueQuarantineSteps(); lift { // the stamp may have shown that the time is over
			p.awaitHello()
		}
	}
}

// followsQuarantine reports whether the peer is timing the quarantine with this guard. b.mu is not held.
func (p *peer) followsQuarantine(guard string) bool {
	b := p.backend
	b.lockAndReadClock()
	defer b.flushAndUnlock()
	return p.link.Ready() && p.quarantine != nil && p.quarantine.Guard == guard && !b.onlyInspects()
}

// dueQuarantineSteps reports whether the node's quarantine still needs its stamp, and whether it is time to lift
// it. A lift that was refused is left to the regular polls. b.mu is not held.
func (p *peer) dueQuarantineSteps() (stamp, lift bool) {
	b := p.backend
	b.lockAndReadClock()
	defer b.flushAndUnlock()
	q := p.quarantine
	if q == nil || q.Fenced {
		return false, false
	}
	return !q.StampDone, b.quarantineLeft(q) == 0 && !q.Stuck && q.AdoptErr() == nil
}

// awaitHello waits for the end of a hello to the node that begins after the call, or for Close. The other nodes get
// the hellos that are due, because their clocks and votes decide how a quarantine ends. b.mu is not held.
func (p *peer) awaitHello() {
	b := p.backend
	b.lockAndReadClock()
	if p.hello.nextDone == nil {
		p.hello.nextDone = make(chan struct{})
	}
	done := p.hello.nextDone
	if !b.isClosed() {
		p.hello.repeat = p.hello.inFlight
		p.startHello()
		b.startDueHellos()
	}
	b.flushAndUnlock()
	select {
	case <-done:
	case <-b.closing.Done():
	}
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
	b.lockAndReadClock()
	defer b.flushAndUnlock()
	faults := lists.Map(b.peers, func(p *peer) *client.Fault { return p.predictFault(answers[p.Index]) })
	verdict, won := b.machine.PredictRound(faults)
	if won {
		return nil
	}
	votes := b.votes(verdict.Outcomes)
	return b.roster.Failure("ping", "", votes, reasonOf(verdict, votes))
}

// predictFault returns why the node would not vote, or nil. Unless advanceQuarantine has refreshed the peer's state,
// it uses only what expires by itself, because a Locker that only pings refreshes nothing else. b.mu is held.
func (p *peer) predictFault(a pingAnswer) *client.Fault {
	b := p.backend
	err := a.err
	if err == nil && a.reply.Standing != protocol.StandingOK {
		err = p.whyNotAdmitted()
	}
	if err != nil {
		return p.faultOf(b.roster.Reassess(err))
	}
	if left := p.link.Clock.Suspect(b.now); left > 0 {
		return &client.Fault{Kind: client.FaultClockMoved, Left: left}
	}
	if left := p.link.PausedUntil().Sub(b.now); left > 0 && p.link.PausedAfterLoss() {
		return &client.Fault{Kind: client.FaultPaused, Left: left}
	}
	return nil
}

// whyNotAdmitted returns nil if the last hello has given the node a vote, and otherwise the reason. b.mu is held.
func (p *peer) whyNotAdmitted() error {
	switch err := cmp.Or(p.refusal, p.whyDown()); {
	case err != nil:
		return err
	case p.quarantine != nil:
		return p.whyQuarantined()
	case !p.link.Ready():
		return membership.ErrSilent
	}
	return nil
}
