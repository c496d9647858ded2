package redisnode

import (
	"context"
	"errors"
	"slices"
	"time"
)

// A pipe whose server stays silent for giveUpAfter is stalled. To its users it has ended: its requests fail, and
// the next request dials. But its socket stays open until a dial succeeds, because a server at its limit of
// clients would give our place to another application. If the late replies arrive first, the pipe is used again.

// maxStall is how long a stalled pipe is kept. It may be dead, and occupy the very place that a new connection
// needs, for example in a proxy.
const maxStall = time.Minute

// errReplaced ends a stalled pipe, and the subscriptions beside it, once there is a new connection.
var errReplaced = errors.New("a new connection has replaced a silent one")

// session is a period in which a pipe takes requests. It is done when the pipe has stalled or ended, and all
// those requests have ended.
type session struct {
	context.Context
	end context.CancelFunc
}

func newSession() *session {
	ctx, end := context.WithCancel(context.Background())
	return &session{ctx, end}
}

// stall fails the pending requests. They stay in the queue, because only they can decode their replies. p.mu is held.
func (p *pipe) stall() {
	if p.retired {
		p.fail(errNoAnswer)
		return
	}
	p.stalled = true
	abandoned, session := slices.Clone(p.pending.all()), p.session
	time.AfterFunc(maxStall, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.session == session {
			p.fail(errNoAnswer)
		}
	})
	go func() {
		defer session.end()
		for _, o := range abandoned {
			o.request.fail(errNoAnswer)
		}
	}()
}

// resumeIfDrained ends a stall once all late replies have been read. p.mu is held.
func (p *pipe) resumeIfDrained() {
	if p.stalled && p.pending.len() == 0 {
		p.stalled = false
		p.session = newSession()
	}
}

// currentSession returns the latest session, and whether it takes requests.
func (p *pipe) currentSession() (s *session, open bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.session, p.isOpen()
}

// isOpen reports whether the pipe takes requests. p.mu is held.
func (p *pipe) isOpen() bool { return p.err == nil && !p.retired && !p.stalled && p.hasSocket() }

func (p *pipe) isStalled() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.stalled
}

// returnTo reports whether the stall of p has ended during a dial. If so, it ends the dial like dialed, but with p.
func (c *reconn) returnTo(p *pipe) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.isOpen() {
		return false
	}
	p.sendAll(c.awaitingDial...)
	c.dialing = false
	c.awaitingDial = nil
	return true
}

// hasSocket reports whether p, which may be nil, is still connected.
func (p *pipe) hasSocket() bool { return p != nil && p.conn.lifetime.Err() == nil }

// watchCommands returns a function that reports whether the connection for commands awaits a reply, and has
// received nothing since this call.
func (c *reconn) watchCommands() (silent func() bool) {
	p := c.lastPipe()
	if p == nil {
		return func() bool { return false }
	}
	before := p.received.Load()
	return func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		return p.pending.len() > 0 && p.received.Load() == before
	}
}
