// Package backend is the contract between a redlock.Locker and the service that keeps its
// locks. If you use locks, you need package redlock. This package is for a service of your
// own. Package backendtest is the suite that every implementation must pass.
package backend

import (
	"context"
	"time"

	"example.com/redlock/fence"
)

// Backend acquires, renews and releases leases. Its methods may be called from
// any goroutine.
type Backend interface {
	// Acquire takes the name in r. It returns a lease and a nil error, or a
	// nil lease and an error, never both nil. ctx bounds the wait only: once a
	// lease is returned, the end of ctx does not touch it. If Acquire fails,
	// whatever the attempt may have left behind is undone in the background,
	// in bounded time, also when ctx is dead.
	Acquire(ctx context.Context, r Request) (Lease, error)
	// Resume takes over the lease that a handle stands for, under a new token.
	// It uses r.TTL, r.MinValidity, r.Owner, r.NoRenew and r.Lost; the name is
	// the handle's. A handle works once: a second Resume, or one that comes
	// after the lease has ended, gets ErrLost. If it fails for another reason
	// no other client gets the name before the lease would have ended.
	Resume(ctx context.Context, handle string, r Request) (Lease, error)
	// ReleaseHandle releases the lease that a handle stands for, also one that
	// was broken, without taking it over. ErrLost if it had ended.
	ReleaseHandle(ctx context.Context, handle string) error
	// Inspect says who holds a name, as far as a quorum can tell.
	Inspect(ctx context.Context, name string) (Status, error)
	// List says who has which of the names that match pattern, sorted by name:
	// what Inspect says of each, without the names that are free. pattern is
	// a glob on bytes: * for any number of them, ? for one, [abc] [a-z] [^a-z]
	// for one of a class, a backslash before what is to stand for itself; empty,
	// it matches all. One that cannot be read is an ErrBadOption. What was found
	// comes with every other error, too.
	List(ctx context.Context, pattern string) ([]Status, error)
	// Break refuses the holder of a name further extensions, so that the name
	// is free by the holder's deadline. With now it frees the name at once: the
	// holder may still act. Either way a name that is kept is so no longer.
	Break(ctx context.Context, name string, now bool) error
	// Nodes asks every node who it is and whether it accepts our configuration.
	// It changes nothing.
	Nodes(ctx context.Context) []NodeState
	// Doctor checks every node and suggests a fix for each problem. Except on Redis,
	// it also takes and releases a test lock. The findings come in the order of the
	// nodes, followed by the findings about all of them. They include the checks that
	// passed, but not the checks that could not run, for example on a node that does
	// not answer. If the nodes could not grant a lock at present, the error is an
	// ErrNoQuorum, and the findings are returned with it.
	Doctor(ctx context.Context) ([]Finding, error)
	// Init declares new nodes: blank ones take our configuration and vote. A
	// blank node among others that are in use is put in quarantine instead.
	Init(ctx context.Context, o InitOptions) []NodeState
	// CheckName reports whether a name can be locked, as an ErrBadOption.
	CheckName(name string) error
	// Limits says which leases can be asked for.
	Limits() Limits
	// Close ends renewals and waits, up to ctx, for the work in the background.
	// Leases that were not released are left to end by themselves.
	Close(ctx context.Context) error
}

// Mode says who may hold a name together.
type Mode uint8

// The modes.
const (
	Exclusive Mode = iota
	Shared
)

// Request asks for a lease.
type Request struct {
	Name string
	Mode Mode
	// TTL is how long the lease outlives its holder. Whole milliseconds.
	TTL time.Duration
	// MinValidity is how much of the TTL must be left for a lease to be worth
	// returning. 0 for half of it.
	MinValidity time.Duration
	// Owner labels the lease for people.
	Owner string
	// NoWait fails with ErrHeld instead of waiting for a holder.
	NoWait bool
	// Wait bounds the wait for holders, 0 for no bound but ctx. When it is over
	// the error is ErrHeld or ErrNoQuorum, whichever stood in the way.
	Wait time.Duration
	// MaxAttempts bounds the tries, 0 for no bound.
	MaxAttempts int
	// NoRenew leaves the lease to end after its TTL unless Extend is called.
	NoRenew bool
	// Lost is called once, when the lease ends by itself: with an ErrLost that
	// says why. Not after Release or Handle. It must not block.
	Lost func(error)
	// OnWait is called while waiting: before each pause, and in the queue about once a
	// second and when the position changes. It must not block.
	OnWait func(Wait)
}

// Wait says what a waiting Acquire waits for.
type Wait struct {
	// Attempts so far.
	Attempts int
	// Position is how many callers are ahead of this one in the queue: 0 if it is next, and -1
	// while it is not in the queue. On PostgreSQL a position above 100 is an estimate, which may be too high.
	Position int
	// Owner is the owner label of the holder, if known.
	Owner string
	// Readers is how many hold the name together, as far as any node knows. Then Owner is
	// empty. It is 0 if one holder has the name alone, or if that is unknown.
	Readers int
	// Kept reports that the holder has ended, and the name is kept for Remaining.
	Kept bool
	// Remaining is how long the holder's lease lasts unless it is renewed, 0 if unknown.
	Remaining time.Duration
	// Quarantined are the nodes that do not vote, because they may have forgotten
	// leases.
	Quarantined []string
	// Err is the error of the last attempt. A *QuorumError says what each node answered.
	Err error
}

