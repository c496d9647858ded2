package nodemodel

import (
	"strconv"
	"strings"

	"example.com/redlock/internal/protocol"
)

// The fields of the hash of waiters that are no waiter.
const (
	assignedField = "assigned" // to whom the name was handed, of which clients, and with which ticket
	restField     = "rest"     // until when nobody is handed the name, in ms
)

// wait carries out a Wait: the waiter gets the lease, or a place.
func (r *run) wait(op protocol.Op) protocol.Answer {
	r.settle(op.Name)
	if number, ok := r.owned(op.Name, op.ID); ok {
		r.prolong(op.Name, op.ID, op.TTL)
		if op.Place.Ticket > 0 {
			r.noteAssigned(op.Name, op.ID, op.Place.Client, op.Place.Ticket, op.Mode)
		}
		ans := r.granted(op, number)
		if ans.Ticket = op.Place.Ticket; ans.Ticket == 0 {
			_, _, ans.Ticket = r.assigned(op.Name)
		}
		return ans
	}
	ticket := r.enter(op)
	if number := r.serve(op, ""); number > 0 {
		ans := r.granted(op, number)
		ans.Ticket = ticket
		return ans
	}
	ans := r.refuse(op)
	if ans.Code == protocol.Absent {
		ans = protocol.Answer{Code: protocol.Waiting, Token: r.high[strconv.Itoa(protocol.Shard(op.Name))]}
	}
	ans.Ticket, ans.Ahead = ticket, r.node.rank(r.keys(op.Name).line, op.Place.Waiter)
	return ans
}

// enter gives the waiter its place, or renews it, and returns its ticket.
func (r *run) enter(op protocol.Op) uint64 {
	keys, p := r.keys(op.Name), op.Place
	e, stood := r.entry(op.Name, p.Waiter)
	if stood && e.Beat > p.Beat {
		return e.Ticket // a heartbeat from before: what it says is over
	}
	switch {
	case p.Ticket > 0: // as agreed, whatever it was here
		e.Ticket = p.Ticket
	case !stood:
		e.Ticket = r.draw(op)
	}
	e.Waiter, e.Client, e.ID, e.Mode, e.Owner = p.Waiter, p.Client, op.ID, op.Mode, op.Owner
	e.Beat, e.Deadline = p.Beat, r.now/1000+r.call.Life
	r.node.SetScore(keys.line, e.Waiter, e.Ticket)
	r.node.SetField(keys.waiters, e.Waiter, e.String())
	r.node.outlast(keys.line, r.now, r.call.Life)
	r.node.outlast(keys.waiters, r.now, r.call.Life)
	return e.Ticket
}

// draw returns a ticket for a waiter that has none yet: behind all in line, and
// behind the one whose turn it is.
func (r *run) draw(op protocol.Op) uint64 {
	var last uint64
	for _, ticket := range r.node.zsets[r.keys(op.Name).line] {
		last = max(last, ticket)
	}
	_, _, turn := r.assigned(op.Name)
	return min(max(r.proposal(op), last+1, turn+1), protocol.MaxExact-1)
}

// entry returns what the node knows of a waiter in line.
func (r *run) entry(name, waiter string) (protocol.Entry, bool) {
	keys := r.keys(name)
	ticket, ok := r.node.zsets[keys.line][waiter]
	if !ok {
		return protocol.Entry{}, false
	}
	text, _ := r.node.Field(keys.waiters, waiter)
	e, ok := protocol.ParseEntry(waiter, text)
	e.Ticket = ticket
	return e, ok
}

// leave takes a waiter out of the line.
func (r *run) leave(name, waiter string) {
	keys := r.keys(name)
	r.node.deleteMember(keys.line, waiter)
	r.node.deleteField(keys.waiters, waiter)
}

// dropClients takes all waiters of some clients out of the line: nobody listens for them.
// Those that live come back with their next heartbeat.
func (r *run) dropClients(name, clients string) {
	for _, waiter := range r.node.ordered(r.keys(name).line) {
		if e, ok := r.entry(name, waiter); !ok || among(clients, e.Client) {
			r.leave(name, waiter)
		}
	}
}

