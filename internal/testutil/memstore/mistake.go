package memstore

// Mistake is something that a store may get wrong, and that the conformance suite must notice.
type Mistake string

// The mistakes.
const (
	HeldIgnored      Mistake = "a held name is given to a second holder"
	DropUnchecked    Mistake = "a drop does not ask who holds the name"
	TokenReused      Mistake = "a token is given out twice"
	TokenOnArrival   Mistake = "a waiter keeps the token of its arrival"
	HandleTwice      Mistake = "a handle works twice"
	BreakIgnored     Mistake = "a broken lease is extended"
	PatternIgnored   Mistake = "a list has names that do not match"
	FalseAlarm       Mistake = "a service that is well is found to be ill"
	QueueHidden      Mistake = "who waits is not told"
	LastFirst        Mistake = "the last in the queue is served first"
	ReadersPass      Mistake = "a reader passes a waiting writer"
	PlaceStays       Mistake = "who gives up stays in the queue"
	PlaceRevived     Mistake = "a waiter goes on without its session"
	EndUnheard       Mistake = "nobody hears the end of a session"
	ForeignRemoved   Mistake = "a foreign entry is removed"
	CloseFrees       Mistake = "close frees the names that are held"
	KeptIgnored      Mistake = "a kept name is given out"
	KeptForTheTTL    Mistake = "a name is kept for the TTL of its lease"
	KeptUnlisted     Mistake = "a list lacks the kept names"
	KeptUnbreakable  Mistake = "a name stays kept after a break"
	UnkeepUnchecked  Mistake = "unkeep does not ask who keeps the name"
	UnkeepNeedsLease Mistake = "unkeep does nothing once the lease has ended"
)
