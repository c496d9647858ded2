package backend

import (
	"time"

	"example.com/redlock/fence"
)

// EventKind says what happened.
//
// Each wait begins with EventAcquiring, and has exactly one end: EventAcquired or EventAcquireFailed.
// Each lease begins with EventAcquired, and has exactly one end: EventReleased, EventMoved or EventLost.
// An end never comes before its beginning.
type EventKind string

// The events.
const (
	// EventAcquiring: a call of Acquire, TryAcquire or Resume has passed the checks of its arguments.
	// AcquireAll makes one such call for each name that it gets to.
	EventAcquiring EventKind = "acquiring"
	// EventAcquired: a lease was taken; Took is the whole of Acquire. The call can still fail, if its
	// minimum hold cannot be stored or Close has begun. It releases the lease then.
	EventAcquired EventKind = "acquired"
	// EventAcquireFailed: the call has ended without a lease, after Took; Err says why.
	EventAcquireFailed EventKind = "acquire failed"
	// EventAttemptLost: one attempt failed; Err says why. Acquire may go on.
	EventAttemptLost EventKind = "attempt lost"
	// EventExtended: a lease was extended by a quorum.
	EventExtended EventKind = "extended"
	// EventExtendFailed: an extension found no quorum. It is tried again
	// while the lease is valid.
	EventExtendFailed EventKind = "extend failed"
	// EventLost: a lease ended by itself; Loss and Err say why. A Release that follows has no event.
	EventLost EventKind = "lost"
	// EventReleased: a lease was given back; Err is what Release returned, and Took how long it took.
	// Loss is set if the release has found that the store no longer had the lease.
	EventReleased EventKind = "released"
	// EventMoved: Handle has moved a lease out of this process.
	EventMoved EventKind = "moved"
	// EventVanished: a node lost a lease before its time.
	EventVanished EventKind = "vanished"
	// EventNodeVoting and EventNodeNotVoting: a node can give this client its vote, or cannot for
	// whatever reason. One of them follows the first contact with the node, and one each change that
	// a request shows. So an idle client learns nothing. After Close no node votes. PostgreSQL, etcd
	// and ZooKeeper each count as one node.
	EventNodeVoting    EventKind = "node voting"
	EventNodeNotVoting EventKind = "node not voting"
	// EventNodeUp and EventNodeDown: a node began or ceased to answer.
	EventNodeUp   EventKind = "node up"
	EventNodeDown EventKind = "node down"
	// EventNodeQuarantined: a node may have forgotten leases, because it
	// restarted, lost its data, was given other data or its clock moved, and does not vote for
	// another Took; Err is an ErrQuarantined that says more.
	EventNodeQuarantined EventKind = "node quarantined"
	// EventNodeLifted: the quarantine of a node is over, and it votes again. Err,
	// if any, says that its counters now rest on its clock.
	EventNodeLifted EventKind = "node lifted"
	// EventNodeRefused: a node does not vote; Err says why: an ErrMismatch, an
	// *UnfitError, a *ClockError, or that it has an outdated configuration.
	EventNodeRefused EventKind = "node refused"
	// EventClockMoved: the clock of a node moved by Took, at least, and the node
	// does not vote until it has been steady for the longest lease, or its
	// quarantine is over; Err is an ErrQuarantined with a *ClockError.
	EventClockMoved EventKind = "clock moved"
	// EventNodeAccepted: a node that had been refused votes again.
	EventNodeAccepted EventKind = "node accepted"
	// EventSuspended: the machine was suspended for Took.
	EventSuspended EventKind = "suspended"
)

// LossReason says in a word why a lease was lost.
type LossReason string

// The reasons.
const (
	// LossExpired: no renewal succeeded in time, because of an outage or a pause of this process.
	LossExpired LossReason = "expired"
	// LossRemoved: the store no longer has the lease, or refuses to extend it. It was broken or
	// deleted, or too many nodes have lost their data.
	LossRemoved LossReason = "removed"
	// LossNotRenewed: the lease ran out with its renewal off. That follows NoRenew, MaxHold, or the
	// loss of another name of its AcquireAll.
	LossNotRenewed LossReason = "not renewed"
	// LossClosed: Close has not released the lease, and it ran out afterwards.
	LossClosed LossReason = "closed"
)

// Event is something an operator may want to count. Fields that do not apply
// are zero.
type Event struct {
	Kind  EventKind
	Name  string
	Node  string
	Token fence.Token
	Took  time.Duration
	Err   error
	// Held is how long a lease has lasted: from EventAcquired until the call of Release, the end of
	// Handle, or the moment at which the loss was noticed.
	Held time.Duration
	// Loss says why a lease was lost.
	Loss LossReason
}
