package every

import (
	"context"
	"errors"
	"fmt"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/shared/nodetext"
)

// ErrStillRunning means that Options.Wait ended while another caller was still running the job of
// this period. The error also matches redlock.ErrHeld.
var ErrStillRunning = errors.New("the job is still running, so its outcome is unknown")

// OverdueError means that the job was not started, because a run from an earlier period still blocks
// the lock. It matches redlock.ErrHeld. Use errors.As to get the details. Options.OnOverdue also
// receives one, with KeptUntil set, for a job that is due more often than its period allows.
type OverdueError struct {
	Name string
	// Owner is the label of the holder, if it has one.
	Owner string
	// Since is approximately when the holder acquired the lock. It is zero if the store cannot tell, for
	// example because readers or another library hold the lock.
	Since time.Time
	// Age is the time from Since until the job was refused, or 0 if Since is unknown.
	Age time.Duration
	// KeptUntil is the end of the earlier run's minimum hold, if that run has already finished. This
	// happens after the schedule changes, or if two schedules share a lock. Locker.Break ends the hold.
	KeptUntil time.Time
	// Disputed reports that the lease or hold has expired by the server's clock, but not by a client's. One of
	// the clocks is wrong, so the run may belong to this period after all.
	Disputed bool

	// period is 0 unless the job is due more often than this period allows.
	period  time.Duration
	refusal error
}

func newOverdueError(name string, h holder, refusal error) *OverdueError {
	e := &OverdueError{Name: name, Owner: h.owner, Since: h.since, KeptUntil: h.keptUntil, Disputed: h.disputed, refusal: refusal}
	if !h.since.IsZero() {
		e.Age = time.Since(h.since)
	}
	return e
}

func newTooOftenError(skip *SkipError, period time.Duration) *OverdueError {
	e := newOverdueError(skip.Name, holder{owner: skip.Owner, since: skip.Since, keptUntil: skip.KeptUntil}, skip.refusal)
	e.period = period
	return e
}

// isReservation reports whether only a reservation is left, which is the minimum hold of a finished run.
func (e *OverdueError) isReservation() bool { return !e.KeptUntil.IsZero() }

func (e *OverdueError) Error() string {
	const changed, remedy = "the schedule may have changed", "end the reservation with Locker.Break"
	if e.period > 0 {
		return fmt.Sprintf("redlock: %q is started more often than its period of %v allows, so some starts are skipped; %s: "+
			"if so, set the period to the shortest time between two ticks, then %s", e.Name, e.period, changed, remedy)
	}
	holder := "another client"
	if e.Owner != "" {
		holder = fmt.Sprintf("%q", e.Owner)
	}
	if e.Disputed {
		return fmt.Sprintf("redlock: %q may be overdue and was not started: the lock of %s has %s; check the clocks", e.Name, holder, nodetext.Disputed)
	}
	if e.Since.IsZero() {
		holder += " took the lock at an unknown time"
	} else {
		holder += fmt.Sprintf(" took the lock %v ago, in an earlier period,", e.Age.Round(time.Second))
	}
	state := "still holds it"
	if e.isReservation() {
		state = fmt.Sprintf("keeps it until %s; %s: if so, %s", e.KeptUntil.Format(time.RFC3339), changed, remedy)
	}
	return fmt.Sprintf("redlock: %q is overdue and was not started: %s and %s", e.Name, holder, state)
}

// Unwrap returns the store's refusal, which matches redlock.ErrHeld.
func (e *OverdueError) Unwrap() error { return e.refusal }

// SkipError means that the job was not started, because another caller is running or has run it in
// this period. It matches redlock.ErrHeld. Use errors.As to get the details.
type SkipError struct {
	Name string
	// Owner is the label of that caller, if it has one.
	Owner string
	// Since is approximately when that caller acquired the lock, or zero if the store cannot tell.
	Since time.Time
	// KeptUntil is the end of the run's minimum hold, or zero while the run is in progress.
	KeptUntil time.Time

	refusal error
}

func (e *SkipError) Error() string { return e.refusal.Error() }

// Unwrap returns the store's refusal, which matches redlock.ErrHeld.
func (e *SkipError) Unwrap() error { return e.refusal }

// IsSkip reports whether an error from Start, StartSchedule or Acquire only means that another caller
// is running or has run this period's job. It returns false for an OverdueError, which includes an
// earlier period's minimum hold, and for ErrStillRunning.
func IsSkip(err error) bool {
	_, overdue := errors.AsType[*OverdueError](err)
	interrupted := errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded)
	return errors.Is(err, redlock.ErrHeld) && !overdue && !interrupted && !errors.Is(err, ErrStillRunning)
}

// stillRunningError wraps ErrStillRunning with the details of the wait.
type stillRunningError struct {
	name, owner string
	waited      time.Duration
}

func (e stillRunningError) Error() string {
	return fmt.Sprintf("redlock: waited %v for %q, which %q holds: %v", e.waited.Round(100*time.Millisecond), e.name, e.owner, ErrStillRunning)
}

func (e stillRunningError) Unwrap() []error { return []error{ErrStillRunning, redlock.ErrHeld} }

// unknownHolderError does not match ErrHeld, because the job may not be running anywhere.
func unknownHolderError(name string) error {
	return fmt.Errorf("redlock: %q was not started: the lock is not free, but its holder could not be determined, because the store is %w", name, redlock.ErrNoQuorum)
}

// lateError replaces err, the error of the last attempt, once the acquisition has timed out after limit.
// The caller would mistake err itself for a timeout of its own context, or for a skip.
func lateError(name string, limit time.Duration, err error) error {
	late := &redlock.QuorumError{Op: "acquire", Name: name}
	if cause, ok := errors.AsType[*redlock.QuorumError](err); ok {
		*late = *cause
	}
	obstacle := redlock.ErrNoQuorum
	if errors.Is(late, redlock.ErrOverloaded) && !errors.Is(late, redlock.ErrNoQuorum) {
		obstacle = redlock.ErrOverloaded
	}
	reasons := []error{obstacle, fmt.Errorf("too late for this period after %v", limit.Round(time.Millisecond))}
	for _, reason := range late.Reasons {
		if errors.Is(reason, redlock.ErrQuarantined) {
			reasons = append(reasons, reason)
		}
	}
	late.Reasons = reasons
	late.MayRemain = redlock.MayBeHeld(err)
	return late
}
