package redlock

import "example.com/redlock/backend"

// Observer is a function that receives a Locker's events, for example for metrics or traces. It must
// not block or call the Locker, and it must be safe for concurrent use.
//
// EventAcquiring, EventAttemptLost, EventAcquired, EventAcquireFailed, EventFollowed, EventReleased and
// EventMoved are delivered on the goroutine that made the call. EventReleased may come from another goroutine if
// the lease belongs to a set, or if Do releases it and its context has a deadline. All other events
// are delivered in order on a single goroutine. If too many of these are pending, they are dropped,
// except for EventLost, EventNodeVoting, EventNodeNotVoting, EventOverloadBegan and EventOverloadEnded.
//
// Every wait and every lease has exactly one start event and one end event, so you can use them to
// maintain a gauge (see [backend.EventKind]). If a lease is not released before Close
// returns, its end event arrives later. EventVanished occurs only on Redis, as do the events about
// nodes and their clocks other than EventNodeVoting and EventNodeNotVoting.
type Observer func(Event)

// Event tells an [Observer] about something that happened in a Locker. Fields that do not apply to
// an event are zero.
//
// It is an alias of [backend.Event], which has these fields:
//
//	Kind    EventKind       // what happened
//	Name    string          // the name of the lock
//	Node    string          // the node that the event concerns
//	Token   fence.Token     // the lease's fencing token
//	Took    time.Duration   // depends on Kind, for example how long Acquire took
//	Err     error           // the reason for a failure, or further details
//	Held    time.Duration   // how long the lease lasted
//	Loss    LossReason      // why the lease was lost
//	Context context.Context // the caller's values, at the end of a wait or a lease
//	Time    time.Time       // when the wait or the lease ended
type Event = backend.Event

// EventKind identifies the kind of an [Event], such as [EventAcquired] or [EventLost]. It is an
// alias of the string type [backend.EventKind], which describes all values.
type EventKind = backend.EventKind

// These are the kinds of [Event]. See [backend.EventKind] for their meanings.
const (
	EventAcquiring       = backend.EventAcquiring
	EventAcquired        = backend.EventAcquired
	EventAcquireFailed   = backend.EventAcquireFailed
	EventFollowed        = backend.EventFollowed
	EventAttemptLost     = backend.EventAttemptLost
	EventExtended        = backend.EventExtended
	EventExtendFailed    = backend.EventExtendFailed
	EventLost            = backend.EventLost
	EventReleased        = backend.EventReleased
	EventMoved           = backend.EventMoved
	EventOverloadBegan   = backend.EventOverloadBegan
	EventOverloadEnded   = backend.EventOverloadEnded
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

// LossReason identifies why a lease was lost: [LossExpired], [LossRemoved], [LossNotRenewed] or
// [LossClosed]. It is an alias of the string type [backend.LossReason].
type LossReason = backend.LossReason

// These are the reasons for losing a lease. See [backend.LossReason] for their meanings.
const (
	LossExpired    = backend.LossExpired
	LossRemoved    = backend.LossRemoved
	LossNotRenewed = backend.LossNotRenewed
	LossClosed     = backend.LossClosed
)
