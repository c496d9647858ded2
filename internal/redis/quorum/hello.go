package quorum

import (
	"cmp"
	"context"
	"errors"
	"time"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/wait"
)

const (
	// minDownBackoff and maxDownBackoff bound the delay between two tries to reach a node, until lastingBackoff is longer.
	minDownBackoff = 10 * time.Millisecond
	maxDownBackoff = 250 * time.Millisecond
	// refusedBackoff is the interval between hellos to a node that answers but is not allowed to vote, unless
	// backOff changes it. It is also the interval between attempts to subscribe at a node that throttles logins.
	refusedBackoff = time.Second
	// maxFastRedials is how many hellos in a row a holder sends at client.RedialInterval: five seconds' worth,
	// which covers a plain restart. A server that is full or gone for good then gets the usual back-off. If the
	// leases depend on that server, this is still much shorter than the pause that other clients observe after a reconnect.
	maxFastRedials = 100
)

// outageBackoff returns the back-off after a hello that has found the node down or read-only. b.mu is held.
func (p *peer) outageBackoff(err error) time.Duration {
	backoff := wait.Backoff(p.hello.failures, minDownBackoff, maxDownBackoff)
	switch {
	case p.isDemoted(err): // each hello costs a replica two connections
		return maxDownBackoff
	case isThrottled(err): // a longer back-off could keep a holder from reclaiming within client.LossPause
		return maxDownBackoff
	case p.link.GuardsLeases() && p.hello.failures < maxFastRedials: // the holder must reclaim before other clients end their pause
		return min(backoff, client.RedialInterval)
	}
	return backoff
}

// isThrottled reports whether each retry counts against the server's limit on logins.
func isThrottled(err error) bool {
	failed, ok := errors.AsType[*protocol.CallError](err)
	return ok && failed.Throttled
}

// helloState holds the schedule and the contents of a node's next hello. Backend.mu guards it.
type helloState struct {
	// inFlight is set while runHello runs. A node has one hello at a time.
	inFlight bool
	// repeat is set if the hello in flight may have missed a change, so that another must follow.
	repeat bool
	// lastSent is when the last completed hello was sent, or zero before the first.
	lastSent monotime.Instant
	// firstDone is closed when the first hello has ended, with or without a reply.
	firstDone chan struct{}
	// nextDone, unless nil, is closed when the next hello to start has ended.
	nextDone chan struct{}

	// failures counts the hellos in a row that have found the node down or read-only.
	failures int
	// failingSince is when hellos began to fail for any reason, or zero if the last has succeeded.
	failingSince monotime.Instant
	// notBefore is the end of the back-off after a hello that failed, or after a holder's reconnect.
	notBefore monotime.Instant
	// usualNotBefore is what the last failure would have set notBefore to without a lastingBackoff.
	usualNotBefore monotime.Instant
	// timer starts a hello at notBefore. It is nil unless one is scheduled.
	timer *time.Timer

	// If suspectGuard is set, hellos ask the node to start a quarantine. See requestQuarantine.
	suspectGuard  string
	suspectIntent protocol.Intent

	// newRecord, unless empty, is a clock record that the next hello stores: see storeClockRecord.
	newRecord string
	// oldRecord is the record that newRecord replaces, by compare-and-set.
	oldRecord string
	// recordNotBefore is the earliest time for another record.
	recordNotBefore monotime.Instant
}

// startHello sends a hello in the background, unless one is in flight. It ignores the back-off. A voting node
// continues to vote meanwhile. b.mu is held.
func (p *peer) startHello() {
	state := &p.hello
	if state.inFlight || p.backend.isShutDown() {
		return
	}
	stopTimer(&state.timer)
	h := p.backend.roster.NewHello(protocol.IntentCheck)
	h.Urgent = p.leasesDependOnIt()
	h.Record = state.newRecord
	h.OldRecord = state.oldRecord
	if state.suspectGuard != "" {
		h.Intent = state.suspectIntent
		h.Suspect = state.suspectGuard
	}
	state.inFlight = true
	state.repeat = false
	p.drops.awaitsHello = false
	state.newRecord = ""
	done := state.nextDone
	state.nextDone = nil
	go func() {
		p.runHello(h)
		if done != nil {
			close(done)
		}
	}()
}

// startHelloIfDue sends a hello to a node that is about to be used, if the link is not ready, the
// reconnect has to be watched, or the last hello is old. b.mu is held.
func (p *peer) startHelloIfDue() {
	now := p.backend.now
	if now < p.hello.notBefore {
		return
	}
	interval := client.HelloInterval
	if p.clockUnsure { // only another reading can verify the clock
		interval = refusedBackoff
	}
	if !p.link.Ready() || p.watchesRedial() || now.Sub(p.hello.lastSent) >= interval {
		p.startHello()
	}
}