// among reports whether a client is one of several, which commas separate.
func among(clients, client string) bool {
	return strings.Contains(","+clients+",", ","+client+",")
}

// mostAssigned is how long a list of clients may be, in bytes, before the first is
// forgotten: readers may follow each other without end.
const mostAssigned = 1000

// addClient adds a client to several.
func addClient(clients, client string) string {
	if among(clients, client) {
		return clients
	}
	if len(clients) > mostAssigned {
		_, clients, _ = strings.Cut(clients, ",")
	}
	return clients + "," + client
}

// assigned tells to whom the name was handed last, unless that was given back since.
func (r *run) assigned(name string) (id, clients string, ticket uint64) {
	text, _ := r.node.Field(r.keys(name).waiters, assignedField)
	f := strings.Split(text, " ")
	if len(f) != 3 || f[0] == "" {
		return "", "", 0
	}
	ticket, _ = protocol.ParseNumber(f[2])
	return f[0], f[1], ticket
}

// noteAssigned notes to whom the name was handed. Of those that share it the oldest
// ticket counts, and all clients.
func (r *run) noteAssigned(name, id, client string, ticket uint64, mode protocol.Mode) {
	keys := r.keys(name)
	if mode == protocol.Shared {
		if was, clients, older := r.assigned(name); was == protocol.SharedHolder {
			ticket = min(ticket, older)
			client = addClient(clients, client)
		}
		id = protocol.SharedHolder
	}
	r.node.SetField(keys.waiters, assignedField, id+" "+client+" "+format(ticket))
	r.node.outlast(keys.waiters, r.now, r.call.Life)
}

// settle takes in that a lease that was handed over has run out: whoever had it does
// not listen, or stands still, and the others that wait there with it. Which of those that
// shared it that is, nobody can tell any more.
func (r *run) settle(name string) {
	keys := r.keys(name)
	if _, held := r.node.get(keys.lease, r.now); held {
		return
	}
	if id, clients, _ := r.assigned(name); id != "" {
		r.dropClients(name, clients)
		r.node.deleteField(keys.waiters, assignedField)
	}
}

// serve hands the name over, while it is free for whoever is next: the first in line
// alone, or all readers that lead it. It passes over the waiter but, who yields it.
// It returns the number that the caller of a Wait was given, or 0.
func (r *run) serve(op protocol.Op, but string) (own uint64) {
	for {
		e, ok := r.next(op.Name, but)
		if !ok {
			return own
		}
		if e.Deadline < r.now/1000 {
			r.leave(op.Name, e.Waiter)
			continue
		}
		if _, has := r.owned(op.Name, e.ID); has {
			// It joined the readers, or what it gave back was for an attempt before. To be
			// handed the name it has would cut its lease short.
			r.leave(op.Name, e.Waiter)
			continue
		}
		number, ok := r.number(op)
		if !ok {
			return own
		}
		r.leave(op.Name, e.Waiter)
		self := op.Kind == protocol.Wait && e.Waiter == op.Place.Waiter
		ttl := r.call.Assign
		if self {
			ttl = op.TTL
		}
		r.give(op.Name, e.ID, e.Mode, number, e.Owner, ttl)
		r.noteAssigned(op.Name, e.ID, e.Client, e.Ticket, e.Mode)
		switch {
		case self:
			own = number
		case r.node.listening[e.Client]:
			r.node.pushes = append(r.node.pushes, protocol.Push{
				Client: e.Client, Waiter: e.Waiter, Name: op.Name, ID: e.ID,
				Token: number, ByClock: r.byClock, Beat: e.Beat, Lease: ttl, Time: r.now,
			})
		default:
			r.takeBack(op.Name, e.ID)
			r.dropClients(op.Name, e.Client)
		}
	}
}

