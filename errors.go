package redlock

import (
	"errors"

	"example.com/redlock/backend"
)

// These are the reasons why something was not done. errors.Is finds them in every error
// that this package returns. docs/errors.md says what each means, whether a key may
// remain, and what to do.
var (
	// ErrHeld: somebody else holds the name, and the call was not to wait any longer.
	ErrHeld = backend.ErrHeld
	// ErrNoQuorum: too few nodes answered in time, or the store is unavailable.
	ErrNoQuorum = backend.ErrNoQuorum
	// ErrQuarantined: too many nodes do not vote yet, because they may have forgotten leases.
	ErrQuarantined = backend.ErrQuarantined
	// ErrUndeclared: all nodes are empty. It comes together with ErrQuarantined. Only a
	// person can tell whether they are new: do not answer it with Locker.Init.
	ErrUndeclared = backend.ErrUndeclared
	// ErrLost: the lease ended by itself. It never comes back.
	ErrLost = backend.ErrLost
	// ErrReleased: the lease was released, or moved to another process by Handle.
	ErrReleased = backend.ErrReleased
	// ErrNested: the call would wait for a lease of the same name that its own context
	// belongs to. Contexts derived from that count as well, also by context.WithoutCancel,
	// as long as the lease lasts.
	ErrNested = errors.New("the context belongs to a lease on the same lock")
	// ErrMaxHold: the lease reached AcquireOptions.MaxHold.
	ErrMaxHold = backend.ErrMaxHold
	// ErrClosed: the Locker is closed.
	ErrClosed = backend.ErrClosed
	// ErrMismatch: a node is configured for other members, quorum, MaxTTL or
	// kind of keys than this Locker.
	ErrMismatch = backend.ErrMismatch
	// ErrUnfit: a node cannot be trusted with a vote.
	ErrUnfit = backend.ErrUnfit
	// ErrNotPermitted: the user of the node's URL lacks a right that locks need. It comes
	// together with ErrUnfit.
	ErrNotPermitted = backend.ErrNotPermitted
	// ErrForeignKey: the key holds something that this library did not write. It was not
	// touched. With PlainKeys it may be the live lock of a client that sets no TTL, such as redis-py.
	ErrForeignKey = backend.ErrForeignKey
	// ErrBadOption: an argument or option is out of range. Nothing was sent.
	ErrBadOption = backend.ErrBadOption
	// ErrOverloaded: the context or the wait ran out behind other calls of this Locker, or all
	// sessions of a Locker on ZooKeeper are full.
	ErrOverloaded = backend.ErrOverloaded
	// ErrUnsupported: the store cannot do what was asked. Nothing was sent. It is
	// errors.ErrUnsupported.
	ErrUnsupported = backend.ErrUnsupported
)

// KeptError is an ErrHeld for a name whose holder has ended, and says until when the name is
// kept: see AcquireOptions.MinHold. errors.As finds it.
type KeptError = backend.KeptError

// UnfitError is an ErrUnfit that says why, as a word that package backend lists.
// errors.As finds it in the error of a Vote, NodeState, Finding or Event.
type UnfitError = backend.UnfitError

// MismatchError is an ErrMismatch that says what differs and, if only the addresses do,
// which Options.Cluster lets this client in. errors.As finds it.
type MismatchError = backend.MismatchError

// ClockError says what is wrong with the clock of a node that does not vote because of it,
// as a word that package backend lists. errors.As finds it in the error of a Vote,
// NodeState or Event.
type ClockError = backend.ClockError

// QuorumError says what each node answered. errors.As finds it.
type QuorumError = backend.QuorumError

// Vote is what one node answered.
type Vote = backend.Vote

// MayBeHeld reports whether a node may still have our key after err: either too few nodes
// confirmed a release, or a failed attempt is still being undone. The key ends with its TTL
// at the latest.
func MayBeHeld(err error) bool { return backend.MayBeHeld(err) }
