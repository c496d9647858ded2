package client

import (
	"cmp"
	"maps"
	"slices"

	"example.com/redlock/internal/redis/protocol"
)

// waiters indexes the callers of a process that wait in a queue. Usually only the first waiter for each
// lock sends heartbeats, so the load on a node does not grow with the number of waiters.
type waiters struct {
	byName  map[string][]*Attempt // in order of arrival
	byPlace map[string]*Attempt
	// polling is the number of callers that would wait in the queue if the process could subscribe.
	polling int
	// arrivals is how often a caller was added to byName.
	arrivals uint64
}

func newWaiters() waiters {
	return waiters{byName: make(map[string][]*Attempt), byPlace: make(map[string]*Attempt)}
}

func (w *waiters) has(name string) bool { return len(w.byName[name]) > 0 }

// countAhead returns how many of the waiters for a's lock came before a.
func (w *waiters) countAhead(a *Attempt) int {
	index, _ := slices.BinarySearchFunc(w.byName[a.req.Name], a.sched.arrival, func(other *Attempt, arrival uint64) int {
		return cmp.Compare(other.sched.arrival, arrival)
	})
	return index
}

// HasWaiters reports whether some caller waits in the queue or wants to. The host must then subscribe to wakes.
func (m *Machine) HasWaiters() bool { return len(m.waiters.byName) > 0 || m.waiters.polling > 0 }

// updateWaiters updates m.waiters after a step of a. If a lock has a new first waiter, that waiter takes
// over the heartbeats. heartbeatAt is when a's next heartbeat was due before the step.
func (m *Machine) updateWaiters(a *Attempt, heartbeatAt Instant) {
	m.waiters.updatePolling(a)
	m.waiters.updatePlace(a)
	if a.inQueue == a.sched.inQueue {
		return
	}
	a.sched.inQueue = a.inQueue
	queue := m.waiters.byName[a.req.Name]
	index := len(queue)
	if a.inQueue {
		m.waiters.arrivals++
		a.sched.arrival = m.waiters.arrivals
		queue = append(queue, a)
	} else {
		index = m.waiters.countAhead(a)
		queue = slices.Delete(queue, index, index+1)
	}
	if len(queue) == 0 {
		delete(m.waiters.byName, a.req.Name)
		return
	}
	m.waiters.byName[a.req.Name] = queue
	if index == 0 {
		m.post(queue[0], Event{Kind: EventFirstInProcess, At: heartbeatAt})
	}
}

func (w *waiters) updatePolling(a *Attempt) {
	if a.sched.polling {
		w.polling--
	}
	a.sched.polling = a.awaitsSubscription()
	if a.sched.polling {
		w.polling++
	}
}

func (w *waiters) updatePlace(a *Attempt) {
	hasPlace := a.HasPlace()
	switch {
	case hasPlace && !a.sched.hasPlace:
		w.byPlace[a.place] = a
	case !hasPlace && a.sched.hasPlace:
		delete(w.byPlace, a.place)
	}
	a.sched.hasPlace = hasPlace
}

// withdrawFollowers makes the process's other waiters for a lock leave the queue when the first waiter
// has withdrawn. Most of them send no heartbeats, so they would not notice the outage themselves.
func (m *Machine) withdrawFollowers(a *Attempt) {
	if !a.firstInProcess {
		return
	}
	for _, follower := range m.waiters.byName[a.req.Name] {
		m.post(follower, Event{Kind: EventQueueUnreachable, At: a.outageSince})
	}
}

// SetSubscribed records whether the process receives a node's wakes. Without a subscription no caller
// enters a queue there, because the node would consider the process dead.
func (m *Machine) SetSubscribed(now Instant, node int, subscribed bool) {
	l := &m.links[node]
	l.subscribed = subscribed
	l.subscribeFailed = false
	if subscribed {
		m.reenterAll(l, nil)
		m.drain(now)
	}
}

// SubscribeFailed records that subscribing at a node has failed, or hangs. If no quorum is left to
// wake the waiters, they poll. They keep their tickets.
func (m *Machine) SubscribeFailed(now Instant, node int) {
	l := &m.links[node]
	l.subscribeFailed = !l.subscribed
	if len(m.waiters.byName) > 0 && m.cannotSubscribe(now) {
		m.postAll(Event{Kind: EventUnsubscribed})
		m.drain(now)
	}
}

// cannotSubscribe reports whether a quorum votes, but too few of those nodes can wake the process.
func (m *Machine) cannotSubscribe(now Instant) bool {
	voters, subscribed := 0, 0
	for i := range m.links {
		l := &m.links[i]
		if !l.Votes(now) {
			continue
		}
		voters++
		if !l.subscribeFailed {
			subscribed++
		}
	}
	return voters >= m.cfg.Quorum && subscribed < m.cfg.Quorum
}

// reenterAll makes the waiters for all locks enter again at a node that may have lost their places.
// It skips the attempt except, which may be nil.
func (m *Machine) reenterAll(l *Link, except *Attempt) {
	for _, name := range slices.Sorted(maps.Keys(m.waiters.byName)) {
		m.reenter(l, name, except)
	}
}

// reenter is reenterAll for one lock.
func (m *Machine) reenter(l *Link, name string, except *Attempt) {
	for _, a := range m.waiters.byName[name] {
		if a != except {
			m.post(a, Event{Kind: EventReenter, Node: l.node})
		}
	}
}

// reenterIfLost makes the other waiters enter again if the answer to a's Enter shows that the node
// may have dropped their places.
func (m *Machine) reenterIfLost(l *Link, a *Attempt, ans *protocol.Answer) {
	n := &a.nodes[l.node]
	enteredBefore := n.placeConfirmed || n.enterFailed
	switch {
	case ans.Lapsed: // the node considered the whole process dead
		m.reenterAll(l, a)
	case ans.Added && a.firstInProcess && enteredBefore: // this queue expired, while another lock kept the process alive
		m.reenter(l, a.req.Name, a)
	}
}

// HandleWake passes a wake to its waiter. If the place has no waiter any more, it is removed, and
// that wakes the next in the queue.
func (m *Machine) HandleWake(now Instant, node int, w protocol.Wake) {
	switch a := m.waiters.byPlace[w.Place]; {
	case a == nil:
		m.Run(now, node, &StandaloneOp{Op: protocol.Op{Kind: protocol.Release, Name: w.Name, Place: w.Place}})
	case m.links[node].Votes(now) && w.Counter < protocol.MaxExact-1:
		m.step(now, a, &Event{Kind: EventWoken, Node: node, Highest: w.Counter})
		m.drain(now)
	}
}
