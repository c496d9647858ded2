// Package answer says what becomes of a node's answer: which event it is to the round,
// the renewal, or the waiter in line that asked for it; and which operation carries out
// what such a waiter wants. It stands between package node, the language of nodes, and
// package core, the decisions: neither knows the other, and all who carry the decisions
// out, for real, in the simulator and in the explorer, read answers alike.
package answer

import (
	"time"

	"example.com/redlock/internal/core"
	"example.com/redlock/internal/protocol"
)

// Vote is what the answer of a node to an Acquire or a Replace, sent at sent, is to
// the round.
func Vote(ans protocol.Answer, lane int, sent core.Instant) core.Event {
	switch ans.Code {
	case protocol.Granted:
		return core.Event{Kind: core.Granted, Node: lane, Sent: sent, Token: ans.Token}
	case protocol.NoGuard, protocol.Stale, protocol.Failed:
		return core.Event{Kind: core.Unsent, Node: lane} // the node ran nothing of it
	}
	return core.Event{Kind: core.Refused, Node: lane}
}

// NoVote is what it is to the round that a node did not answer. sent tells that the
// question may have reached it.
func NoVote(lane int, sent bool) core.Event {
	if sent {
		return core.Event{Kind: core.Silent, Node: lane}
	}
	return core.Event{Kind: core.Unsent, Node: lane}
}

// Raise is what the outcome of a Raise is to the round.
func Raise(lane int, done bool) core.Event {
	if done {
		return core.Event{Kind: core.Raised, Node: lane}
	}
	return core.Event{Kind: core.RaiseFailed, Node: lane}
}

// Renewal is what the answer of a node to op, an Extend or a Join that was sent at
// sent, is to the renewal.
func Renewal(op protocol.Op, ans protocol.Answer, lane int, sent core.Instant) core.RenewalEvent {
	kind := extended(op, ans)
	if op.Kind == protocol.Join {
		kind = joined(ans)
	}
	return core.RenewalEvent{Kind: kind, Node: lane, Sent: sent}
}

func joined(ans protocol.Answer) core.RenewalEventKind {
	if ans.Code == protocol.Done {
		return core.Joined
	}
	return core.NotJoined
}

func extended(op protocol.Op, ans protocol.Answer) core.RenewalEventKind {
	switch {
	case ans.Code == protocol.Done:
		return core.Extended
	case ans.Code == protocol.Absent:
		return core.Missing
	case ans.Code == protocol.Broken && (ans.Holder == op.ID || ans.Holder == protocol.SharedHolder && op.Mode == protocol.Shared):
		return core.Refusing
	case ans.Code == protocol.Failed || ans.Code == protocol.NoGuard:
		return core.Unanswered
	}
	return core.Taken
}

// NoRenewal is what it is to the renewal that a node did not answer an operation
// of kind k, an Extend or a Join.
func NoRenewal(k protocol.Kind, lane int) core.RenewalEvent {
	if k == protocol.Join {
		return core.RenewalEvent{Kind: core.NotJoined, Node: lane}
	}
	return core.RenewalEvent{Kind: core.Unanswered, Node: lane}
}

// Line is what the answer of a node to op, a Wait, a Raise, or a Release that gives
// back, is to a waiter in line whose attempt asked for it. own tells whether an id is an
// attempt of the waiter's, and its number.
func Line(op protocol.Op, ans protocol.Answer, lane, attempt int, own func(id string) (int, bool)) core.LineEvent {
	ev := core.LineEvent{Kind: core.Answered, Node: lane, Attempt: attempt, Beat: op.Place.Beat}
	switch {
	case op.Kind == protocol.Raise && ans.Code == protocol.Done:
		ev.Kind = core.LiftedTo
		return ev
	case op.Kind == protocol.Release && carriedOut(ans):
		ev.Kind = core.Returned
		return ev
	case op.Kind != protocol.Wait, !carriedOut(ans):
		return NotInLine(op, lane, attempt)
	}
	ev.Granted, ev.Token, ev.Ticket = ans.Code == protocol.Granted, ans.Token, ans.Ticket
	ev.Holder, ev.Remaining = ans.Holder, time.Duration(ans.Remaining)*time.Millisecond
	ev.Older = older(ans, op)
	ev.Dead, ev.Mine = own(ans.Holder)
	return ev
}

// carriedOut reports whether the node did what it was asked for. One that did not has
// not taken in the heartbeat either.
func carriedOut(ans protocol.Answer) bool {
	switch ans.Code {
	case protocol.NoGuard, protocol.Stale, protocol.WentBack, protocol.Failed:
		return false
	}
	return true
}

// older reports whether the holder waited with an older ticket than the attempt that op asks
// for. Of equal ones the smaller id comes first. All readers count as having the id
// SharedHolder, the only one that a writer is told: if both took themselves for the older, they
// could swap votes for ever.
func older(ans protocol.Answer, op protocol.Op) bool {
	id := op.ID
	if op.Mode == protocol.Shared {
		id = protocol.SharedHolder
	}
	return ans.HolderTicket > 0 && (ans.HolderTicket < ans.Ticket || ans.HolderTicket == ans.Ticket && ans.Holder < id)
}

// NotInLine is what it is to a waiter that a node did not answer op, a Wait, a Raise, or
// a Release that gives back.
func NotInLine(op protocol.Op, lane, attempt int) core.LineEvent {
	ev := core.LineEvent{Kind: core.NotReturned, Node: lane, Attempt: attempt, Beat: op.Place.Beat}
	switch op.Kind {
	case protocol.Wait:
		ev.Kind = core.Unheard
	case protocol.Raise:
		ev.Kind = core.NotLifted
	}
	return ev
}

// Pushed is what a push of a node is to the waiter whose attempt it names.
func Pushed(p protocol.Push, lane, attempt int) core.LineEvent {
	return core.LineEvent{
		Kind: core.Pushed, Node: lane, Attempt: attempt, Beat: p.Beat, Token: p.Token,
		Lease: time.Duration(p.Lease) * time.Millisecond,
	}
}
