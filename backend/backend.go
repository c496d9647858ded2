// Package backend has the types that a redlock.Locker shares with the store that keeps its locks. To use locks,
// import package redlock, which has aliases for many of the types documented here.
package backend

import (
	"context"
	"time"

	"example.com/redlock/fence"
	"example.com/redlock/internal/monotime"
)

// Mode selects whether a lease is exclusive or shared.
type Mode uint8

// An Exclusive lease, the default, excludes all other leases on the lock. Shared leases can be held
// together, and exclude only exclusive leases.
const (
	Exclusive Mode = iota
	Shared
)

// Request describes the lease that a caller wants to acquire.
type Request struct {
	Name string
	Mode Mode
	// TTL is how long the lease lasts without renewal, in whole milliseconds.
	TTL time.Duration
	// MinValidity is how much of the TTL must be left when Acquire returns. The default is TTL/2.
	MinValidity time.Duration
	// Owner is a human-readable label for the holder.
	Owner string
	// NoWait makes Acquire return ErrHeld instead of waiting for a holder.
	NoWait bool
	// Wait limits the wait for holders. If it is 0, only ctx limits the wait. When the time runs
	// out, the error is ErrHeld or ErrNoQuorum, depending on what prevented the acquisition.
	Wait time.Duration
	// MaxAttempts limits the number of attempts. The default, 0, means no limit.
	MaxAttempts int
	// NoRenew turns off automatic renewal, so that the lease expires after its TTL unless Extend is
	// called.
	NoRenew bool
	// Lost is called once if the lease is lost, with an ErrLost that gives the reason. It is not
	// called after Release or Handle, and must not block.
	Lost func(error)
	// OnWait reports progress while Acquire waits, and must not block. It is called before each
	// back-off between attempts. In the queue, it is called about once a second and when the
	// position changes.
	OnWait func(Wait)
	// Call is the same for all requests that one caller makes to get a single lease, such as those for
	// the slots of a semaphore. It is 0 for a request that stands alone.
	Call CallID
	// KeepsPlace is set if the lease protects no work, and only keeps its caller's place among the
	// waiters. A store may then risk the lease to save resources, as it would a place in a queue.
	KeepsPlace bool
}

// CallID identifies a call that acquires several locks, among the calls of one Locker.
type CallID uint64

// Wait describes why a call of Acquire is waiting.
type Wait struct {
	// Attempts is the number of attempts so far.
	Attempts int
	// Position is how many callers are ahead of this one in the queue: 0 if it is next, and -1
	// while it is not in the queue. On PostgreSQL a position above 100 is an estimate, which may be too high.
	Position int
	// Owner is the owner label of the holder, if known.
	Owner string
	// Readers is the number of shared holders, as far as any node knows. It is 0 if the lease is
	// exclusive or the number is unknown. Owner is empty when there are readers.
	Readers int
	// Kept reports that the lease has ended, but its minimum hold continues for Remaining.
	Kept bool
	// Disputed is as in Status.
	Disputed bool
	// Remaining is how long the holder's lease lasts unless it is renewed, 0 if unknown.
	Remaining time.Duration
	// Quarantined lists the nodes that do not vote because they may have lost leases.
	Quarantined []string
	// Err is the error of the last attempt. A *QuorumError says what each node answered.
	Err error
}

// Lease is one client's hold on a lock. It renews itself until it is lost, or until Release, Handle
// or StopRenewal is called. It is not for applications, which get a redlock.Lease.
type Lease interface {
	Token() fence.Token
	// TokenByClock reports that a node has lost its counters, so that only its clock
	// ensures that the token is above the tokens from before the loss.
	TokenByClock() bool
	// LastLoss returns the latest time at which the store may have lost minimum holds, or zero if it knows of no loss.
	LastLoss() time.Time
	// Deadline returns the time at which the lease stops being valid. It has a monotonic clock
	// reading, and moves forward with each renewal.
	Deadline() time.Time
	// Validity returns the deadline on the backend's clock, and an ErrLost if the lease is lost or that deadline has come
	// at now. It takes no mutex and needs no other goroutine, so a context can call it from anywhere. The result means
	// nothing after Release or Handle.
	Validity(now monotime.Instant) (until monotime.Instant, loss error)
	// Extend renews the lease now. It never revives a lost lease.
	Extend(ctx context.Context) error
	// StopRenewal permanently stops automatic renewal. The lease then expires at its deadline,
	// which only Extend can move.
	StopRenewal()
	// Release releases the lock within a bounded time, even if ctx is done. Calling it again
	// returns the first result.
	Release(ctx context.Context) error
	// ReleaseUntil is like Release, but stops waiting when stop is closed. Unless done is true, the caller must still
	// call Release. An engine that cannot interrupt the wait does nothing, and returns false.
	ReleaseUntil(stop <-chan struct{}) (done bool, err error)
	// Handle detaches the lease from this process, and returns a string that is valid for one call
	// of Resume. Renewal has stopped by the time Handle returns.
	Handle() (string, error)
	// The methods of Keeper are used only for an exclusive lease, and only if Limits.MaxKeep is not 0.
	Keeper
}

// Limits describes the TTLs and minimum holds that a store supports.
type Limits struct {
	MinTTL, MaxTTL time.Duration
	// MaxKeep is the longest minimum hold, or 0 if the store does not support minimum holds. See
	// Keeper.
	MaxKeep time.Duration
	// SessionPerTTL reports that each TTL in use costs a session with its own connection, as on ZooKeeper.
	SessionPerTTL bool
}

