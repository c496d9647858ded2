package nodemodel

import (
	"strings"

	"example.com/redlock/internal/redis/protocol"
)

// queueKey returns the key of the name's queue, after deleting the queue if it has expired.
func (r *run) queueKey() string {
	key := r.call.Keys.Queue(r.op.Name)
	r.node.expire(key, r.now)
	return key
}

// isOpen reports whether a lease of the mode can be granted: the key has room and is not kept.
func (r *run) isOpen(mode protocol.Mode) bool { return r.vacant(mode) && !r.kept() }

// parseLiveEntry parses a queue entry, and reports whether its client is still registered. A
// registration that expires too far in the future predates a backward clock jump, and is ignored.
func (n *Node) parseLiveEntry(keys protocol.Keyspace, member string, now int64) (protocol.Place, bool) {
	p, ok := protocol.ParsePlace(member)
	until, known := n.members(keys.Clients(), now)[p.Client]
	left := int64(until) - now/1000
	return p, ok && known && left >= 0 && left <= protocol.QueueTTL+protocol.ClockSlack
}

func (r *run) enter() protocol.Answer {
	queue := r.queueKey()
	place, registered := r.node.parseLiveEntry(r.call.Keys, r.op.Place, r.now)
	if place.Client == "" {
		return failed("bad place")
	}
	renewed := r.renew(place.Client, registered)
	if !renewed || !r.node.fitsZset(queue, r.now) {
		return protocol.Answer{Code: protocol.WrongType}
	}
	_, wasQueued := r.position(r.op.Place)
	r.node.SetScore(queue, r.op.Place, r.op.Ticket)
	r.node.SetExpiry(queue, r.ms()+protocol.QueueTTL)

	_, first := r.firstLive(0)
	if first.Mode == protocol.Shared || place.Mode == protocol.Shared {
		r.firstWriter() // removes dead writers, which would block the readers behind them
	}
	if r.vacant(protocol.Exclusive) || r.dropped {
		r.wake(r.op.Place)
	}

	a := r.holder()
	// wake may have removed this entry too, if its client is not subscribed.
	ahead, queued := r.position(r.op.Place)
	switch {
	case queued && r.hasTurn(place.Mode, ahead):
		a = protocol.Answer{Code: protocol.Turn}
	case a.Code == protocol.Absent:
		a.Code = protocol.Waiting
	case ahead > 0 && a.Code != protocol.Foreign && strings.HasPrefix(a.Holder, first.Waiter):
		ahead--
	}
	a.Ahead = ahead
	a.Lapsed = !registered
	a.Added = !wasQueued
	a.Counter, _ = r.counter()
	return a
}

// hasTurn reports whether the caller may acquire the name now, given how many waiters are ahead.
func (r *run) hasTurn(mode protocol.Mode, ahead int) bool {
	if !r.isOpen(mode) {
		return false
	}
	onlyReadersAhead := mode == protocol.Shared && !r.writerAhead()
	return onlyReadersAhead || ahead == 0
}

func (r *run) probe() protocol.Answer {
	a := r.holder()
	if !r.isOpen(r.op.Mode) {
		return a
	}
	switch {
	case !r.hasWaiterAhead():
		a = protocol.Answer{Code: protocol.Turn}
	case a.Code == protocol.Absent:
		a.Code = protocol.Waiting
	}
	if r.dropped {
		r.wake("")
	}
	return a
}

// hasWaiterAhead reports whether a new caller would have to queue behind a subscribed waiter.
func (r *run) hasWaiterAhead() bool {
	if r.op.Mode == protocol.Shared {
		_, found := r.firstWriter()
		return found
	}
	for {
		member, p := r.firstLive(0)
		if member == "" || r.listens(p.Client) {
			return member != ""
		}
	}
}

// position returns how many entries precede member, and whether member is in the queue.
func (r *run) position(member string) (ahead int, queued bool) {
	queue := r.queueKey()
	if ticket, queued := r.node.members(queue, r.now)[member]; queued {
		return r.node.rank(queue, member, ticket), true
	}
	return 0, false
}

