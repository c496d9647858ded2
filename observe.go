package redlock

import "example.com/redlock/backend"

// Observer is called for every event in a Locker. It must not block and must not call the
// Locker. EventAcquired, EventAttemptLost and EventReleased come from the goroutine of the call,
// so the Observer may run in several goroutines at once. All other events come in order from one
// goroutine, and are dropped if too many wait. EventVanished and the events about nodes and their
// clocks occur only on Redis.
type Observer func(Event)

// Event is something an operator may want to count.
type Event = backend.Event

// EventKind says what happened.
type EventKind = backend.EventKind

// The events; package backend describes each.
const (
	EventAcquired        = backend.EventAcquired
	EventAttemptLost     = backend.EventAttemptLost
	EventExtended        = backend.EventExtended
	EventExtendFailed    = backend.EventExtendFailed
	EventLost            = backend.EventLost
	EventReleased        = backend.EventReleased
	EventVanished        = backend.EventVanished
	EventNodeUp          = backend.EventNodeUp
	EventNodeDown        = backend.EventNodeDown
	EventNodeQuarantined = backend.EventNodeQuarantined
	EventNodeLifted      = backend.EventNodeLifted
	EventNodeRefused     = backend.EventNodeRefused
	EventClockMoved      = backend.EventClockMoved
	EventNodeAccepted    = backend.EventNodeAccepted
	EventSuspended       = backend.EventSuspended
)