// next returns the first in line, if the name is free for it.
func (r *run) next(name, but string) (protocol.Entry, bool) {
	keys := r.keys(name)
	value, held := r.node.get(keys.lease, r.now)
	if held && value.Text != protocol.SharedHolder {
		return protocol.Entry{}, false
	}
	if text, rests := r.node.Field(keys.waiters, restField); !held && rests {
		// Nobody asks for more than a place lives: then the clock went back.
		until, _ := protocol.ParseNumber(text)
		if left := int64(until) - r.now/1000; left > 0 && left <= r.call.Life {
			return protocol.Entry{}, false
		}
		r.node.deleteField(keys.waiters, restField)
	}
	for _, waiter := range r.node.ordered(keys.line) {
		e, ok := r.entry(name, waiter)
		switch {
		case !ok:
			r.leave(name, waiter) // somebody meddled
		case held && e.Mode != protocol.Shared:
			return protocol.Entry{}, false
		case waiter != but:
			return e, true
		}
	}
	return protocol.Entry{}, false
}

// number draws the number of a lease that is handed over.
func (r *run) number(op protocol.Op) (uint64, bool) {
	shard := strconv.Itoa(protocol.Shard(op.Name))
	top, ok := r.counter(shard)
	number := max(top+1, r.proposal(op))
	if !ok || !exact(number) {
		return 0, false
	}
	r.high[shard] = number
	r.node.SetField(r.call.Keys.Tokens(), shard, format(number))
	return number, true
}

// proposal is the number that the caller proposes, or else the node's time.
func (r *run) proposal(op protocol.Op) uint64 {
	if op.Proposal == 0 || !exact(op.Proposal) {
		return uint64(r.now)
	}
	return min(op.Proposal, uint64(r.now)+protocol.ClockSlack*1000)
}

// release carries out a Release.
func (r *run) release(op protocol.Op) protocol.Answer {
	lined := r.lined(op)
	if lined {
		r.settle(op.Name)
	}
	owned, gives, but := r.takeBack(op.Name, op.ID), lined && r.mayGive(), ""
	switch {
	case op.Place.Waiter == "":
	case op.NewID == "":
		r.leave(op.Name, op.Place.Waiter)
	case gives:
		if owned && op.Rest > 0 {
			r.rest(op)
		}
		stands := op
		stands.ID = op.NewID
		r.enter(stands)
		if op.Yield {
			but = op.Place.Waiter
		}
	}
	if gives {
		r.serve(op, but)
	}
	if owned {
		return protocol.Answer{Code: protocol.Done}
	}
	return r.refuse(op)
}

// rest keeps the name from being handed over for a while, if it is free.
func (r *run) rest(op protocol.Op) {
	keys := r.keys(op.Name)
	if _, held := r.node.get(keys.lease, r.now); !held {
		r.node.SetField(keys.waiters, restField, strconv.FormatInt(r.now/1000+op.Rest, 10))
		r.node.outlast(keys.waiters, r.now, r.call.Life)
	}
}

// mayGive reports whether the node may hand names over: whether it shows the guard
// that the caller knows.
func (r *run) mayGive() bool {
	guard, _ := r.node.get(r.call.Keys.Guard(), r.now)
	return r.mayGrant && guard.Text == r.call.Guard && r.node.votes(guard.Text)
}

// Line tells who waits for a name at now, in microseconds since 1970.
func (n *Node) Line(l protocol.Line, now int64) protocol.LineReply {
	n.sweepSets(now)
	line, waiters := l.Keys.Line(l.Name), l.Keys.Waiters(l.Name)
	var reply protocol.LineReply
	for _, waiter := range n.ordered(line) {
		reply.Waiting++
		text, _ := n.Field(waiters, waiter)
		e, ok := protocol.ParseEntry(waiter, text)
		if e.Ticket = n.zsets[line][waiter]; ok && reply.Waiting <= l.Most {
			reply.First = append(reply.First, e)
		}
	}
	return reply
}
