// Package history records what the clients of a lock did under faults, and checks that record.
//
// Each process writes its events through a Recorder (record.go), and Read merges them. Calls
// (call.go) puts the events of one lease together. Check (check.go) is a pure function of a
// History, with its rules in safety.go and liveness.go.
//
// # What it means to hold a lock
//
// A client holds a name from the return of Acquire until it calls Release, the lease's context
// ends, or its deadline passes: see docs/promises.md. Clients record only instants at which they
// saw that to be true. So a recorded hold lies inside the real one, and an overlap is never an
// artefact of the recording.
//
// A client that is suspended holds until its deadline, and no longer. Its program does not know
// that, and goes on with its work. No lease can prevent this, so it violates nothing. It shows as
// a Call whose Work outlasts its Hold, and as a stale write at the resource that has no gate.
package history

import (
	"time"

	"golang.org/x/sys/unix"

	"example.com/redlock/fence"
)

// Now reads the clock of all events, CLOCK_MONOTONIC. All processes of a machine share it. It goes
// on while a process is stopped, and internal/testkit/clockshim leaves it alone.
func Now() time.Duration {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &t); err != nil {
		panic("history: no monotonic clock: " + err.Error())
	}
	return time.Duration(t.Nano())
}

// History is the events of one run, in the order of their times.
type History []Event

// Event is one thing that happened. Its Kind says which fields it has.
type Event struct {
	At   time.Duration `json:"at"`
	Kind Kind          `json:"kind"`
	// Actor is the client or node that it happened to.
	Actor string `json:"actor,omitempty"`
	// ID ties together the events of one call of Acquire, or the two ends of a period.
	ID int `json:"id,omitempty"`

	Name    string        `json:"name,omitempty"`
	Shared  bool          `json:"shared,omitempty"`
	TTL     time.Duration `json:"ttl,omitempty"`
	MinHold time.Duration `json:"minHold,omitempty"`
	Token   fence.Token   `json:"token,omitempty"`
	// Fenced says that the lock promises a token.
	Fenced bool `json:"fenced,omitempty"`
	// Gated tells the resource with a gate from the one without.
	Gated bool `json:"gated,omitempty"`
	// Lasted is the length of a stall, which ended at At.
	Lasted time.Duration `json:"lasted,omitempty"`
	// Text is an error, or the name of a fault.
	Text string `json:"text,omitempty"`
}

// Kind says what happened.
type Kind string

// These kinds introduce the actors.
const (
	NodeJoined   Kind = "node"
	ClientJoined Kind = "client"
)

// A client records these kinds about a call.
const (
	Asked         Kind = "asked"          // it is about to call Acquire, with Name, Shared, TTL and MinHold
	Granted       Kind = "granted"        // Acquire has returned a lease, with Token and Fenced
	Failed        Kind = "failed"         // Acquire has returned an error by itself
	GaveUp        Kind = "gave-up"        // Acquire was cancelled
	Valid         Kind = "valid"          // the lease was valid at this instant
	Released      Kind = "released"       // it is about to call Release
	Lost          Kind = "lost"           // it has noticed that the lease ended by itself
	ReleaseFailed Kind = "release-failed" // Release has returned an error, other than the next
	Unconfirmed   Kind = "unconfirmed"    // Release on etcd or ZooKeeper has said that the lock may still be held
)

// A resource records these kinds about a call, with Gated.
const (
	DidRead  Kind = "read"
	DidWrite Kind = "wrote"
	Refused  Kind = "refused"
)

// These kinds begin a period, which lasts until the Ended event with the same ID.
const (
	// Fault is done to its Actor, and covers the whole time for which that lasts.
	Fault Kind = "fault"
	// Wipe is a period in which a node may make the store forget kept names.
	Wipe Kind = "wipe"
	// Promised is a period in which the faults stay within the promises of liveness.
	Promised Kind = "promised"
	// Quarantined is a period in which the lock does not let a node vote.
	Quarantined Kind = "sits-out"
	Ended       Kind = "ended"
)

// Stalled says that the machine let a process stand still.
const Stalled Kind = "stalled"
