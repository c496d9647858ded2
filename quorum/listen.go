package quorum

import (
	"context"
	"time"

	"example.com/redlock/internal/redis/protocol"
)

// lingerOn is how long the subscriptions outlive the last waiter: another often follows.
const lingerOn = 3 * time.Second

// subscribeWithin is how long waiters stay in line for a subscription that neither begins nor fails.
const subscribeWithin = 500 * time.Millisecond

// listener hears the wakes of this process, by one subscription at each node.
type listener struct {
	wanted bool
	// hangUp ends the subscriptions, and is nil without any. linger does so later.
	hangUp context.CancelFunc
	linger *time.Timer
}

// listenWhile has the nodes listened to while that is wanted. The lock is held.
func (b *Backend) listenWhile(wanted bool) {
	l := &b.listener
	if wanted == l.wanted || b.isClosed() {
		return
	}
	if l.wanted = wanted; !wanted {
		l.linger = time.AfterFunc(lingerOn, b.stopListening)
		return
	}
	if stopTimer(&l.linger); l.hangUp != nil {
		return
	}
	ctx, hangUp := context.WithCancel(b.ctx)
	l.hangUp = hangUp
	for _, p := range b.peers {
		b.watching.Go(func() { p.keepListening(ctx) })
	}
}

func (b *Backend) stopListening() {
	now := b.lock()
	defer b.unlock()
	l := &b.listener
	if l.wanted || l.hangUp == nil {
		return
	}
	l.hangUp()
	l.hangUp = nil
	for _, p := range b.peers {
		p.deafErr = nil
		b.client.SetSubscribed(now, p.Index, false)
	}
}

// keepListening subscribes, and again whenever the subscription has ended, until ctx ends.
func (p *peer) keepListening(ctx context.Context) {
	for failures := 0; ctx.Err() == nil; failures++ {
		hangs := time.AfterFunc(subscribeWithin, func() { p.hangs(ctx) })
		err := p.node.Listen(ctx, p.backend.keys, p.backend.id, func() {
			failures = 0
			p.listens(ctx, true, nil, 0)
		}, p.woken)
		hangs.Stop()
		p.listens(ctx, false, err, failures)
		select {
		case <-time.After(pauseAfter(failures)):
		case <-ctx.Done():
		}
	}
}

// listens takes in that the subscription has begun, or has ended after so many that failed.
func (p *peer) listens(ctx context.Context, hears bool, err error, failures int) {
	b := p.backend
	now := b.lock()
	defer b.unlock()
	if ctx.Err() != nil {
		return
	}
	if failures == 1 && p.link.Ready() && p.lastErr == nil { // a node that is down is told of elsewhere
		b.cfg.Logger.Warn("redlock: no push messages from a node: callers of other processes that wait there come first",
			"node", p.node.Name(), "err", err)
	}
	p.deafErr = err
	if failures == 0 { // a subscription that was cut is mostly back at once
		b.client.SetSubscribed(now, p.Index, hears)
	} else {
		b.client.SubscribeFailed(now, p.Index)
	}
}

// hangs takes in that a subscription should have begun by now.
func (p *peer) hangs(ctx context.Context) {
	b := p.backend
	now := b.lock()
	defer b.unlock()
	if ctx.Err() == nil {
		b.client.SubscribeFailed(now, p.Index)
	}
}

func (p *peer) woken(w protocol.Wake) {
	b := p.backend
	b.client.HandleWake(b.lock(), p.Index, w)
	b.unlock()
}
