package every

import (
	"context"
	"errors"
	"fmt"
	"time"

	"example.com/redlock"
)

// ErrStillRunning means that Options.Wait ended while another caller was still running the job of
// this period. The error is also an ErrHeld.
var ErrStillRunning = errors.New("the job is still running, so its outcome is unknown")

// OverdueError means that the job was not started, because a run from an earlier period still has
// the name. It is an ErrHeld, and errors.As finds it.
type OverdueError struct {
	Name string
	// Owner is the label of the holder, if it has one.
	Owner string
	// Since is about when the holder took the name. It is zero if the store cannot tell, for example
	// because readers or another library hold the name.
	Since time.Time
	// Age is how long ago Since was when the job was refused, or 0.
	Age time.Duration
	// KeptUntil is set if the earlier run has ended, but keeps the name until then. That happens
	// after a change of the schedule, or if two schedules share a name.
	KeptUntil time.Time

	refusal error
}

func newOverdueError(name string, h holder, refusal error) *OverdueError {
	e := &OverdueError{Name: name, Owner: h.owner, Since: h.since, KeptUntil: h.keptUntil, refusal: refusal}
	if !h.since.IsZero() {
		e.Age = time.Since(h.since)
	}
	return e
}

func (e *OverdueError) Error() string {
	holder := "another client"
	if e.Owner != "" {
		holder = fmt.Sprintf("%q", e.Owner)
	}
	if e.Since.IsZero() {
		holder += " took the lock at an unknown time"
	} else {
		holder += fmt.Sprintf(" took the lock %v ago, in an earlier period,", e.Age.Round(time.Second))
	}
	state := "still holds it"
	if !e.KeptUntil.IsZero() {
		state = "keeps it until " + e.KeptUntil.Format(time.RFC3339)
	}
	return fmt.Sprintf("redlock: %q is overdue and was not started: %s and %s", e.Name, holder, state)
}

// Unwrap returns the ErrHeld with which the store has refused the name.
func (e *OverdueError) Unwrap() error { return e.refusal }

// IsSkip reports whether an error of Start, StartSchedule or Acquire only means that another caller
// has this period. It is false for an OverdueError and for ErrStillRunning.
func IsSkip(err error) bool {
	_, overdue := errors.AsType[*OverdueError](err)
	interrupted := errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded)
	return errors.Is(err, redlock.ErrHeld) && !overdue && !interrupted && !errors.Is(err, ErrStillRunning)
}

// stillRunningError is the ErrStillRunning of one wait.
type stillRunningError struct {
	name, owner string
	waited      time.Duration
}

func (e stillRunningError) Error() string {
	return fmt.Sprintf("redlock: waited %v for %q, which %q holds: %v", e.waited.Round(100*time.Millisecond), e.name, e.owner, ErrStillRunning)
}

func (e stillRunningError) Unwrap() []error { return []error{ErrStillRunning, redlock.ErrHeld} }

// unknownHolderError is no ErrHeld, because the job may not be running anywhere.
func unknownHolderError(name string) error {
	return fmt.Errorf("redlock: %q was not started: the name is blocked, but %w shows a run that holds it", name, redlock.ErrNoQuorum)
}

// lateError replaces err, the error of a try that limit has ended. That would look like the end of
// the caller's own context, or like a skip.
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
