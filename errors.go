package redlock

import (
	"errors"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

// These errors give the reason for a failure. This package wraps them, so test for them with
// [errors.Is]. docs/errors.md explains what to do about each error, and whether the lock may remain
// in the store.
var (
	// ErrHeld means that another client holds the lock, and the call was not allowed to wait any
	// longer.
	ErrHeld = lockerr.ErrHeld
	// ErrNoQuorum means that the store is unavailable. On Redis, the only server or too many of the
	// nodes did not answer in time. Extend and Resume also return it if too few of the nodes that
	// answered have the lease or can accept it.
	ErrNoQuorum = lockerr.ErrNoQuorum
	// ErrQuarantined means that too many nodes cannot vote yet, because they may have lost leases.
	ErrQuarantined = lockerr.ErrQuarantined
	// ErrUndeclared accompanies ErrQuarantined when all nodes are empty and no client has recorded
	// a loss. Do not respond with InitOptions.Force, because only a person can tell whether the
	// servers are new or have lost their data.
	ErrUndeclared = lockerr.ErrUndeclared
	// ErrLost means that the lease ended without being released. A lost lease never becomes valid
	// again. An Observer receives the reason in Event.Loss.
	ErrLost = lockerr.ErrLost
	// ErrReleased means that the lease was released, or passed to another process by Lease.Handle.
	ErrReleased = lockerr.ErrReleased
	// ErrNested means that the call would wait for itself, because its context belongs to a lease
	// on the same lock. While that lease lasts, derived contexts count too, even from
	// context.WithoutCancel. If another goroutine should wait for the lock, give it an unrelated
	// context. once.Get also returns ErrNested if its loads would wait for each other.
	ErrNested = errors.New("the context belongs to a lease on the same lock")
	// ErrMaxHold means that the lease reached AcquireOptions.MaxHold.
	ErrMaxHold = lockerr.ErrMaxHold
	// ErrClosed means that the Locker is closed.
	ErrClosed = lockerr.ErrClosed
	// ErrMismatch means that a node and this Locker disagree about the list of nodes, the quorum,
	// MaxTTL or PlainKeys. On etcd, it means that the endpoints belong to different clusters, and
	// on ZooKeeper that another client of the lock uses a different naming style.
	ErrMismatch = lockerr.ErrMismatch
	// ErrUnfit means that a node cannot safely vote, for example because it is a replica.
	ErrUnfit = lockerr.ErrUnfit
	// ErrNotPermitted means that a server refused the login, or that the user lacks a permission
	// that locks need. On Redis, it accompanies ErrUnfit.
	ErrNotPermitted = lockerr.ErrNotPermitted
	// ErrForeignKey means that the key contains data that this library did not write. The key was
	// left unchanged. With PlainKeys, it may be an active lock of a client that sets no TTL, such
	// as redis-py.
	ErrForeignKey = lockerr.ErrForeignKey
	// ErrBadOption means that an argument or option is invalid. Nothing was sent to the store.
	ErrBadOption = lockerr.ErrBadOption
	// ErrOverloaded means that the context or the wait ran out while the call was queued behind
	// other calls of this Locker. On ZooKeeper, it can also mean that all of the Locker's sessions
	// are full.
	ErrOverloaded = lockerr.ErrOverloaded
	// ErrUnsupported means that the store does not support the request. Nothing was sent to the
	// store. It is the same value as errors.ErrUnsupported.
	ErrUnsupported = lockerr.ErrUnsupported
)

// KeptError is an [ErrHeld] for a lock whose lease has ended, but whose minimum hold has not (see
// [AcquireOptions.MinHold]). Use [errors.As] to obtain it.
//
// It is an alias of [backend.KeptError], which has these fields:
//
//	Owner string    // the owner label of the last holder
//	Until time.Time // roughly when the lock becomes free, by this machine's clock
type KeptError = backend.KeptError

// UnfitError is an [ErrUnfit] that explains why a node cannot safely vote. Use [errors.As] to
// obtain it from the error of a [Vote], [NodeState], [Finding] or [Event].
//
// It is an alias of [backend.UnfitError], which has these fields:
//
//	Reason UnfitReason // the kind of problem
//	Other  string      // the other server involved, such as a replica's master
//	Text   string      // a human-readable explanation
//	Err    error       // the server's error, if it revealed the problem
type UnfitError = backend.UnfitError

// UnfitReason identifies why a node cannot safely vote. It is an alias of the string type [backend.UnfitReason].
type UnfitReason = backend.UnfitReason

// These are the reasons for an [UnfitError].
const (
	// UnfitVersion means that the server lacks a command or an option that locks need.
	UnfitVersion = backend.UnfitVersion
	// UnfitMode means that the server does not match its URL, for example because it is a sentinel.
	UnfitMode = backend.UnfitMode
	// UnfitReplica means that the server is a replica.
	UnfitReplica = backend.UnfitReplica
	// UnfitEviction means that the server keeps evicting keys, or may evict them despite a durable mark.
	UnfitEviction = backend.UnfitEviction
	// UnfitPersistence means that the server does not persist every write, as a durable mark requires.
	UnfitPersistence = backend.UnfitPersistence
	// UnfitSameServer means that the server is also listed under another address.
	UnfitSameServer = backend.UnfitSameServer
	// UnfitSeveralServers means that connections to the address reach different servers.
	UnfitSeveralServers = backend.UnfitSeveralServers
	// UnfitClock means that the server's clock is more than 23 hours ahead of the client's.
	UnfitClock = backend.UnfitClock
	// UnfitInfo means that the server's INFO lacks a field that a check needs.
	UnfitInfo = backend.UnfitInfo
	// UnfitPermission means that the user lacks a permission that locks need.
	UnfitPermission = backend.UnfitPermission
)

// MismatchError is an [ErrMismatch] that explains how the configurations differ. Use [errors.As] to
// obtain it.
//
// It is an alias of [backend.MismatchError], which has these fields:
//
//	Text    string // a human-readable description of the difference
//	Cluster string // the nodes' cluster name, if only the addresses or that name differ
//
// If they really are the same servers, a client can use them by setting [Options.Cluster] to that name.
type MismatchError = backend.MismatchError

// ClockError describes the clock problem that prevents a node from voting. Use [errors.As] to
// obtain it from the error of a [Vote], [NodeState] or [Event].
//
// It is an alias of [backend.ClockError], which has these fields:
//
//	Reason ClockReason   // the kind of problem
//	By     time.Duration // the least that the clock moved; negative if behind, 0 if unknown
type ClockError = backend.ClockError

// ClockReason identifies a problem with a node's clock. It is an alias of the string type [backend.ClockReason].
type ClockReason = backend.ClockReason

// These are the reasons for a [ClockError].
const (
	// ClockAhead means that the clock jumped ahead or runs fast.
	ClockAhead = backend.ClockAhead
	// ClockBehind means that the clock jumped back or runs slow.
	ClockBehind = backend.ClockBehind
	// ClockFrozen means that the clock has stopped.
	ClockFrozen = backend.ClockFrozen
	// ClockMoved means that the clock moved, but this client did not see how.
	ClockMoved = backend.ClockMoved
	// ClockUndecided means that too few nodes answer to tell which node's clock has moved.
	ClockUndecided = backend.ClockUndecided
)

// QuorumError describes a failed operation, including each node's answer. Use [errors.As] to obtain
// it.
//
// It is an alias of [backend.QuorumError], which has these fields:
//
//	Op        string  // the operation, such as "acquire"
//	Name      string  // the name of the lock, if any
//	Need      int     // how many nodes had to agree
//	Votes     []Vote  // each node's answer
//	Reasons   []error // the errors that errors.Is matches, such as ErrHeld
//	MayRemain bool    // a node may still have the caller's key; see MayBeHeld
//	Store     string  // for example "PostgreSQL"; empty on Redis
type QuorumError = backend.QuorumError

// Vote is one node's answer to a request.
//
// It is an alias of [backend.Vote], which has these fields:
//
//	Node      string        // the node's address, without credentials
//	Outcome   Outcome       // the kind of answer
//	Took      time.Duration // how long the answer took
//	Holder    string        // identifies the lock's holder on this node
//	Owner     string        // the holder's owner label
//	Readers   int           // the number of shared holders
//	Remaining time.Duration // the rest of the lease (-1 for no expiry) or of the quarantine
//	Kept      bool          // only a minimum hold remains
//	Disputed  bool          // it is expired or deleted on the server, but a client's clock shows time left
//	Since     time.Time     // roughly when the holder acquired the lock, if known
//	Err       error         // details of a vote that was not granted, or nil
type Vote = backend.Vote

// Outcome classifies a node's answer to a request. It is an alias of the string type [backend.Outcome].
type Outcome = backend.Outcome

// These are the outcomes of a [Vote].
const (
	// OutcomeGranted means that the node gave its vote or performed the request.
	OutcomeGranted = backend.OutcomeGranted
	// OutcomeRefused means that the lock has a holder.
	OutcomeRefused = backend.OutcomeRefused
	// OutcomeSilent means that the node did not answer in time, but may have performed the request.
	OutcomeSilent = backend.OutcomeSilent
	// OutcomeFailed means that the node or the connection returned an error.
	OutcomeFailed = backend.OutcomeFailed
	// OutcomeOpen means that the result was decided before the node answered.
	OutcomeOpen = backend.OutcomeOpen
	// OutcomeQuarantined means that the node does not vote for the time in Remaining.
	OutcomeQuarantined = backend.OutcomeQuarantined
	// OutcomeUnasked means that nothing was sent to the node.
	OutcomeUnasked = backend.OutcomeUnasked
)

// MayBeHeld reports whether a node may still have this client's key for the lock after err. That
// happens when too few nodes confirmed a release, or while a failed attempt is still being undone.
// At the latest, the key expires after its TTL.
func MayBeHeld(err error) bool { return contract.MayBeHeld(err) }