// MaxReaderOwners is the largest number of readers that a [Status] names.
const MaxReaderOwners = 16

// Status describes a lock's holder and its queue.
type Status struct {
	Name string
	// Held reports whether one holder has a quorum.
	Held bool
	// Partial reports that some nodes have the lock, but no holder has a quorum. The cause is an
	// attempt in progress, the remains of an attempt, or a holder whose other nodes do not answer.
	// The fields below then describe the client that has the most nodes.
	Partial bool
	// Foreign reports that the holder does not use this library.
	Foreign bool
	// Broken reports that the lease can no longer be renewed.
	Broken bool
	// Kept reports that the lease has ended, but its minimum hold continues for Remaining. Held or
	// Partial is also set, and Owner, Token and Since describe the last holder.
	Kept bool
	// Disputed reports that the lease or minimum hold has expired by the server's clock, but not by a client's, so that one
	// of the clocks is wrong. It blocks the lock for Remaining, and a lease can no longer be renewed.
	Disputed bool
	// Owner is the holder's owner label.
	Owner string
	// Readers is the number of shared holders, as far as any node knows, or 0 if the lease is
	// exclusive. Owner, Token and Since are empty when there are readers, because each reader has
	// its own values.
	Readers int
	// ReaderOwners has the owner label of each reader, up to MaxReaderOwners, beginning with the
	// reader that has held the lock longest. Redis chooses among at most 1,000 readers. Readers
	// whose label is unknown come last, with an empty label.
	ReaderOwners []string
	// Token is the holder's fencing token. It is 0 if the holder is foreign or has no token yet, or
	// if only some nodes store the agreed token.
	Token fence.Token
	// Since is roughly when the lease was acquired or last resumed, or zero if that is unknown.
	// Nodes do not store this time. It is estimated from the token, which comes from the nodes'
	// clocks unless a counter was ahead of them.
	Since time.Time
	// Remaining is the time until the lock is free on a quorum of nodes, unless the lease is
	// renewed. It is -1 if that will never happen.
	Remaining time.Duration
	// NoTTL reports that the key never expires on some node, and Votes shows which. This library
	// never writes such a key.
	NoTTL bool
	// Line lists the first waiters in the queue, in order. Only Inspect sets it.
	Line []Waiter
	// Waiting is the length of the queue. Only Inspect sets it.
	Waiting int
	// Votes lists each node's answer.
	Votes []Vote
}

// Waiter is a caller that waits in the queue.
type Waiter struct {
	// Owner is the owner label.
	Owner string
	Mode  Mode
	// Since is roughly when the wait began, or zero if that is unknown. Like Status.Since, it is an
	// estimate.
	Since time.Time
}

// InitOptions configures how nodes are initialised.
type InitOptions struct {
	// Force skips the pause, and ends any that is running. Use it only if no lease was held within MaxTTL,
	// as on servers that were never used for locks, because two clients could otherwise hold the same
	// lock. On Redis it also ignores best-effort clients that the configuration would shut out, and lets a
	// scheduled job run again if its reservation was lost.
	Force bool
	// Durable marks the nodes as losing no data in a restart, so that they vote immediately
	// afterwards. Forgetful removes the mark.
	//
	// A durable node must sync every write to its append-only file before it answers (appendonly
	// yes, appendfsync always, no-appendfsync-on-rewrite no). Clients verify these settings now and
	// after every restart. You must ensure that the disk really stores what it has synced, and that
	// an older copy of the data is never restored. While appendonly is no, a marked node keeps its
	// mark but grants no locks.
	Durable, Forgetful bool
}

// NodeState is the state that one node reports.
type NodeState struct {
	// Node is the node's address, without credentials.
	Node string
	// Standing says whether the node votes, and is one of the Standing constants.
	Standing string
	// Left is the remaining time of the quarantine.
	Left time.Duration
	// Durable reports that the node votes at once after a restart.
	Durable bool
	// HasRecords reports that the node had already been initialised.
	HasRecords bool
	// HasEvicted reports that the server has evicted keys since it started. If it is empty, it may
	// therefore have lost leases. It is not set in best-effort mode.
	HasEvicted bool
	// ByClock reports that the order of tokens depends on the node's clock, because the node lost
	// its counters and too few other nodes could restore them.
	ByClock bool
	// RunID identifies the server's process, and Version its software.
	RunID, Version string
	// Err explains why the node does not vote.
	Err error
}

// These are the values of NodeState.Standing. NodeState.Err has the details of the last three.
const (
	StandingOK  = "ok"  // the node votes
	StandingNew = "new" // it is empty, or was empty until this call
	// StandingDurable is for a node that has restarted and is marked as durable. It votes once a client
	// with permission to run CONFIG GET has used it.
	StandingDurable     = "durable"
	StandingQuarantined = "quarantined" // it may have lost leases, and does not vote for NodeState.Left
	StandingFenced      = "fenced"      // it does not vote until a change of configuration is complete
	StandingOutdated    = "outdated"    // it has missed a change of configuration
	StandingMismatch    = "mismatch"
	StandingUnfit       = "unfit"
	StandingUnreachable = "unreachable"
)
