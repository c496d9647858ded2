package client

import (
	"time"

	"example.com/redlock/internal/redis/protocol"
)

// Message is something that an attempt wants of one node. Attempt.Depart makes the operation.
type Message struct {
	Kind protocol.Kind
	// Leave (Release) also leaves the line.
	Leave bool
	Node  int
	// Seq is the round, renewal or release that it belongs to.
	Seq int
	ID  string
	// Token (Raise) is the number to raise to.
	Token uint64
	// UnackedSince (Release) is since when the node owes the answer to something that takes, or zero.
	UnackedSince Instant
}

// EventKind says what happened to an attempt.
type EventKind uint8

// The events.
const (
	// EventBegin is the first event.
	EventBegin EventKind = 1 + iota
	// EventStartRound answers the effect Ready: the round begins.
	EventStartRound
	// EventAnswered: a node answered Ask, and the answer counts.
	EventAnswered
	// EventFailed: it did not. An answer may still follow.
	EventFailed
	// EventDistrusted: what Node has granted may have ended.
	EventDistrusted
	// EventWoken: Node says that it is the caller's turn.
	EventWoken
	// EventReenter: Node may have lost the caller's place.
	EventReenter
	// EventFirstInProcess: the caller is the first of its process in line. It enters again from At on.
	EventFirstInProcess
	// EventLineUnreachable: the first of the process has found the line out of reach since At.
	EventLineUnreachable
	// EventUnsubscribed: the process cannot subscribe at enough nodes.
	EventUnsubscribed
	// EventTimer: the time has moved on, mostly to Attempt.Due.
	EventTimer
	// EventCancel ends the wait. It does not touch a lease.
	EventCancel
	// EventExtend, StopRenewal, Release and Move are what a holder can ask for.
	EventExtend
	EventStopRenewal
	EventRelease
	EventMove
	// EventShutdown: no node will answer any more.
	EventShutdown
)

// Event is what happened to an attempt.
type Event struct {
	Kind EventKind
	// LocalWaiters (Begin, Go) tells that others of the process stand in line for the name.
	LocalWaiters bool
	// Contested (Go) tells that a caller of the process has lately found the name taken.
	Contested bool
	// CannotSubscribe (Go) tells that the process cannot subscribe at enough nodes to stand in line.
	CannotSubscribe bool
	// AfterFailure (Answered, Failed) tells that Ask has failed before.
	AfterFailure bool
	// ByClock (Answered) tells that the node's floor rests on its clock.
	ByClock bool
	// Restart (Answered, with a trailer) names the quarantine of a node that has restarted or lost
	// all its data, and has not voted since. Otherwise it is empty.
	Restart string
	// Node (Distrusted, Woken, Stirred) is the one that it is about.
	Node int
	// At belongs to Leads and CutOff.
	At Instant
	// Blocked (Go) says for each node why it gets no frame, or nil.
	Blocked []*Fault

	Msg    Message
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
	// EffectSend Ask to its node. Each gets an Answered or a Failed.
	EffectSend EffectKind = 1 + iota
	// EffectReady: the attempt waits for Go.
	EffectReady
	// EffectWithdrew: the caller has left a line that is out of reach, or leads nowhere.
	EffectWithdrew

	// EffectWon: the lease is held.
	EffectWon
	// EffectRoundLost: a round outside the line was lost. The Verdict says why.
	EffectRoundLost
	// EffectWaiting: the caller goes on waiting, and there is something to say of it.
	EffectWaiting
	// EffectGaveUp: the Verdict leaves no hope.
	EffectGaveUp
	// EffectLeftLine: the nodes have answered, or are silent, after a Cancel in line.
	EffectLeftLine
	// EffectExtended and NotExtended end a renewal.
	EffectExtended
	EffectNotExtended
	// EffectVanished: Ask.Node lost the lease before its time.
	EffectVanished
	// EffectLost: the lease has ended by itself. Ending says why.
	EffectLost
	// EffectReleased: the release is decided. Ending is zero if all went well.
	EffectReleased
	// EffectMoved: the lease may be taken over by its ID.
	EffectMoved
)

// Effect is what an attempt wants done, or told.
type Effect struct {
	Kind EffectKind
	Msg  Message
}

// FaultKind says why a node gave no answer that counts.
type FaultKind uint8

// The faults.
const (
	// FaultTimeout: it did not answer in time.
	FaultTimeout FaultKind = 1 + iota
	// FaultStalled: it was not asked, because it owes other answers or cannot be greeted.
	FaultStalled
	// FaultDown: the way to it is broken, or it answered with an error.
	FaultDown
	// FaultUnwanted: the attempt no longer wanted to ask.
	FaultUnwanted
	// FaultNotSubscribed: its wakes cannot be heard.
	FaultNotSubscribed
	// FaultChanged: it shows another guard, or another life.
	FaultChanged
	// FaultStale: it read the request after the lease would have ended.
	FaultStale
	// FaultExpired: it granted, but too little of that was left when the round was decided.
	FaultExpired
	// FaultRolledBack: its counter is behind what was seen of it.
	FaultRolledBack
	// FaultClockMoved: its clock has moved, or may have. It votes again after Left.
	FaultClockMoved
	// FaultQuarantined: it votes again after Left.
	FaultQuarantined
	// FaultStuck: it is in a quarantine that no time ends.
	FaultStuck
	// FaultUnfit: it cannot vote as it is set up. Denied: it refused for want of a right.
	FaultUnfit
	FaultDenied
	// FaultMismatch: it has another configuration.
	FaultMismatch
	// FaultClosed: the client is.
	FaultClosed
)

// Fault is why a node gave no answer that counts. It is not changed once it is made.
type Fault struct {
	Kind FaultKind
	Left time.Duration
	// Err says more, for people. It may be nil.
	Err error
}

// SitsOut reports whether the node answers, but sits out some time. f may be nil.
func (f *Fault) SitsOut() bool {
	return f != nil && (f.Kind == FaultClockMoved || f.Kind == FaultQuarantined || f.Kind == FaultStuck)
}
