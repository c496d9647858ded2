package protocol

import (
	"strconv"
	"strings"
)

// QueueTTL is for how many milliseconds after an Enter its client counts as alive, and its
// queue lasts.
const QueueTTL = 3000

// WaiterDigits is how many hexadecimal digits name a waiter. The ids of its leases begin with
// them.
const WaiterDigits = 24

// The letters of the modes in a place.
const (
	exclusiveLetter = "x"
	sharedLetter    = "s"
)

// Place is a caller in the queue of a name.
type Place struct {
	// Waiter names the caller. Client names its process, in 32 hexadecimal digits.
	Waiter, Client string
	Mode           Mode
	Owner          string
}

// String is the member of the queue's sorted set: waiter, client, x or s, and the owner label
// if there is one, with spaces between them.
func (p Place) String() string {
	mode := " " + exclusiveLetter
	if p.Mode == Shared {
		mode = " " + sharedLetter
	}
	if p.Owner != "" {
		mode += " "
	}
	return p.Waiter + " " + p.Client + mode + p.Owner
}

// ParsePlace reads what String wrote.
func ParsePlace(text string) (Place, bool) {
	f := append(strings.SplitN(text, " ", 4), "")
	if len(f) < 4 {
		return Place{}, false
	}
	p := Place{Waiter: f[0], Client: f[1], Owner: f[3]}
	mode := f[2]
	knownMode := mode == exclusiveLetter || mode == sharedLetter
	if p.Waiter == "" || p.Client == "" || !knownMode {
		return Place{}, false
	}
	if mode == sharedLetter {
		p.Mode = Shared
	}
	return p, true
}

// Wake is what a node publishes to a client when one of its places may take a name. It is
// advice, and grants nothing.
//
// To wake waiters, a node scans the queue from its head, and drops malformed entries and the places of dead
// clients. It wakes a writer at the head if the lock is free, and all readers at the head if the lock is free
// or shared. A client that is not subscribed counts as dead from then on. With more than eight readers, a
// server need not repeat a wake that it has published within the last 250 ms.
type Wake struct {
	Client, Name, Place string
	// Counter is the counter of the name's shard.
	Counter uint64
}

// Queue asks for the queue of a name. It needs no guard, and changes nothing.
type Queue struct {
	Keys Keyspace
	Name string
	// Most limits how many places are read from the head of the queue.
	Most int
	// Peek, unless nil, asks for QueueReply.Peek instead of the list of places.
	Peek *Peek
}

// QueueReply is what a node knows of a queue. Places of dead clients among the first are left out.
type QueueReply struct {
	// Waiting is the length of the queue.
	Waiting int
	// First lists the places at the head of the queue, in order.
	First []Entry
	// Peek is the only field that is set if the Queue had a Peek.
	Peek *PeekReply
}

// Entry is a place with its ticket.
type Entry struct {
	Place
	Ticket uint64
}

// ParseNumber reads a number of the protocol: digits only, below MaxExact.
func ParseNumber(s string) (uint64, bool) {
	if len(s) > 16 || !isDigits(s) {
		return 0, false
	}
	n, err := strconv.ParseUint(s, 10, 64)
	return n, err == nil && n < MaxExact
}
