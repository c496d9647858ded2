package backend

import (
	"fmt"
	"time"
)

// ClockReason says in a word what is wrong with the clock of a node.
type ClockReason string

// The reasons.
const (
	// ClockAhead: it jumped ahead, or runs fast.
	ClockAhead ClockReason = "ahead"
	// ClockBehind: it went back, or runs slow.
	ClockBehind ClockReason = "behind"
	// ClockFrozen: it stands still.
	ClockFrozen ClockReason = "frozen"
	// ClockMoved: it moved, but this client has not seen how: the node is in
	// quarantine for it.
	ClockMoved ClockReason = "moved"
	// ClockUndecided: it may have moved, or those of others, and too few nodes answer in
	// time to tell.
	ClockUndecided ClockReason = "undecided"
)

// ClockError says that a node does not vote for its clock, and why. It is found, with
// errors.As, in the error of a Vote, a NodeState or an Event, beside ErrQuarantined if
// waiting is what helps.
type ClockError struct {
	Reason ClockReason
	// By is how far the clock moved at least, negative if it fell behind; zero if that
	// is not known.
	By time.Duration
}

func (e *ClockError) Error() string {
	by := ""
	if e.By != 0 {
		by = fmt.Sprint(" by ", e.By.Abs().Round(time.Millisecond))
	}
	switch e.Reason {
	case ClockAhead:
		return "clock moved ahead" + by + ", so leases expire early"
	case ClockBehind:
		return "clock fell behind" + by + ", so leases expire late"
	case ClockFrozen:
		return "clock has stopped, so leases do not expire"
	case ClockUndecided:
		return "its clock or another node's clock may have jumped, and too few answers came in time to tell"
	}
	return "clock moved, so leases may have expired early"
}
