package client

import (
	"maps"
	"slices"

	"example.com/redlock/internal/redis/protocol"
)

// waiters are the callers of a process that stand in line. Only the first of each name enters
// again and again, so a name costs a node the same however many wait for it.
type waiters struct {
	byName  map[string][]*Attempt // in the order in which they came
	byPlace map[string]*Attempt
	// polling is how many would stand in line if the process could subscribe.
	polling int
}

func newWaiters() waiters {
	return waiters{byName: make(map[string][]*Attempt), byPlace: make(map[string]*Attempt)}
}

// HasWaiters reports whether some caller stands in line or wants to, so that the host is to listen for wakes.
func (c *Machine) HasWaiters() bool { return len(c.waiters.byName) > 0 || c.waiters.polling > 0 }

// updateLines takes in where an attempt stands after a step. beat is when it was to enter next.
func (c *Machine) updateLines(a *Attempt, beat Instant) {
	if a.sched.polling {
		c.waiters.polling--
	}
	a.sched.polling = a.awaitsSubscription()
	if a.sched.polling {
		c.waiters.polling++
	}
	if placed := a.HasPlace(); placed != a.sched.hasPlace {
		if a.sched.hasPlace = placed; placed {
			c.waiters.byPlace[a.place] = a
		} else {
			delete(c.waiters.byPlace, a.place)
		}
	}
	if a.inLine == a.sched.inLine {
		return
	}
	line := c.waiters.byName[a.req.Name]
	at := len(line)
	if a.sched.inLine = a.inLine; a.inLine {
		line = append(line, a)
	} else {
		at = slices.Index(line, a)
		line = slices.Delete(line, at, at+1)
	}
	if len(line) == 0 {
		delete(c.waiters.byName, a.req.Name)
		return
	}
	if c.waiters.byName[a.req.Name] = line; at == 0 {
		c.post(line[0], Event{Kind: EventFirstInProcess, At: beat})
	}
}

// cutOff tells those behind a first waiter that has withdrawn. They would not find out themselves.
func (c *Machine) cutOff(first *Attempt) {
	if !first.firstInProcess {
		return
	}
	for _, a := range c.waiters.byName[first.req.Name] {
		c.post(a, Event{Kind: EventLineUnreachable, At: first.outageSince})
	}
}

// SetSubscribed takes in whether the node's wakes are heard. Nobody enters its lines otherwise: the
// node would take the process for dead.
func (c *Machine) SetSubscribed(now Instant, node int, hears bool) {
	l := &c.links[node]
	l.subscribed, l.subscribeFailed = hears, false
	if hears {
		c.stir(l, nil)
		c.settle(now)
	}
}

// SubscribeFailed takes in that subscribing at a node has failed, or hangs. If no quorum is left to
// wake the waiters, they poll. They keep their tickets.
func (c *Machine) SubscribeFailed(now Instant, node int) {
	l := &c.links[node]
	l.subscribeFailed = !l.subscribed
	if len(c.waiters.byName) > 0 && c.unheard(now) {
		c.postAll(Event{Kind: EventUnsubscribed})
		c.settle(now)
	}
}

// unheard reports whether a quorum votes, but too few of those nodes can wake the process.
func (c *Machine) unheard(now Instant) bool {
	voters, wakers := 0, 0
	for i := range c.links {
		l := &c.links[i]
		if !l.Votes(now) {
			continue
		}
		voters++
		if !l.subscribeFailed {
			wakers++
		}
	}
	return voters >= c.cfg.Quorum && wakers < c.cfg.Quorum
}

// stir has all waiters but one enter again at a node that may have lost their places.
func (c *Machine) stir(l *Link, but *Attempt) {
	for _, name := range slices.Sorted(maps.Keys(c.waiters.byName)) {
		c.stirLine(l, name, but)
	}
}

func (c *Machine) stirLine(l *Link, name string, but *Attempt) {
	for _, a := range c.waiters.byName[name] {
		if a != but {
			c.post(a, Event{Kind: EventReenter, Node: l.node})
		}
	}
}

// recall has other waiters enter again if the answer to an Enter shows that their places may be
// gone. Another name may keep the process alive while the line of this one expires.
func (c *Machine) recall(l *Link, a *Attempt, ans *protocol.Answer) {
	switch at := &a.nodes[l.node]; {
	case ans.Lapsed:
		c.stir(l, a)
	case ans.Added && a.firstInProcess && (at.placeConfirmed || at.enterFailed):
		c.stirLine(l, a.req.Name, a)
	}
}

// HandleWake takes in a wake. A place that nobody needs is left, which wakes the next.
func (c *Machine) HandleWake(now Instant, node int, w protocol.Wake) {
	switch a := c.waiters.byPlace[w.Place]; {
	case a == nil:
		c.Run(now, node, &StandaloneOp{Op: protocol.Op{Kind: protocol.Release, Name: w.Name, Place: w.Place}})
	case c.links[node].Votes(now) && w.Counter < protocol.MaxExact-1:
		c.step(now, a, &Event{Kind: EventWoken, Node: node, Highest: w.Counter})
		c.settle(now)
	}
}
