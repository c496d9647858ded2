package sim

import (
	"maps"
	"slices"
	"time"

	"example.com/redlock/internal/core"
	"example.com/redlock/internal/protocol"
)

// listener hears what a node hands to the waiters of a process: quorum/listen.go.
type listener struct {
	// waiters stand in line at the node, or want to, in the order in which they came.
	waiters []*attempt
	// conn counts the connections: what comes over an earlier one is not heard. wanted
	// tells that there is to be one, hears that the node has acknowledged it.
	conn          int
	wanted, hears bool
	lingers       int // counts as attempt timers do
}

// lingerOn is how long a subscription outlives the last waiter.
const lingerOn = 3 * time.Second

// listen has the node listened to for a, which is told once it is.
func (p *peer) listen(a *attempt) {
	p.waiters = append(p.waiters, a)
	p.lingers++
	if !p.wanted {
		p.wanted = true
		p.subscribe()
	}
}

// unlisten tells that a does not wait any more.
func (p *peer) unlisten(a *attempt) {
	p.waiters = slices.DeleteFunc(p.waiters, func(b *attempt) bool { return a == b })
	if len(p.waiters) > 0 {
		return
	}
	p.lingers++
	mine := p.lingers
	p.client.after(lingerOn, func() {
		if p.lingers == mine {
			p.client.counts.add("subscription: given up")
			p.hangUp()
		}
	})
}

// subscribe has the node publish to the process, over a new connection.
func (p *peer) subscribe() {
	c, life := p.client, p.client.life
	p.conn++
	conn := p.conn
	current := func(f func()) func() {
		return func() {
			c.do(life, func() {
				if p.conn == conn {
					f()
				}
			})
		}
	}
	pushes := route{c.index, p.index, toListener}
	sub := &subscription{
		conn:  conn,
		ended: current(p.deaf),
		publish: func(push protocol.Push) {
			c.send(pushes, current(func() { p.pushed(push) }))
		},
	}
	channel := c.channel()
	c.send(route{c.index, p.index, toNode}, func() {
		s := c.servers[p.index]
		if s.down {
			c.after(0, sub.ended)
			return
		}
		s.arrive(func() {
			s.subscribe(channel, sub)
			c.send(pushes, current(p.heard))
		})
	})
	c.after(greetPause, current(func() {
		if !p.hears {
			p.deaf()
		}
	}))
}

// heard is told that the node has acknowledged the subscription: everybody who waits
// asks at once. What was pushed before is lost, and the node may have taken them out of
// the line.
func (p *peer) heard() {
	p.hears = true
	p.client.counts.add("subscription: begun")
	for _, a := range slices.Clone(p.waiters) {
		a.stepLine(core.LineEvent{Kind: core.Stirred, Node: p.index})
	}
}

// deaf is told that the subscription has ended, or came to nothing.
func (p *peer) deaf() {
	c := p.client
	c.counts.either(p.hears, "subscription: broken", "subscription: not to be had")
	p.hears = false
	p.conn++
	conn := p.conn
	c.after(greetPause, func() {
		if p.wanted && p.conn == conn {
			p.subscribe()
		}
	})
}

// hangUp ends the subscription, if there is one.
func (p *peer) hangUp() {
	if !p.wanted {
		return
	}
	c := p.client
	channel, conn := c.channel(), p.conn
	p.wanted, p.hears = false, false
	p.conn++
	s := c.servers[p.index]
	c.send(route{c.index, p.index, toNode}, func() { s.arrive(func() { s.unsubscribe(channel, conn) }) })
}

// pushed takes in that the node has handed a name to a waiter of ours.
func (p *peer) pushed(push protocol.Push) {
	c := p.client
	c.proposer.Saw(push.Token)
	if a := c.recipients[push.Waiter]; a != nil {
		a.pushed(p.index, push, !p.ready || p.quarantine != nil)
		return
	}
	c.handBack(p.index, push)
}

// subscription is the node's end of a connection over which a process listens.
type subscription struct {
	conn    int
	publish func(protocol.Push)
	ended   func() // tells the process
}

// subscribe has the node publish to a channel, unless a later connection is there.
func (s *server) subscribe(channel string, sub *subscription) {
	if old := s.subscriptions[channel]; old == nil || old.conn < sub.conn {
		s.subscriptions[channel] = sub
		s.model.Listen(channel, true)
	}
}

// unsubscribe ends a subscription that the process has ended.
func (s *server) unsubscribe(channel string, conn int) {
	if sub := s.subscriptions[channel]; sub != nil && sub.conn <= conn {
		delete(s.subscriptions, channel)
		s.model.Listen(channel, false)
	}
}

// keepAlive is how long it takes a process, at most, to find out that its subscription
// has ended.
const keepAlive = time.Second

// cut ends the connection over which channel is listened to. The process finds out in
// a while.
func (s *server) cut(channel string) {
	if sub := s.subscriptions[channel]; sub != nil {
		s.unsubscribe(channel, sub.conn)
		s.after(keepAlive/2, sub.ended)
	}
}

// cutAll does so for all.
func (s *server) cutAll() {
	for _, channel := range slices.Sorted(maps.Keys(s.subscriptions)) {
		s.cut(channel)
	}
}
