package quorum

import (
	"context"
	"errors"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/lockerr"
)

// maxAbandonedPeeks is the number of abandoned requests in flight at which peeks start to avoid a node.
const maxAbandonedPeeks = 4

// peekState keeps frequent peeks from piling up requests at a frozen node, or dials at a dead one. Backend.mu
// guards it.
type peekState struct {
	// abandoned counts the requests in flight whose callers have stopped waiting.
	abandoned int
	// notBefore is the end of the back-off after a request that failed.
	notBefore monotime.Instant
}

// answersPeeks reports whether the node can be expected to answer soon. b.mu is held.
func (p *peer) answersPeeks() bool {
	return p.peeks.abandoned < maxAbandonedPeeks && p.backend.now >= p.peeks.notBefore && p.whyDown() == nil
}

// mayBeUp reports false during the back-off after a hello that has found the node down. b.mu is held.
func (p *peer) mayBeUp() bool { return p.whyDown() == nil || p.backend.now >= p.hello.notBefore }

// ask sends the request to the chosen nodes that have not had it yet. b.mu is held, and Close has not begun.
func (r *peekRound) ask(chosen func(*peer) bool) {
	for i, p := range r.backend.peers {
		if r.nodes[i] == (peekResult{}) && chosen(p) {
			r.nodes[i].pending = true
			r.backend.background.Go(func() { r.record(p, p.sendPeek(r.request)) })
		}
	}
}

// sendPeek waits for the node's reply. b.mu is not held.
func (p *peer) sendPeek(request protocol.Queue) peekResult {
	ctx, cancel := context.WithTimeout(p.backend.ctx, membership.Timeout(p.node))
	defer cancel()
	reply, err := p.node.Queue(ctx, request)
	if call, ok := errors.AsType[*protocol.CallError](err); ok && call.Sent && ctx.Err() == nil {
		reply, err = p.node.Queue(ctx, request) // the first try may only have found a broken connection
	}
	if err != nil {
		return peekResult{err: membership.AsRefusal(err)}
	}
	return peekResult{reply: reply.Peek}
}

// record handles the end of the request to p. b.mu is not held.
func (r *peekRound) record(p *peer, result peekResult) {
	b := r.backend
	b.lockAndReadClock()
	defer b.flushAndUnlock()
	p.peeks.notBefore = 0
	if result.err != nil {
		p.peeks.notBefore = b.now.Add(maxDownBackoff)
	}
	if p.quarantine != nil { // it may have lost the leases, and would not grant a slot that looks free
		result = peekResult{err: lockerr.ErrQuarantined}
	}
	if r.ended {
		p.peeks.abandoned--
	}
	r.nodes[p.Index] = result
	r.changed <- struct{}{}
}

// end abandons the requests that are still in flight. b.mu is held.
func (r *peekRound) end() {
	r.ended = true
	for i, p := range r.backend.peers {
		if r.nodes[i].pending {
			p.peeks.abandoned++
		}
	}
}
