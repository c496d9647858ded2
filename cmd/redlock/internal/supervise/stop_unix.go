//go:build unix

package supervise

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/signals"
	"example.com/redlock/cmd/redlock/internal/ui"
	"golang.org/x/sys/unix"
)

// The command must be gone when the lease ends. A signal takes effect only when its receiver is next
// scheduled, so KILL comes earlier by a margin: a share of the grace, within these bounds.
const (
	killMarginShare = 5 // one fifth
	minKillMargin   = 10 * time.Millisecond
	maxKillMargin   = 100 * time.Millisecond
)

// killTimeout is how long KILL may take. It works at once, unless a process is blocked in the kernel,
// or forks faster than we can list it. Until this timeout, KILL is repeated every pollInterval.
const killTimeout = 5 * time.Second

// killMargin is how long before the end of the lease KILL is sent.
func killMargin(grace time.Duration) time.Duration {
	return max(min(grace/killMarginShare, maxKillMargin), minKillMargin)
}

// stopTime is when the command has to be sent TERM, unless the lease is extended.
func (s *Supervisor) stopTime() time.Time {
	return s.job.Lease.Deadline().Add(-max(s.job.Grace, killMargin(s.job.Grace)))
}

// errLeftBehind is the cause for stopping the processes that outlive the command.
var errLeftBehind = errors.New("the command has ended and left processes behind")

// stopLeftovers stops the processes that outlive the command. It returns an error only if the lease
// ended meanwhile.
func (s *Supervisor) stopLeftovers() error {
	// Most of them have received the same signal, or EOF on their input, and will exit shortly.
	soon := earlier(time.Now().Add(maxKillMargin), s.stopTime())
	if s.awaitGone(func() time.Time { return soon }) || s.awaitInterrupted() {
		return nil
	}
	if err := s.stop(errLeftBehind); err != errLeftBehind {
		return err
	}
	return nil
}

// awaitInterrupted gives the processes that have just received INT the grace to clean up, because many abandon that
// at a second signal. The others get TERM at once. It reports whether all are gone.
func (s *Supervisor) awaitInterrupted() bool {
	graceEnd := s.interruptedAt.Add(s.job.Grace)
	limit := func() time.Time { return earlier(graceEnd, s.stopTime()) }
	// Without a list of the processes, we could not single out those that INT has missed.
	if time.Until(limit()) <= 0 || s.termSent || s.job.KillMixed || len(s.child.members()) == 0 {
		return false
	}
	s.child.wakeGuardian()
	s.askToEnd(unix.SIGTERM, scopeNotInterrupted)
	s.child.signal(unix.SIGCONT, scopeAll)
	return s.awaitGone(limit)
}

// stop ends all that is left of the command: first TERM, and KILL after the grace. It returns cause,
// or the loss of the lease if that came meanwhile. While a process survives, stop does not return
// as long as the lease lasts, so the lock is kept.
func (s *Supervisor) stop(cause error) error {
	s.stoppedAt = time.Now()
	graceEnd := s.killTime(cause)
	killAt := func() time.Time {
		if s.job.KillMixed && s.status != nil {
			return time.Now() // the grace was for the command alone
		}
		return graceEnd()
	}
	remaining := time.Until(s.job.Lease.Deadline())
	grace := time.Until(killAt())
	s.job.Log.Warn("stopping", "because", reason(cause), "grace", max(grace, 0), "remaining", max(remaining, 0))
	s.child.wakeGuardian()
	if grace > 0 {
		to := scopeAll
		if cause == errLeftBehind && s.termSent {
			to = scopeOthers // some programs abort their clean-up at a second TERM
		}
		s.askToEnd(unix.SIGTERM, to)
		s.child.signal(unix.SIGCONT, scopeAll) // a stopped process would not notice
	}
	if !s.awaitGone(killAt) {
		s.child.signal(unix.SIGKILL, scopeAll)
		s.job.Log.Info("killed")
		cause = s.killUntilGone(cause)
	}
	s.tty.takeBack(s.child.pid)
	if cause == errNotExtended {
		return s.whyNotExtended()
	}
	return cause
}

// explainTimeout is how long whyNotExtended waits for a renewal.
const explainTimeout = 500 * time.Millisecond

