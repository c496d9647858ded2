package redlock

import "example.com/redlock/backend"

// Observer is called for every event in a Locker. It must not block and must not call the Locker.
//
// EventAcquiring, EventAttemptLost, EventAcquired, EventAcquireFailed, EventReleased and EventMoved
// come from the goroutine of the call, so the Observer may run in several goroutines at once. All
// other events come in order from one goroutine. They are dropped if too many wait, except for
// EventLost, EventNodeVoting and EventNodeNotVoting. A lease that Close has not released gets its
// end after Close has returned.
//
// So each wait and each lease has one beginning and one end, which can drive a gauge: see
// backend.EventKind. EventVanished and the other events about nodes and their clocks occur only on Redis.
type Observer func(Event)

// Event is something an operator may want to count.
type Event = backend.Event

// EventKind says what happened.
type EventKind = backend.EventKind

// The events; package backend describes each.
const (
	EventAcquiring       = backend.EventAcquiring
	EventAcquired        = backend.EventAcquired
	EventAcquireFailed   = backend.EventAcquireFailed
	EventAttemptLost     = backend.EventAttemptLost
	EventExtended        = backend.EventExtended
	EventExtendFailed    = backend.EventExtendFailed
	EventLost            = backend.EventLost
	EventReleased        = backend.EventReleased
	EventMoved           = backend.EventMoved
	EventVanished        = backend.EventVanished
	EventNodeVoting      = backend.EventNodeVoting
	EventNodeNotVoting   = backend.EventNodeNotVoting
	EventNodeUp          = backend.EventNodeUp
	EventNodeDown        = backend.EventNodeDown
	EventNodeQuarantined = backend.EventNodeQuarantined
	EventNodeLifted      = backend.EventNodeLifted
	EventNodeRefused     = backend.EventNodeRefused
	EventClockMoved      = backend.EventClockMoved
	EventNodeAccepted    = backend.EventNodeAccepted
	EventSuspended       = backend.EventSuspended
)

// LossReason says in a word why a lease was lost.
type LossReason = backend.LossReason

// The reasons; package backend describes each.
const (
	LossExpired    = backend.LossExpired
	LossRemoved    = backend.LossRemoved
	LossNotRenewed = backend.LossNotRenewed
	LossClosed     = backend.LossClosed
)
