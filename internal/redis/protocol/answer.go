package protocol

import "time"

// Code says how a node answered an operation. The characters are those that the scripts send.
type Code byte

// The answers.
const (
	// Granted: Acquire or Replace succeeded.
	Granted Code = 'G'
	// Refused: Acquire did not get the lock, and the undo that follows names the holder. It is also the
	// answer for an outdated record.
	Refused Code = 'R'
	// Done: another operation succeeded.
	Done Code = 'Y'
	// Turn: the caller that entered or probed may take the name.
	Turn Code = 'T'
	// Waiting: the name is free, but it is another waiter's turn.
	Waiting Code = 'Q'
	// Held: another lease of this library has the name.
	Held Code = 'H'
	// Broken: a broken lease blocks the name until it expires.
	Broken Code = 'B'
	// Disputed: a lease or record is gone from the node, but not over by a taker's clocks. It blocks the
	// name for the time that is left, and the lease cannot be extended.
	Disputed Code = 'D'
	// Barred: the lease may not be extended, joined or resumed here, because it was broken.
	Barred Code = 'X'
	// Foreign: the key holds a string that this library did not write.
	Foreign Code = 'F'
	// WrongType: the key holds something that is not a string.
	WrongType Code = 'W'
	// Absent: no lease is stored.
	Absent Code = 'A'
	// Stale: the operation was read after Op.Expires.
	Stale Code = 'S'
	// NoGuard: the node does not show the guard that the call expects.
	NoGuard Code = 'N'
	// Failed: the node could not carry it out, or only in part. Answer.Err says why.
	Failed Code = 'E'
)

var codeNames = map[Code]string{
	Granted: "granted", Refused: "refused", Done: "done", Turn: "turn", Waiting: "waiting", Held: "held",
	Broken: "broken", Foreign: "foreign", WrongType: "wrong type", Absent: "absent", Stale: "stale",
	Disputed: "disputed", Barred: "barred", NoGuard: "no guard", Failed: "failed",
}

// String returns the answer's name.
func (c Code) String() string {
	if name, ok := codeNames[c]; ok {
		return name
	}
	return "unknown"
}

// Taken reports whether the answer names something else that has the key.
func (c Code) Taken() bool { return c.Ours() || c == Foreign || c == WrongType }

// Ours reports whether the answer names a lease or record of this library.
func (c Code) Ours() bool { return c == Held || c == Broken || c == Disputed }

// Special holders, which do not identify a single lease.
const (
	// SharedHolder is the value of a name that readers share, and their Answer.Holder.
	SharedHolder = "~readers"
	// SharedHolderV1 is the same in protocol 1. It counts as another client's exclusive lease, but
	// Release removes a reader from it, and Break breaks it.
	SharedHolderV1 = "~shared"
	// KeptHolder is the Answer.Holder of a name that has no lease, but is kept. Release, Inspect
	// and Enter answer Held for it, and no waiter is woken.
	KeptHolder = "~kept"
)

// Answer is a node's answer to one operation.
type Answer struct {
	Code Code
	// Queued is true if others wait (Acquire), or if a waiter was woken (Release).
	Queued bool
	// Kept (Acquire, Raise) is true if the name is kept.
	Kept bool
	// Traced (an exclusive Acquire) is true if the name has a trace of another lease or a record. A grant then
	// counts only after a Raise.
	Traced bool
	// Lapsed (Enter) is true if the client did not count as alive: its entry was missing, had
	// ended or lay too far ahead. Its other places may be gone.
	Lapsed bool
	// Added (Enter) is true if the place was not in the queue.
	Added bool
	// Denied (Failed) is true if the credentials do not allow the operation.
	Denied bool
	// Counter is the counter of the name's shard before the operation, 0 if there is none. It
	// does not include the floor. One that is no whole number below MaxExact − 1 fails the
	// operations that count.
	Counter uint64
	// Ahead (Enter) is the number of places ahead in the queue. The first place is not counted if it belongs
	// to the exclusive holder.
	Ahead int

	// Holder (Held, Broken, Disputed) is the id of the lease, or (Foreign) the SHA-1 of the value.
	Holder string
	// Owner and Token (Held, Broken, Disputed) are what the lease has stored. Readers have neither, but with
	// Op.NameReaders, Owner lists their labels. A separate field would enlarge every answer.
	Owner string
	Token uint64
	// Remaining (Held, Broken, Disputed, Foreign) is in milliseconds, -1 if the key never expires.
	Remaining int64
	// Readers (Held, Broken, Disputed) is the number of shared holders, or 0 for an exclusive lease.
	Readers int
	// Err (Failed) is the node's own text.
	Err string
}

// Reply is a node's reply to a Call.
type Reply struct {
	// Answers has one entry for each operation, in order.
	Answers []Answer
	Trailer
}

// Trailer is a node's report on itself after the operations of a call. It is zero for a call
// that has none. A part that the node refuses to report is zero, too.
type Trailer struct {
	// Time is the node's clock in microseconds since 1970.
	Time int64
	// Guard is what the node shows.
	Guard string
	// Incarnation is master_replid. It is empty for a replica, and with Call.Durable for a node that
	// writes no log.
	Incarnation string
	// Evicted (Call.Evictions) is as in Memory.
	Evicted string
	// NamedAgo (BehindSentinel) is the age of the query in which a majority of the sentinels named this
	// server as the master.
	NamedAgo time.Duration
	// Term is what they said then: see HelloReply.Term.
	Term string
}