// scheduleHello sends a hello as soon as the back-off is over. b.mu is held.
func (p *peer) scheduleHello() {
	backoff := p.hello.notBefore.Sub(p.backend.now)
	if backoff <= 0 {
		p.startHello()
		return
	}
	if p.hello.timer == nil && !p.hello.inFlight {
		p.backend.startTimer(&p.hello.timer, backoff, p.startHello)
	}
}

// lockAndStartHello is startHello for a caller that does not hold b.mu.
func (p *peer) lockAndStartHello() {
	p.backend.lockAndReadClock()
	defer p.backend.flushAndUnlock()
	p.startHello()
}

// startHelloAfterChange sends a hello to a node that has just changed. A hello that is in flight
// may have missed the change, so in that case another follows it.
func (p *peer) startHelloAfterChange() {
	p.backend.lockAndReadClock()
	defer p.backend.flushAndUnlock()
	p.hello.repeat = p.hello.inFlight
	p.startHello()
}

// runHello sends h, waits for the reply, and accepts or rejects the node. It runs in a goroutine of its own.
func (p *peer) runHello(h protocol.Hello) {
	b := p.backend
	if b.onlyInspects() && p.runReadOnlyHello(h) {
		return
	}
	sent := b.clock.Now()
	reply, err := p.SayHello(b.ctx, h)
	if err == nil {
		p.verifyClock(sent, reply)
	}

	b.lockAndReadClock()
	defer b.flushAndUnlock()
	p.endHello(h, sent)
	if err == nil {
		err = cmp.Or(p.Judge(reply), refusesWrites(reply))
	}
	if err != nil {
		p.reject(err)
	} else {
		p.accept(reply)
		p.resolveQuarantineRequest(h, reply)
	}
	p.endIdleHello()
	p.repeatHelloIfDue()
}

// repeatHelloIfDue starts a hello that was postponed because another was in flight. b.mu is held.
func (p *peer) repeatHelloIfDue() {
	if p.hello.newRecord != "" || p.hello.repeat {
		p.startHello()
	}
}

// endHello records that h is no longer in flight, and releases the goroutines that wait for that. b.mu is held.
func (p *peer) endHello(h protocol.Hello, sent monotime.Instant) {
	b := p.backend
	if p.hello.lastSent == 0 { // a failure counts too, so that a dead node blocks no caller
		close(p.hello.firstDone)
		b.contacted++
		if b.contacted == b.cfg.Quorum {
			close(b.quorumContacted)
		}
	}
	p.hello.inFlight = false
	p.hello.lastSent = sent
	if h.Record != "" {
		b.tracked-- // Close no longer waits for this record: see storeClockRecord
	}
}

// resolveQuarantineRequest clears a pending quarantine request if h has delivered it or the node's guard has
// changed. Otherwise the request was made while h was in flight, so it needs another hello. b.mu is held.
func (p *peer) resolveQuarantineRequest(h protocol.Hello, reply protocol.HelloReply) {
	suspect := p.hello.suspectGuard
	if suspect == h.Suspect || suspect != reply.Guard {
		p.hello.suspectGuard = ""
		return
	}
	p.requestQuarantine(suspect, p.hello.suspectIntent)
}

// awaitFirstHellos delays the backend's first attempts until every node has answered a hello,
// or the node timeout for ttl has passed. A node with another configuration must get the chance to
// object before the others grant. It reports false if ctx or b.waits has ended.
func (b *Backend) awaitFirstHellos(ctx context.Context, ttl time.Duration) bool {
	if ctx.Err() != nil || b.waits.Err() != nil {
		return false
	}
	if b.firstHellosAwaited.Load() {
		return true
	}
	b.askedForLock.Store(true)
	b.lockAndReadClock()
	for _, p := range b.peers {
		p.checkAddressIfDue() // before the hello, whose new connection needs no check
	}
	b.startDueHellos()
	b.flushAndUnlock()
	timeout, cancel := context.WithTimeout(ctx, b.cfg.nodeTimeout(ttl, 0))
	defer cancel()
	for _, p := range b.peers {
		select {
		case <-p.hello.firstDone:
		case <-timeout.Done():
		case <-b.waits.Done():
		}
	}
	if ctx.Err() != nil || b.waits.Err() != nil {
		return false // the wait was cut short, so the next caller has to wait too
	}
	b.firstHellosAwaited.Store(true)
	return true
}

// awaitQuorumContacted waits until the first hellos to a quorum of nodes have ended. With TLS,
// behind Sentinel or in a cluster they take many round trips, and the timeout of the request that
// follows allows for only one.
func (b *Backend) awaitQuorumContacted(ctx context.Context) {
	b.lockAndReadClock()
	if b.contacted < b.cfg.Quorum && !b.isClosed() {
		b.startDueHellos()
	}
	b.flushAndUnlock()
	select {
	case <-b.quorumContacted:
	case <-ctx.Done():
	case <-b.closing.Done():
	}
}

// startDueHellos calls startHelloIfDue for every node. b.mu is held.
func (b *Backend) startDueHellos() {
	for _, p := range b.peers {
		p.startHelloIfDue()
	}
}
