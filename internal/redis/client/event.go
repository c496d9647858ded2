package client

import (
	"time"

	"example.com/redlock/internal/redis/protocol"
)

// Ask is something that an attempt wants of one node. Attempt.Depart makes the operation.
type Ask struct {
	Kind protocol.Kind
	// Leave (Release) also leaves the line.
	Leave bool
	Node  int
	// Turn is the round, renewal or release that it belongs to.
	Turn int
	ID   string
	// Token (Raise) is the number to raise to.
	Token uint64
	// Unsure (Release) is since when the node owes the answer to something that takes, or zero.
	Unsure Instant
}

// EventKind says what happened to an attempt.
type EventKind uint8

// The events.
const (
	// Begin is the first event.
	Begin EventKind = 1 + iota
	// Go answers the effect Ready: the round begins.
	Go
	// Answered: a node answered Ask, and the answer counts.
	Answered
	// Failed: it did not. An answer may still follow.
	Failed
	// Distrusted: what Node has granted may have ended.
	Distrusted
	// Woken: Node says that it is the caller's turn.
	Woken
	// Stirred: Node may have lost the caller's place.
	Stirred
	// Leads: the caller is the first of its process in line. It enters again from At on.
	Leads
	// CutOff: the first of the process has found the line out of reach since At.
	CutOff
	// Unsubscribed: the process cannot subscribe at enough nodes.
	Unsubscribed
	// Timer: the time has moved on, mostly to Attempt.Due.
	Timer
	// Cancel ends the wait. It does not touch a lease.
	Cancel
	// Extend, StopRenewal, Release and Move are what a holder can ask for.
	Extend
	StopRenewal
	Release
	Move
	// Shut: no node will answer any more.
	Shut
)

// Event is what happened to an attempt.
type Event struct {
	Kind EventKind
	// Crowded (Begin, Go) tells that others of the process stand in line for the name.
	Crowded bool
	// Contested (Go) tells that a caller of the process has lately found the name taken.
	Contested bool
	// Unheard (Go) tells that the process cannot subscribe at enough nodes to stand in line.
	Unheard bool
	// Again (Answered, Failed) tells that Ask has failed before.
	Again bool
	// ByClock (Answered) tells that the node's floor rests on its clock.
	ByClock bool
	// Restart (Answered, with a trailer) names the quarantine of a node that has restarted or lost
	// all its data, and has not voted since. Otherwise it is empty.
	Restart string
	// Node (Distrusted, Woken, Stirred) is the one that it is about.
	Node int
	// At belongs to Leads and CutOff.
	At Instant
	// Bars (Go) says for each node why it gets no frame, or nil.
	Bars []*Fault

	Ask    Ask
	Answer *protocol.Answer
	Fault  *Fault
	// Sent (Answered, Failed) is when Ask was written. It is zero if the node cannot have read it.
	Sent Instant
	// Lasts (Answered) is how long after Sent the node keeps what it has stored or extended.
	Lasts time.Duration
	// Highest (Answered, Woken) is the larger of the node's counter and its floor.
	Highest uint64
}

// EffectKind says what is to be done, or told.
type EffectKind uint8

// The effects.
const (
	// Send Ask to its node. Each gets an Answered or a Failed.
	Send EffectKind = 1 + iota
	// Ready: the attempt waits for Go.
	Ready
	// Withdrew: the caller has left a line that is out of reach, or leads nowhere.
	Withdrew

	// Won: the lease is held.
	Won
	// RoundLost: a round outside the line was lost. The Verdict says why.
	RoundLost
	// Waits: the caller goes on waiting, and there is something to say of it.
	Waits
	// GaveUp: the Verdict leaves no hope.
	GaveUp
	// Left: the nodes have answered, or are silent, after a Cancel in line.
	Left
	// Extended and NotExtended end a renewal.
	Extended
	NotExtended
	// Vanished: Ask.Node lost the lease before its time.
	Vanished
	// Lost: the lease has ended by itself. Ending says why.
	Lost
	// Released: the release is decided. Ending is zero if all went well.
	Released
	// Moved: the lease may be taken over by its ID.
	Moved
)

// Effect is what an attempt wants done, or told.
type Effect struct {
	Kind EffectKind
	Ask  Ask
}

// FaultKind says why a node gave no answer that counts.
type FaultKind uint8

// The faults.
const (
	// Silent: it did not answer in time.
	Silent FaultKind = 1 + iota
	// Stalled: it was not asked, because it owes other answers or cannot be greeted.
	Stalled
	// Down: the way to it is broken, or it answered with an error.
	Down
	// Unwanted: the attempt no longer wanted to ask.
	Unwanted
	// Deaf: its wakes cannot be heard.
	Deaf
	// Changed: it shows another guard, or another life.
	Changed
	// Stale: it read the request after the lease would have ended.
	Stale
	// Expired: it granted, but too little of that was left when the round was decided.
	Expired
	// WentBack: its counter is behind what was seen of it.
	WentBack
	// Unsteady: its clock has moved, or may have. It votes again after Left.
	Unsteady
	// Quarantined: it votes again after Left.
	Quarantined
	// Stuck: it is in a quarantine that no time ends.
	Stuck
	// Unfit: it cannot vote as it is set up. Denied: it refused for want of a right.
	Unfit
	Denied
	// Mismatch: it has another configuration.
	Mismatch
	// Closed: the client is.
	Closed
)

// Fault is why a node gave no answer that counts. It is not changed once it is made.
type Fault struct {
	Kind FaultKind
	Left time.Duration
	// Err says more, for people. It may be nil.
	Err error
}

// Out reports whether the node answers, but sits out some time. f may be nil.
func (f *Fault) Out() bool {
	return f != nil && (f.Kind == Unsteady || f.Kind == Quarantined || f.Kind == Stuck)
}
