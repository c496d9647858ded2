package nodemodel

import (
	"strings"

	"example.com/redlock/internal/redis/protocol"
)

// queueKey is the key of the name's queue, which is gone if it has expired.
func (r *run) queueKey() string {
	key := r.call.Keys.Queue(r.op.Name)
	r.node.expire(key, r.now)
	return key
}

// open reports whether the name is free, or for a reader shared. A kept name is neither.
func (r *run) open(mode protocol.Mode) bool { return r.vacant(mode) && !r.kept() }

// living takes a member of a queue apart, and reports whether it is the place of a living client.
// An entry that lies too far ahead is from before the clock went back.
func (n *Node) living(keys protocol.Keyspace, member string, now int64) (protocol.Place, bool) {
	p, ok := protocol.ParsePlace(member)
	until, known := n.members(keys.Clients(), now)[p.Client]
	left := int64(until) - now/1000
	return p, ok && known && left >= 0 && left <= protocol.QueueTTL+protocol.ClockSlack
}

func (r *run) enter() protocol.Answer {
	queue := r.queueKey()
	place, lived := r.node.living(r.call.Keys, r.op.Place, r.now)
	if place.Client == "" {
		return failed("bad place")
	}
	renewed := r.renew(place.Client, lived)
	if !renewed || !r.node.fitsZset(queue, r.now) {
		return protocol.Answer{Code: protocol.WrongType}
	}
	_, stood := r.position(r.op.Place)
	r.node.SetScore(queue, r.op.Place, r.op.Ticket)
	r.node.SetEnd(queue, r.ms()+protocol.QueueTTL)

	_, first := r.next(0)
	if first.Mode == protocol.Shared || place.Mode == protocol.Shared {
		r.firstWriter() // a dead writer holds up the readers behind it
	}
	if r.vacant(protocol.Exclusive) || r.dropped {
		r.wake(r.op.Place)
	}

	a := r.holder()
	// The place is gone if its own client turned out not to listen.
	ahead, stands := r.position(r.op.Place)
	switch {
	case stands && r.hasTurn(place.Mode, ahead):
		a = protocol.Answer{Code: protocol.Turn}
	case a.Code == protocol.Absent:
		a.Code = protocol.Waiting
	case ahead > 0 && a.Code != protocol.Foreign && strings.HasPrefix(a.Holder, first.Waiter):
		ahead--
	}
	a.Ahead = ahead
	a.Lapsed = !lived
	a.Added = !stood
	a.Counter, _ = r.counter()
	return a
}

// hasTurn reports whether the operation's place, with so many ahead of it, may acquire the name now.
func (r *run) hasTurn(mode protocol.Mode, ahead int) bool {
	if !r.open(mode) {
		return false
	}
	onlyReadersAhead := mode == protocol.Shared && !r.writerAhead()
	return onlyReadersAhead || ahead == 0
}

func (r *run) probe() protocol.Answer {
	a := r.holder()
	if !r.open(r.op.Mode) {
		return a
	}
	switch {
	case !r.awaited():
		a = protocol.Answer{Code: protocol.Turn}
	case a.Code == protocol.Absent:
		a.Code = protocol.Waiting
	}
	if r.dropped {
		r.wake("")
	}
	return a
}

// awaited reports whether a waiter that listens comes before a newcomer.
func (r *run) awaited() bool {
	if r.op.Mode == protocol.Shared {
		_, found := r.firstWriter()
		return found
	}
	for {
		member, p := r.next(0)
		if member == "" || r.listens(p.Client) {
			return member != ""
		}
	}
}

// position returns how many stand before a member of the queue, and whether it is one.
func (r *run) position(member string) (ahead int, stands bool) {
	queue := r.queueKey()
	if ticket, stands := r.node.members(queue, r.now)[member]; stands {
		return r.node.rank(queue, member, ticket), true
	}
	return 0, false
}