// renew registers the client for QueueTTL, and returns false if the key has the wrong type. Adding
// a client also removes the expired ones.
func (r *run) renew(client string, registered bool) bool {
	clients, until := r.call.Keys.Clients(), r.ms()+protocol.QueueTTL
	if !r.node.fitsZset(clients, r.now) {
		return false
	}
	r.node.SetScore(clients, client, uint64(until))
	r.node.SetExpiry(clients, until)
	if !registered {
		r.node.deleteBelow(clients, uint64(r.ms()))
	}
	return true
}

// leave removes the caller's queue entry, and reports whether it existed and was a writer's.
func (r *run) leave() (left, writer bool) {
	if r.op.Place == "" || !r.node.deleteMember(r.queueKey(), r.op.Place) {
		return false, false
	}
	p, ok := protocol.ParsePlace(r.op.Place)
	return true, ok && p.Mode == protocol.Exclusive
}

// firstLive returns the first live entry at or after rank, or "". It removes the dead ones it passes.
func (r *run) firstLive(rank int) (member string, p protocol.Place) {
	for queue := r.queueKey(); rank < len(r.node.ordered(queue)); {
		member := r.node.ordered(queue)[rank]
		if p, live := r.node.parseLiveEntry(r.call.Keys, member, r.now); live {
			return member, p
		}
		r.dropped = r.node.deleteMember(queue, member)
	}
	return "", protocol.Place{}
}

// firstWriter returns the rank of the first subscribed writer, and removes dead writers before it.
func (r *run) firstWriter() (rank int, found bool) {
	for queue := r.queueKey(); rank < len(r.node.ordered(queue)); {
		member := r.node.ordered(queue)[rank]
		p, live := r.node.parseLiveEntry(r.call.Keys, member, r.now)
		switch {
		case p.Client == "" || p.Mode == protocol.Shared:
			rank++
		case live && r.listens(p.Client):
			return rank, true
		default:
			r.dropped = r.node.deleteMember(queue, member)
		}
	}
	return 0, false
}

// writerAhead reports whether a live writer is ahead of the caller in the queue.
func (r *run) writerAhead() bool {
	writer, found := r.firstWriter()
	ahead, queued := r.position(r.op.Place)
	if !found {
		return false
	}
	return !queued || writer < ahead
}

// wake notifies the writer or the readers at the front of the queue, and reports whether there were
// any. The entry except counts as notified without a message.
func (r *run) wake(except string) bool {
	for woken := 0; ; {
		member, p := r.firstLive(woken)
		writer := p.Mode == protocol.Exclusive
		writerBehindReaders := writer && woken > 0
		if member == "" || !r.isOpen(p.Mode) || writerBehindReaders {
			return woken > 0
		}
		heard := member == except || r.publish(member, p)
		if !heard {
			continue // firstLive removes the entry
		}
		if writer {
			return true
		}
		woken++
	}
}

// listens reports whether the client is subscribed. If it is not, its registration is removed.
func (r *run) listens(client string) bool {
	if !r.node.listening[client] {
		r.node.deleteMember(r.call.Keys.Clients(), client)
	}
	return r.node.listening[client]
}

// publish sends a wake-up message to a waiter, and reports whether its client is subscribed.
func (r *run) publish(member string, p protocol.Place) bool {
	if !r.listens(p.Client) {
		return false
	}
	counter, _ := r.counter()
	r.node.wakes = append(r.node.wakes, protocol.Wake{Client: p.Client, Name: r.op.Name, Place: member, Counter: counter})
	return true
}

// Queue lists the waiters for a name at now, in microseconds since 1970.
func (n *Node) Queue(q protocol.Queue, now int64) protocol.QueueReply {
	if q.Peek != nil {
		return protocol.QueueReply{Peek: n.peek(q, now)}
	}
	queue := q.Keys.Queue(q.Name)
	tickets := n.members(queue, now)
	reply := protocol.QueueReply{Waiting: len(tickets)}
	for _, member := range n.ordered(queue)[:max(0, min(q.Most, len(tickets)))] {
		if p, live := n.parseLiveEntry(q.Keys, member, now); live {
			reply.First = append(reply.First, protocol.Entry{Place: p, Ticket: tickets[member]})
		} else {
			reply.Waiting--
		}
	}
	return reply
}
