// Package backend defines the results, events and errors of a redlock.Locker, and documents their fields. You need not
// import it, because package redlock has each of its types and constants under the same name.
package backend

import (
	"time"

	"example.com/redlock/fence"
)

// Mode selects whether a lease is exclusive or shared.
type Mode uint8

// An Exclusive lease, the default, excludes all other leases on the lock. Shared leases can be held
// together, and exclude only exclusive leases.
const (
	Exclusive Mode = iota
	Shared
)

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

// Limits describes the TTLs and minimum holds that a store supports.
type Limits struct {
	MinTTL, MaxTTL time.Duration
	// MaxKeep is the longest minimum hold, or 0 if the store does not support minimum holds.
	MaxKeep time.Duration
	// SessionPerTTL reports that each TTL in use costs a session with its own connection, as on ZooKeeper.
	SessionPerTTL bool
}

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
	// Disputed reports that the lease or minimum hold is gone from the server, but not over by a client's clock. Either a clock is
	// wrong, or a key was deleted on Redis. It blocks the lock for Remaining, and a lease can no longer be renewed.
	Disputed bool
	// Owner is the holder's owner label.
	Owner string
	// Readers is the number of shared holders, as far as any node knows, or 0 if the lease is
	// exclusive. Owner, Token and Since are empty when there are readers, because each reader has
	// its own values.
	Readers int
	// ReaderOwners has the owner label of each reader, up to 16, beginning with the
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