// renew lets the client live for QueueTTL, and reports whether the key allows that. The set grows
// only by a client that did not live, so that one removes the clients whose time is over.
func (r *run) renew(client string, lived bool) bool {
	clients, until := r.call.Keys.Clients(), r.ms()+protocol.QueueTTL
	if !r.node.fitsZset(clients, r.now) {
		return false
	}
	r.node.SetScore(clients, client, uint64(until))
	r.node.SetEnd(clients, until)
	if !lived {
		r.node.deleteBelow(clients, uint64(r.ms()))
	}
	return true
}

// leave removes the operation's place. It reports whether that was there, and a writer's.
func (r *run) leave() (left, writer bool) {
	if r.op.Place == "" || !r.node.deleteMember(r.queueKey(), r.op.Place) {
		return false, false
	}
	p, ok := protocol.ParsePlace(r.op.Place)
	return true, ok && p.Mode == protocol.Exclusive
}

// next returns the first living place from a rank on, or no member. It drops the others on its way.
func (r *run) next(rank int) (member string, p protocol.Place) {
	for queue := r.queueKey(); rank < len(r.node.ordered(queue)); {
		member := r.node.ordered(queue)[rank]
		if p, lives := r.node.living(r.call.Keys, member, r.now); lives {
			return member, p
		}
		r.dropped = r.node.deleteMember(queue, member)
	}
	return "", protocol.Place{}
}

// firstWriter returns the rank of the first writer that listens. It drops the dead writers before it.
func (r *run) firstWriter() (rank int, found bool) {
	for queue := r.queueKey(); rank < len(r.node.ordered(queue)); {
		member := r.node.ordered(queue)[rank]
		p, lives := r.node.living(r.call.Keys, member, r.now)
		switch {
		case p.Client == "" || p.Mode == protocol.Shared:
			rank++
		case lives && r.listens(p.Client):
			return rank, true
		default:
			r.dropped = r.node.deleteMember(queue, member)
		}
	}
	return 0, false
}

// writerAhead reports whether a writer of a living client stands before the operation's place.
func (r *run) writerAhead() bool {
	writer, found := r.firstWriter()
	ahead, stands := r.position(r.op.Place)
	if !found {
		return false
	}
	return !stands || writer < ahead
}

// wake wakes the first writer, or the readers that lead, and reports whether there was one. The
// place except needs no message.
func (r *run) wake(except string) bool {
	for woken := 0; ; {
		member, p := r.next(woken)
		writer := p.Mode == protocol.Exclusive
		writerBehindReaders := writer && woken > 0
		if member == "" || !r.open(p.Mode) || writerBehindReaders {
			return woken > 0
		}
		heard := member == except || r.publish(member, p)
		if !heard {
			continue // next drops the place
		}
		if writer {
			return true
		}
		woken++
	}
}

// listens reports whether a client does. If not, it is dead from then on.
func (r *run) listens(client string) bool {
	if !r.node.listening[client] {
		r.node.deleteMember(r.call.Keys.Clients(), client)
	}
	return r.node.listening[client]
}

// publish wakes a place, and reports whether its client listens.
func (r *run) publish(member string, p protocol.Place) bool {
	if !r.listens(p.Client) {
		return false
	}
	counter, _ := r.counter()
	r.node.wakes = append(r.node.wakes, protocol.Wake{Client: p.Client, Name: r.op.Name, Place: member, Counter: counter})
	return true
}

// Line lists who waits for a name at now, in microseconds since 1970.
func (n *Node) Line(l protocol.Line, now int64) protocol.LineReply {
	if l.Peek != nil {
		return protocol.LineReply{Peek: n.peek(l, now)}
	}
	queue := l.Keys.Queue(l.Name)
	tickets := n.members(queue, now)
	reply := protocol.LineReply{Waiting: len(tickets)}
	for _, member := range n.ordered(queue)[:max(0, min(l.Most, len(tickets)))] {
		if p, lives := n.living(l.Keys, member, now); lives {
			reply.First = append(reply.First, protocol.Entry{Place: p, Ticket: tickets[member]})
		} else {
			reply.Waiting--
		}
	}
	return reply
}
