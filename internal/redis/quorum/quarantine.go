package quorum

import (
	"context"
	"slices"
	"time"

	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/lists"
	"example.com/redlock/internal/shared/nodetext"
	"example.com/redlock/internal/shared/wait"
)

// A node cannot time its own quarantine, because its clock is not trusted, so the clients time it. Each client polls
// the node and reports its credit, which is how long it knows the quarantine to have lasted. The node stores the
// largest credit. Once the credit reaches the length of the quarantine, a client lifts the quarantine.

// quarantineLeft returns how much longer q lasts. It first updates the length of q, which depends
// on what the other nodes have shown so far. b.mu is held.
func (b *Backend) quarantineLeft(q *membership.Quarantine) time.Duration {
	q.Require(b.roster.QuarantineTime(q))
	return q.Left(b.clock.Awake())
}

// pollQuarantine reports credit to the node, and lifts the quarantine if it has lasted long enough. If the node has
// changed, a hello follows and updates the peer's state. b.mu is not held.
func (p *peer) pollQuarantine(ctx context.Context) {
	b := p.backend
	q := p.beginPoll()
	if q == nil {
		return
	}
	defer b.background.Done()

	reply, err := p.reportCredit(ctx, q)
	// An error may mean that the node is down, in which case callers should see an outage instead of a quarantine.
	changed := err != nil || !reply.Known
	length, over := b.quarantineOver(q)
	if !changed && over && reply.Credit >= length.Milliseconds() {
		changed = p.Lift(ctx, q, length.Milliseconds(), p.mayLift)
	}
	if changed && !b.isClosed() { // a hello would delay Close
		p.startHelloAfterChange()
	}
}

// beginPoll returns the quarantine to poll, or nil if there is nothing to do. Unless it returns
// nil, it schedules the next poll and adds this one to b.background.
func (p *peer) beginPoll() *membership.Quarantine {
	b := p.backend
	b.lockAndReadClock()
	defer b.flushAndUnlock()
	stopTimer(&p.poll.timer)
	if p.quarantine == nil || b.isShutDown() || b.onlyInspects() {
		return nil
	}
	p.poll.lastSent = b.now
	p.schedulePoll()
	b.background.Add(1)
	return p.quarantine
}

// reportCredit tells the node how long q has lasted. The reply has the largest credit of any client,
// and this client continues counting from that value. b.mu is not held.
func (p *peer) reportCredit(ctx context.Context, q *membership.Quarantine) (protocol.WatchReply, error) {
	b := p.backend
	newStamp, stampDone := b.applyStamp(ctx, q)
	b.lockAndReadClock()
	credit := q.Credit(b.clock.Awake())
	b.flushAndUnlock()

	reply, err := p.ReportCredit(ctx, q, credit, newStamp)
	if err != nil {
		return reply, err
	}
	b.lockAndReadClock()
	defer b.flushAndUnlock()
	q.RecordCredit(b.clock.Awake(), time.Duration(reply.Credit)*time.Millisecond)
	if q.StampDone { // until then, this client may only be echoing the credit that it has just read
		p.leaveLiftToCrowd(q, time.Duration(reply.Added)*time.Millisecond)
	}
	q.StampDone = q.StampDone || stampDone
	return reply, nil
}

// applyStamp adds to q's credit the time that has passed since the node's stamp. If the node has no usable stamp, it
// returns a new one to store. done is false if too few clocks could be read for either. The stamp is applied only
// once, because this client then measures the time itself. b.mu is not held.
func (b *Backend) applyStamp(ctx context.Context, q *membership.Quarantine) (newStamp string, done bool) {
	b.lockAndReadClock()
	creditBefore := q.Credit(b.clock.Awake()) // a stamp's credit must be read before its clocks are
	done = q.StampDone
	b.flushAndUnlock()
	if done {
		return "", true
	}

	clocks := b.roster.ReadClocks(ctx)
	clocks.Credit = creditBefore
	credit, newStamp, done := client.CreditFromStamp(q.Stamp, clocks, b.cfg.Quorum, b.cfg.DriftRate)
	b.lockAndReadClock()
	defer b.flushAndUnlock()
	q.RecordCredit(b.clock.Awake(), credit)
	return newStamp, done
}

// quarantineOver returns the required length of q, and reports whether that time has elapsed. The quarantine of a
// fenced node never expires. b.mu is not held.
func (b *Backend) quarantineOver(q *membership.Quarantine) (length time.Duration, over bool) {
	b.lockAndReadClock()
	defer b.flushAndUnlock()
	left := b.quarantineLeft(q)
	return q.Need(), left == 0 && !q.Fenced
}

// mayLift is the last check of Member.Lift: it reports whether the node's new token floor is acceptable. sure is
// false if too few other nodes have reported their tokens, so that the floor would rest on the node's clock.
// b.mu is not held.
func (p *peer) mayLift(sure bool, others []client.TokenReport) bool {
	b := p.backend
	b.lockAndReadClock()
	defer b.flushAndUnlock()
	q := p.quarantine
	if q == nil {
		return true // it has been lifted meanwhile, and the node will say so
	}
	if b.quarantineLeft(q) > 0 {
		return false // another node has just shown that longer leases were lost
	}
	clockForbidden := b.cfg.CounterOnly && !q.Whole
	otherVoters := lists.Count(b.peers, func(other *peer) bool { return other != p && other.link.Votes(b.now) })
	decision := q.Lift(sure, clockForbidden, b.cfg.Quorum, others, otherVoters)
	if decision == client.LiftRefused && !q.Stuck {
		q.Stuck = true
		b.cfg.Logger.Error(nodetext.LogStaysForTokens,
			"node", p.node.Name())
	}
	return decision == client.LiftNow
}

// allLookNew reports whether every node has been found without a configuration or a recorded loss. b.mu is held.
func (b *Backend) allLookNew() bool {
	return !slices.ContainsFunc(b.peers, func(p *peer) bool { return p.quarantine == nil || !p.quarantine.Blank || p.quarantine.Lost() })
}

// pollQuarantinesOnClose polls every node in quarantine one last time, so that even a short-lived client adds
// credit. b.mu is not held.
func (b *Backend) pollQuarantinesOnClose(ctx context.Context) {
	wait.Each(b.peers, func(p *peer) {
		timeout, ok := p.lastPollTimeout()
		if !ok {
			return
		}
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		p.pollQuarantine(ctx)
	})
}

// lastPollTimeout returns how long Close waits for the last poll. A lift or a stamp takes more
// round trips than a plain report. ok is false if the node is not in quarantine.
func (p *peer) lastPollTimeout() (timeout time.Duration, ok bool) {
	b := p.backend
	b.lockAndReadClock()
	q := p.quarantine
	stuck := q != nil && q.Stuck
	stampDone := q != nil && q.StampDone
	b.flushAndUnlock()
	if q == nil {
		return 0, false
	}
	_, over := b.quarantineOver(q)
	switch {
	case over && !stuck:
		return membership.RequestTimeout, true
	case !stampDone:
		return membership.StampTimeout, true
	}
	return client.DefaultTimeout, true
}
