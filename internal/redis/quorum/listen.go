package quorum

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/nodetext"
	"example.com/redlock/internal/shared/wait"
)

const (
	// lingerTime is how long the subscriptions stay open after the last waiter has left, because another waiter
	// often arrives soon.
	lingerTime = 3 * time.Second
	// maxLinger is how long a stall can keep the subscriptions open without a waiter.
	maxLinger = time.Minute
	// subscribeTimeout is how long waiters stay in the queue while a subscription is neither confirmed nor refused.
	subscribeTimeout = 500 * time.Millisecond
	// refusedSubscribeBackoff limits the load on a server that refuses SUBSCRIBE, because best effort may use such
	// a server permanently.
	refusedSubscribeBackoff = 10 * time.Second
)

// listener is the state of the backend's subscriptions to wake-up messages, one at each node. Backend.mu guards it.
type listener struct {
	// wanted is set while the machine has waiters.
	wanted bool
	// cancel ends the subscriptions. It is nil while there are none.
	cancel context.CancelFunc
	// linger runs stopListening, lingerTime after the last waiter has left.
	linger *time.Timer
}

// setListening subscribes at all nodes when the first waiter comes, and unsubscribes a while
// after the last has left. b.mu is held.
func (b *Backend) setListening(wanted bool) {
	l := &b.listener
	if wanted == l.wanted || b.isClosed() {
		return
	}
	l.wanted = wanted
	if !wanted {
		b.linger(maxLinger)
		return
	}
	stopTimer(&l.linger)
	if l.cancel != nil {
		return // the subscriptions of an earlier waiter still run
	}
	ctx, cancel := context.WithCancel(b.ctx)
	l.cancel = cancel
	for _, p := range b.peers {
		b.background.Go(func() { p.keepListening(ctx) })
	}
}

// linger closes the subscriptions after lingerTime. While the nodes are stalled it keeps them open, for up to limit
// in total, because callers leave the queue during a stall and return afterwards, when a server at its connection
// limit would not let them subscribe again. b.mu is held.
func (b *Backend) linger(limit time.Duration) {
	stalledBefore := b.subscriptionsStalled()
	b.startTimer(&b.listener.linger, lingerTime, func() {
		if limit > lingerTime && (stalledBefore || b.subscriptionsStalled()) {
			b.linger(limit - lingerTime)
		} else {
			b.stopListening()
		}
	})
}

// subscriptionsStalled reports whether there is an outage in which a node that is down has kept its subscription.
// b.mu is held.
func (b *Backend) subscriptionsStalled() bool {
	return b.knowsOutage(nil) && slices.ContainsFunc(b.peers, func(p *peer) bool { return p.whyDown() != nil && p.subscribeErr == nil })
}

// stopListening ends the subscriptions. b.mu is held.
func (b *Backend) stopListening() {
	l := &b.listener
	l.cancel()
	l.cancel = nil
	for _, p := range b.peers {
		p.subscribeErr = nil
		b.machine.SetSubscribed(b.now, p.Index, false)
	}
}

// keepListening keeps a subscription at the node until ctx ends. It subscribes again, after a
// back-off, whenever one fails or is cut. While the node's hellos fail, it leaves the dialling to them.
func (p *peer) keepListening(ctx context.Context) {
	b := p.backend
	failingSince := time.Now()
	for retries := 0; ctx.Err() == nil; retries++ {
		if err := p.whyNotSubscribe(); err != nil {
			p.handleUnsubscribed(ctx, err, retries)
			wait.Sleep(ctx, wait.Backoff(retries, minDownBackoff, maxDownBackoff))
			failingSince = time.Now()
			continue
		}
		tryCtx, endTry := context.WithCancel(ctx)
		timeout := time.AfterFunc(subscribeTimeout, func() { p.handleSubscribeTimeout(tryCtx) })
		var subscribed bool
		var next time.Time // the earliest time for another subscription
		ready := func() {
			subscribed = true
			next = p.handleSubscribed(ctx)
		}
		err := p.node.Listen(ctx, b.keys, b.id, ready, p.handleWake)
		timeout.Stop()
		endTry() // the timer may have fired already
		// One of many brief subscriptions counts as a failure.
		if subscribed && !time.Now().Before(next) {
			retries = 0
		}
		p.handleUnsubscribed(ctx, err, retries)
		if retries == 0 {
			failingSince = time.Now()
		}
		backoff := wait.Backoff(retries, minDownBackoff, maxDownBackoff)
		if failed, ok := errors.AsType[*protocol.CallError](err); ok && failed.Denied && retries > 0 && b.cfg.BestEffort {
			backoff = refusedSubscribeBackoff
		} else if isThrottled(err) { // leave the limited logins to holders, because waiters can poll
			backoff = refusedBackoff
		}
		wait.Sleep(ctx, max(backoff, wait.LastingBackoff(time.Since(failingSince)), time.Until(next)))
	}
}

// whyNotSubscribe returns why the node's last hello has failed, or that it keeps dropping connections, or nil. b.mu is
// not held.
func (p *peer) whyNotSubscribe() error {
	p.backend.mu.Lock()
	defer p.backend.mu.Unlock()
	switch {
	case p.hello.failingSince != 0:
		return cmp.Or(p.refusal, p.lastErr)
	case p.drops.delaysSubscription():
		return errKeepsDropping
	}
	return nil
}

// handleSubscribed tells the machine that the node's wake-up messages arrive from now on. Like the two
// functions below, it ignores a subscription whose ctx has ended: a newer one may be running. It returns the
// earliest time for another subscription.
func (p *peer) handleSubscribed(ctx context.Context) (next time.Time) {
	b := p.backend
	b.lockAndReadClock()
	defer b.flushAndUnlock()
	if ctx.Err() != nil {
		return next
	}
	p.subscribeErr = nil
	p.drops.subscriptions.Record()
	b.machine.SetSubscribed(b.now, p.Index, true)
	return p.drops.subscriptions.Next()
}

// handleUnsubscribed tells the machine that a subscription has ended with err, or could not be established. retries
// counts the consecutive failures before this one. Waiters stay in the queue after the first failure, because
// resubscribing usually succeeds immediately.
func (p *peer) handleUnsubscribed(ctx context.Context, err error, retries int) {
	b := p.backend
	b.lockAndReadClock()
	defer b.flushAndUnlock()
	if ctx.Err() != nil {
		return
	}
	p.subscribeErr = err
	p.drops.unsubscribed = b.now
	if retries == 0 {
		b.machine.SetSubscribed(b.now, p.Index, false)
		return
	}
	nodeUp := p.link.Ready() && p.lastErr == nil // markDown reports a node that is down
	if retries == 1 && nodeUp {
		b.cfg.Logger.Warn(nodetext.LogNoPush,
			"node", p.node.Name(), "err", err)
	}
	b.machine.SubscribeFailed(b.now, p.Index)
}

// handleSubscribeTimeout tells the machine that a subscription should have begun by now. The machine ignores
// this if the subscription has begun.
func (p *peer) handleSubscribeTimeout(ctx context.Context) {
	b := p.backend
	b.lockAndReadClock()
	defer b.flushAndUnlock()
	if ctx.Err() == nil {
		b.machine.SubscribeFailed(b.now, p.Index)
	}
}

// handleWake gives the machine a wake-up message that the node has pushed.
func (p *peer) handleWake(w protocol.Wake) {
	b := p.backend
	b.lockAndReadClock()
	b.machine.HandleWake(b.now, p.Index, w)
	b.flushAndUnlock()
}
