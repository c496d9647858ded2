package backend

import (
	"context"
	"time"

	"example.com/redlock/fence"
)

// EventKind identifies the kind of an [Event].
//
// Each wait starts with EventAcquiring, and ends with exactly one EventAcquired or
// EventAcquireFailed. Each lease starts with EventAcquired, and ends with exactly one
// EventReleased, EventMoved or EventLost. An end event never arrives before its start event.
type EventKind string

// These are the kinds of [Event].
const (
	// EventAcquiring reports that a call of Acquire, TryAcquire or Resume has started with valid
	// arguments. AcquireAll counts as one such call for each lock that it waits for or keeps, and as
	// another if it gives the lock back during a long wait and acquires it again.
	EventAcquiring EventKind = "acquiring"
	// EventAcquired reports a new lease, and Took is the whole duration of Acquire. The call can
	// still fail and release the lease, if its minimum hold cannot be stored or Close has begun.
	EventAcquired EventKind = "acquired"
	// EventAcquireFailed reports that the call ended without a lease after Took. Err is the reason.
	EventAcquireFailed EventKind = "acquire failed"
	// EventFollowed reports that a caller of package once has waited Took for another caller in this process, which
	// asked the store on behalf of both. Err is set if it shares that caller's failure to acquire the lock.
	// The event has no start event, and a caller that gives up causes EventAcquireFailed instead.
	EventFollowed EventKind = "followed"
	// EventAttemptLost reports that one attempt failed with Err. Acquire may try again.
	EventAttemptLost EventKind = "attempt lost"
	// EventExtended reports that a quorum renewed a lease.
	EventExtended EventKind = "extended"
	// EventExtendFailed reports that a renewal did not reach a quorum. The renewal is retried while
	// the lease is valid.
	EventExtendFailed EventKind = "extend failed"
	// EventLost reports that a lease was lost, with the reason in Loss and Err. A later Release
	// causes no event.
	EventLost EventKind = "lost"
	// EventReleased reports a release, with its result in Err and its duration in Took. Loss is set
	// if the release found that the store no longer had the lease.
	EventReleased EventKind = "released"
	// EventMoved reports that Handle detached a lease from this process.
	EventMoved EventKind = "moved"
	// EventOverloadBegan reports that this Locker's callers keep running out of time on a lock, so
	// that those with the most time left go first (see docs/promises.md#overloaded-locks). It is
	// unrelated to ErrOverloaded. Exactly one EventOverloadEnded follows, at the latest in Close,
	// and its Took is how long the overload lasted.
	EventOverloadBegan EventKind = "overload began"
	EventOverloadEnded EventKind = "overload ended"
	// EventVanished reports that a node lost a lease before it expired.
	EventVanished EventKind = "vanished"
	// EventNodeVoting and EventNodeNotVoting report whether a node can vote for this client,
	// whatever the reason. One of them follows the first contact with the node, and each change
	// that a request or a reconnect reveals, so an idle client may miss changes. After Close no node votes.
	// PostgreSQL, etcd and ZooKeeper each count as one node.
	EventNodeVoting    EventKind = "node voting"
	EventNodeNotVoting EventKind = "node not voting"
	// EventNodeUp and EventNodeDown report that a node started or stopped answering.
	EventNodeUp   EventKind = "node up"
	EventNodeDown EventKind = "node down"
	// EventNodeQuarantined reports that a node may have lost leases, because it restarted, its data
	// was lost or replaced, or its clock moved. Took is the time until it votes again, and Err is
	// an ErrQuarantined with details.
	EventNodeQuarantined EventKind = "node quarantined"
	// EventNodeLifted reports that a node's quarantine is over and the node votes again. Err is set
	// if its token counters now depend on its clock.
	EventNodeLifted EventKind = "node lifted"
	// EventNodeRefused reports that a node does not vote. Err is an ErrMismatch, an *UnfitError, a
	// *ClockError, or an error about an outdated configuration or refused writes.
	EventNodeRefused EventKind = "node refused"
	// EventClockMoved reports that a node's clock moved by at least Took. The node does not vote
	// until its clock has been steady for the length of the longest lease, or its quarantine is
	// over. Err is an ErrQuarantined with a *ClockError.
	EventClockMoved EventKind = "clock moved"
	// EventNodeAccepted reports that a previously refused node votes again.
	EventNodeAccepted EventKind = "node accepted"
	// EventSuspended reports that this machine was suspended for Took.
	EventSuspended EventKind = "suspended"
)

// LossReason identifies why a lease was lost.
type LossReason string

// These are the reasons for losing a lease.
const (
	// LossExpired means that no renewal succeeded in time, because of an outage or because this
	// process was suspended.
	LossExpired LossReason = "expired"
	// LossRemoved means that the store no longer has the lease or refuses to renew it. The lease
	// was broken or deleted, or too many nodes lost their data.
	LossRemoved LossReason = "removed"
	// LossNotRenewed means that the lease expired while renewal was off, because of NoRenew,
	// MaxHold, or the loss of another lease from the same AcquireAll.
	LossNotRenewed LossReason = "not renewed"
	// LossClosed means that the lease was not released before Close returned, and expired afterwards.
	LossClosed LossReason = "closed"
)

// Event describes something that happened in a Locker, for example for metrics. Fields that do not
// apply to an event are zero.
type Event struct {
	// Kind identifies what happened, and determines the meaning of Took and Err.
	Kind EventKind
	// Name is the name of the lock.
	Name string
	// Node is the node that the event concerns.
	Node string
	// Token is the lease's fencing token.
	Token fence.Token
	// Took is a duration that depends on Kind, for example how long Acquire took.
	Took time.Duration
	// Err is the reason for a failure, or gives further details.
	Err error
	// Held is how long a lease has lasted: from EventAcquired until the call of Release, the end of
	// Handle, or the moment at which the loss was noticed.
	Held time.Duration
	// Loss says why a lease was lost.
	Loss LossReason
	// Context and Time are set in the event that ends a wait or a lease, so that it can be added to the
	// caller's trace. Context has the values of the context that was passed to the acquiring call, and
	// may be done. The wait began Took before Time, and the lease began Took plus Held before Time.
	Context context.Context `json:"-"`
	Time    time.Time
}
