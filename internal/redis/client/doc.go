// Package client has the rules of a client. It decides, and never does: it has no clock, no
// goroutine, no randomness and no I/O. Package quorum runs it on sockets, the simulator on a
// seeded network, and the explorer on every order of messages.
//
// An Attempt is one caller, from its first request to its last release:
//
//	attempt.go   its state; event.go has what goes in and comes out
//	round.go     votes and the token
//	ballot.go    what a node said; inquiry.go asks who has the name
//	verdict.go   what a lost round means, as one table; retry.go has what follows from it
//	line.go      waiting to be woken
//	validity.go  until when a lease is held
//	renewal.go   keeping it
//	release.go   giving back
//
// A Client is one process, with all its attempts:
//
//	client.go    runs attempts, and bounds the rounds under way; agenda.go has their timers
//	lines.go     its callers that stand in line; contested.go the names that it probes first
//	link.go      the way to a node: batches; silence.go has timeouts and repeated releases
//	trust.go     which answers count; numbers.go proposes tokens
//
// The other files judge clocks and quarantines.
package client

import "example.com/redlock/internal/monotime"

// Instant is a point on the clock that the host passes in. Zero means never.
type Instant = monotime.Instant

// Majority is the least quorum of n nodes: any two quorums share a node.
func Majority(n int) int { return n/2 + 1 }
