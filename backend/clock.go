package backend

import (
	"fmt"
	"time"
)

// ClockReason identifies a problem with a node's clock.
type ClockReason string

// These are the reasons for a [ClockError].
const (
	// ClockAhead means that the clock jumped ahead or runs fast.
	ClockAhead ClockReason = "ahead"
	// ClockBehind means that the clock jumped back or runs slow.
	ClockBehind ClockReason = "behind"
	// ClockFrozen means that the clock has stopped.
	ClockFrozen ClockReason = "frozen"
	// ClockMoved means that the node is in quarantine because its clock moved, but this client did
	// not see how.
	ClockMoved ClockReason = "moved"
	// ClockUndecided means that either this clock or other nodes' clocks may have moved, and too
	// few nodes answer in time to tell which.
	ClockUndecided ClockReason = "undecided"
)

// ClockError describes the clock problem that prevents a node from voting. Use errors.As to obtain
// it from the error of a [Vote], [NodeState] or [Event]. That error also matches redlock.ErrQuarantined
// if waiting solves the problem.
type ClockError struct {
	Reason ClockReason
	// By is the least that the clock moved. It is negative if the clock fell behind, and zero if
	// the amount is unknown.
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
