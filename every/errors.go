package every

import (
	"errors"
	"fmt"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/shared/nodetext"
)

var (
	// ErrUnfinished means that this period's run has failed, was killed or could not record its success. If the period
	// is still reserved, Locker.Break lets the job run again. The error also matches redlock.ErrHeld.
	ErrUnfinished = errors.New("this period's run did not finish")
	// ErrStillRunning means that Options.Wait or the period ended while another caller was still running
	// the job. The error also matches redlock.ErrHeld.
	ErrStillRunning = errors.New("the job is still running, so its outcome is unknown")
	// ErrDataLost means that Redis may have lost this period's reservation, so the job may have run already. Only
	// the checked mode notices that. A new server looks the same in its first period, unless it was initialised with
	// InitOptions.Force. With Options.RetryFailed, the job runs instead.
	ErrDataLost = errors.New("it is not known whether the job has run, because Redis is new, or has restarted or lost its data in this period")
)

// OverdueError means that the job was not started, because a run from an earlier period still blocks
// the lock. It matches redlock.ErrHeld. Use errors.As to get the details.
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
	// Disputed reports that a clock is wrong, as in redlock.Status, so the run may belong to this period after all.
	Disputed bool

	refusal error
}

func newOverdueError(name string, h holder, refusal error) *OverdueError {
	e := &OverdueError{Name: name, Owner: h.owner, Since: h.since, KeptUntil: h.keptUntil, Disputed: h.disputed, refusal: refusal}
	if !h.since.IsZero() {
		e.Age = time.Since(h.since)
	}
	return e
}

func (e *OverdueError) Error() string {
	holder := holderText(e.Owner)
	if e.Disputed {
		return fmt.Sprintf("redlock: %q may be overdue and was not started: the lock of %s is %s; check the clocks", e.Name, holder, nodetext.Disputed)
	}
	if e.Since.IsZero() {
		holder += " took the lock at an unknown time"
	} else {
		holder += fmt.Sprintf(" took the lock %v ago, in an earlier period,", e.Age.Round(time.Second))
	}
	state := "still holds it"
	if !e.KeptUntil.IsZero() {
		state = fmt.Sprintf("keeps it until %s; the schedule may have changed: if so, end the reservation with Locker.Break", e.KeptUntil.Format(time.RFC3339))
	}
	return fmt.Sprintf("redlock: %q is overdue and was not started: %s and %s", e.Name, holder, state)
}

// Unwrap returns the store's refusal, which matches redlock.ErrHeld.
func (e *OverdueError) Unwrap() error { return e.refusal }

// SkipError means that the job was not started, because another caller's run in this period has succeeded or is
// in progress. It matches redlock.ErrHeld. Use errors.As to get the details.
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

// unfinished and stillRunning also match ErrHeld, whose text %.0w leaves out.
func (j job) unfinished(owner, advice string) error {
	return fmt.Errorf("redlock: %q: %w: it was started by %s, and has failed, was killed or could not record its success%s%.0w",
		j.name, ErrUnfinished, holderText(owner), advice, redlock.ErrHeld)
}

func (s *starter) stillRunning(owner string) error {
	waited := time.Since(s.began).Round(100 * time.Millisecond)
	return fmt.Errorf("redlock: waited %v for %q, which %s holds: %w%.0w", waited, s.name, holderText(owner), ErrStillRunning, redlock.ErrHeld)
}

// holderText quotes the label of a lock's holder, which may have none.
func holderText(owner string) string {
	if owner == "" {
		return "another client"
	}
	return fmt.Sprintf("%q", owner)
}

// unknown does not match ErrHeld, because the job may not be running anywhere.
func (j job) unknown(what string) error {
	return fmt.Errorf("redlock: %q was not started: the lock is not free, but %s could not be determined, because the store is %w", j.name, what, redlock.ErrNoQuorum)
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