// Lease is one name, held. It keeps itself alive until Release, Handle,
// StopRenewal or its loss.
type Lease interface {
	Token() fence.Token
	// TokenByClock reports that a node has lost its counters, so that only its clock
	// ensures that the token is above the tokens from before the loss.
	TokenByClock() bool
	// Deadline is the end of the validity, as a time with a monotonic reading.
	// It moves with each extension.
	Deadline() time.Time
	// Extend moves the deadline forward now. A lease that is lost stays lost.
	Extend(ctx context.Context) error
	// StopRenewal ends the renewal for good: the lease ends by its deadline,
	// which only Extend moves from then on.
	StopRenewal()
	// Release frees the name. It works on a dead ctx too, in bounded time.
	// A second call returns what the first returned.
	Release(ctx context.Context) error
	// Handle moves the lease out of this process: renewal has ended when it
	// returns, and the string is good for one Resume.
	Handle() (string, error)
}

// Limits bounds what can be asked for.
type Limits struct {
	MinTTL, MaxTTL time.Duration
	// MaxKeep is the longest minimum hold. It is 0 if the store cannot keep names: see Keeper.
	MaxKeep time.Duration
	// SessionPerTTL reports that each TTL in use costs a session with its own connection, as on ZooKeeper.
	SessionPerTTL bool
}

// Status says who holds a name.
type Status struct {
	Name string
	// Held reports whether one holder has a quorum.
	Held bool
	// Partial reports that some nodes have the name, but no holder has a quorum. It is an
	// attempt in progress, or what was left of one. Or it is a holder whose other nodes do
	// not answer. The fields below then describe the one that has the most nodes.
	Partial bool
	// Foreign reports that the holder does not use this library.
	Foreign bool
	// Broken reports that the lease cannot be extended any more.
	Broken bool
	// Kept reports that the holder has ended, and the name is kept for the rest of a minimum
	// hold: for Remaining. It comes with Held or Partial. Owner, Token and Since describe
	// the last holder.
	Kept bool
	// Owner is the holder's owner label.
	Owner string
	// Readers is how many hold the name together, as far as any node knows, and 0 if one
	// holder has it alone. Each reader has its own owner label and token, so Owner, Token
	// and Since are empty then.
	Readers int
	// Token is the holder's fencing token. It is 0 if the holder is foreign or has not drawn one yet,
	// or if only some nodes store the token that was agreed on.
	Token fence.Token
	// Since is about when the lease was taken, or zero if that is unknown. No node stores
	// it. It is estimated from the token, which comes from the nodes' clocks unless a
	// counter was ahead of them. Resume resets it.
	Since time.Time
	// Remaining is the time until a quorum of nodes is free again, unless the lease is
	// extended. It is -1 if they will never be.
	Remaining time.Duration
	// NoTTL reports that the key never expires on some node: Votes says where. This library
	// never writes such a key.
	NoTTL bool
	// Line has the first callers that wait for the name, in order, and Waiting says how many
	// there are. Only Inspect fills them in.
	Line    []Waiter
	Waiting int
	// Votes says what each node answered.
	Votes []Vote
}

// Waiter is a caller that waits in the queue.
type Waiter struct {
	// Owner is the owner label.
	Owner string
	Mode  Mode
	// Since is about when the wait began, or zero if that is unknown. It is an estimate, as
	// Status.Since is.
	Since time.Time
}

// InitOptions says how nodes are declared.
type InitOptions struct {
	// Force ends the quarantine of nodes, so that they vote at once. Use it only if no
	// lease is held: otherwise two clients may hold one name.
	Force bool
	// Durable marks the nodes as ones that forget nothing when they restart, so that they
	// vote at once. Forgetful takes that back. A node must append every write to a file and
	// sync it before it answers (appendonly yes, appendfsync always, no-appendfsync-on-rewrite
	// no). Clients check that now and after every restart. The operator makes sure that the
	// disk does not lie, and that no older copy is restored. A marked node grants nothing
	// while appendonly is no, and keeps its mark.
	Durable, Forgetful bool
}

// NodeState is what one node of a service says of itself.
type NodeState struct {
	// Node is the node's address, without credentials.
	Node string
	// Standing is one of these:
	//   - "ok": the node votes.
	//   - "new": it is empty, or was empty until now.
	//   - "durable": it restarted, and is marked as one that forgets nothing. It votes once a
	//     client that may run CONFIG GET has used it.
	//   - "quarantined": it may have forgotten leases, and does not vote for the time in Left.
	//   - "fenced": it does not vote until a change of configuration is complete.
	//   - "outdated": such a change has left it out.
	//   - "mismatch", "unfit" or "unreachable": Err says more.
	Standing string
	Left     time.Duration
	// Durable reports that the node votes at once after a restart.
	Durable bool
	// HasRecords reports that the node had been declared before.
	HasRecords bool
	// ByClock reports that the order of tokens depends on the node's clock: it lost its
	// counters, and too few others could tell it where to continue.
	ByClock bool
	// RunID identifies the server's process, and Version its software.
	RunID, Version string
	// Err says more about a node that does not vote.
	Err error
}