// whyNotExtended returns the loss of a lease whose deadline is near or has passed. Only the lease knows the cause, and
// Extend reveals it: it either fails as the renewals did, or notices the expiry and sends nothing, as after a suspension.
func (s *Supervisor) whyNotExtended() error {
	ctx, cancel := context.WithTimeout(context.Background(), explainTimeout)
	defer cancel()
	err := s.job.Lease.Extend(ctx)
	if loss := cmp.Or(context.Cause(s.job.Lease.Context()), err); errors.Is(loss, redlock.ErrLost) {
		return loss
	}
	if faults := ui.FaultsIn(err); faults != "" {
		return fmt.Errorf("%w: it could not be renewed: %s", redlock.ErrLost, faults) // only the loss decides the exit code
	}
	return errNotExtended
}

// reason shortens cause for the log, by leaving out each node's error.
func reason(cause error) error {
	for _, why := range []error{redlock.ErrMaxHold, redlock.ErrLost} {
		if errors.Is(cause, why) {
			return why
		}
	}
	return cause
}

// killTime returns a function that returns when KILL is due: after the grace, but before the end of
// the lease.
func (s *Supervisor) killTime(cause error) func() time.Time {
	afterGrace := time.Now().Add(s.job.Grace)
	inTime := func() time.Time {
		return earlier(afterGrace, s.job.Lease.Deadline().Add(-killMargin(s.job.Grace)))
	}
	if errors.Is(cause, redlock.ErrLost) {
		// The command is stopped for good, so a late extension does not postpone KILL.
		fixed := inTime()
		return func() time.Time { return fixed }
	}
	return inTime // the lease is still renewed
}

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}

// awaitGone waits until nothing is left of the command, and reports whether that happened before
// limit. The limit may move while it waits.
func (s *Supervisor) awaitGone(limit func() time.Time) bool {
	for !s.over {
		left := time.Until(limit())
		if left <= 0 {
			return false
		}
		s.child.guardUntil(s.job.Lease.Deadline())
		select {
		case r := <-s.child.reports:
			s.record(r)
		case sig := <-s.relay.reports:
			s.handleWitnessed(sig)
		case <-s.relay.due:
			s.passUp()
		case sig := <-s.job.Signals:
			if signals.IsEnding(sig) && !s.job.IsReload(sig) {
				s.endRequested = true
			}
		case <-time.After(left):
		}
	}
	return true
}

// killUntilGone repeats KILL until nothing is left, and returns cause. If the lease is lost first,
// there is no lock to keep. It then gives up after killTimeout, and returns the loss.
func (s *Supervisor) killUntilGone(cause error) error {
	lease := s.job.Lease
	timeout := time.Now().Add(killTimeout)
	interval := pollInterval
	logged := false
	s.endRequested = false
	for {
		next := time.Now().Add(interval)
		if s.awaitGone(func() time.Time { return next }) {
			return cause
		}
		survivors := s.child.signal(unix.SIGKILL, scopeAll)
		overdue := time.Now().After(timeout)
		if overdue || len(survivors) > 0 {
			interval = min(2*interval, time.Second)
			// Log the survivors once, and again after each signal, to explain why redlock has not exited.
			if !logged || s.endRequested {
				if overdue {
					survivors = s.child.members()
				}
				s.logSurvivors(survivors)
				logged = true
				s.endRequested = false
			}
		}
		if Lasts(lease) { // including a lease whose renewal succeeded late
			continue
		}
		if !errors.Is(cause, redlock.ErrLost) && lease.Context().Err() != nil {
			cause = context.Cause(lease.Context())
		}
		if overdue && errors.Is(cause, redlock.ErrLost) {
			return cause // the guardian keeps sending KILL
		}
	}
}

// logSurvivors logs the processes that KILL has not ended, and why.
func (s *Supervisor) logSurvivors(survivors []process) {
	lock := "kept until it ends"
	if !Lasts(s.job.Lease) {
		lock = "lost"
	}
	if len(survivors) == 0 {
		s.job.Log.Error("survived", "group", s.child.pid, "because", "it is hidden from this user or container: /proc does not show it", "lock", lock)
	}
	for _, p := range survivors[:min(len(survivors), maxLogged)] {
		s.job.Log.Error("survived", "group", s.child.pid, "pid", p.pid, "process", p.name, "because", p.survivalReason(), "lock", lock)
	}
}
