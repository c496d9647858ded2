//go:build unix

package supervise

import (
	"context"
	"errors"
	"slices"
	"time"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/signals"
	"golang.org/x/sys/unix"
)

// errLeftBehind is why processes are stopped that have outlived a command which did not
// end by itself.
var errLeftBehind = errors.New("the command was ended and has left them behind")

// stopRest stops what a command has left behind that a signal has ended.
func (s *Supervisor) stopRest() error {
	// Most have got the same signal, and need a moment.
	soon := earlier(time.Now().Add(killAhead), s.stopTime())
	if s.awaitGone(func() time.Time { return soon }) {
		return nil
	}
	if err := s.stop(errLeftBehind); err != errLeftBehind {
		return err
	}
	return nil
}

// stop ends all that is left of the command because of cause: TERM, after the grace
// KILL. It returns the cause, or that the lease was lost meanwhile, once nothing is
// left. A process that cannot be stopped keeps the lock as long as the lease lasts.
func (s *Supervisor) stop(cause error) error {
	killAt := s.killTime(cause)
	remaining := time.Until(s.lease.Deadline())
	grace := time.Until(killAt())
	s.log.Warn("stopping", "because", reason(cause), "grace", max(grace, 0), "remaining", max(remaining, 0))
	s.child.wakeGuardian()
	if grace > 0 {
		to := everybody
		if cause == errLeftBehind && s.termed {
			to = others // some programs take a second TERM for an order to drop everything
		}
		s.sayRefused(unix.SIGTERM, s.child.signal(unix.SIGTERM, to))
		s.child.signal(unix.SIGCONT, everybody) // a stopped process would not notice
	}
	if !s.awaitGone(killAt) {
		s.child.signal(unix.SIGKILL, everybody)
		s.log.Info("killed")
		cause = s.outlast(cause)
	}
	s.tty.takeBack(s.child.pid)
	return cause
}

// reason is cause without what the nodes have said about it.
func reason(cause error) error {
	for _, why := range []error{redlock.ErrMaxHold, redlock.ErrLost} {
		if errors.Is(cause, why) {
			return why
		}
	}
	return cause
}

// killTime returns a function that tells when KILL is due: after the grace, but before
// the end of the validity.
func (s *Supervisor) killTime(cause error) func() time.Time {
	afterGrace := time.Now().Add(s.grace)
	inTime := func() time.Time {
		return earlier(afterGrace, s.lease.Deadline().Add(-killMargin(s.grace)))
	}
	if errors.Is(cause, redlock.ErrLost) {
		// An extension that succeeds after all comes too late for the command.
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

// awaitGone waits until nothing is left of the command, or for the time that limit
// tells.
func (s *Supervisor) awaitGone(limit func() time.Time) bool {
	for !s.over {
		left := time.Until(limit())
		if left <= 0 {
			return false
		}
		s.child.guardUntil(s.lease.Deadline())
		select {
		case r := <-s.child.reports:
			s.note(r)
		case sig := <-s.signals:
			s.asked = s.asked || slices.Contains(signals.Ending, sig) && !s.isReload(sig)
		case <-time.After(left):
		}
	}
	return true
}

// killPatience is how long KILL may take. It takes effect at once, unless a process sits in the
// kernel, or forks and ends so fast that it is seldom seen: until then it is sent often.
const killPatience = 5 * time.Second

// outlast sends KILL until nothing is left, and returns cause. If the lease ends
// before, there is no lock to keep, and it returns the reason for that.
func (s *Supervisor) outlast(cause error) error {
	late := time.Now().Add(killPatience)
	said := false
	s.asked = false
	for wait := pollEvery; ; {
		next := time.Now().Add(wait)
		if s.awaitGone(func() time.Time { return next }) {
			return cause
		}
		refused := s.child.signal(unix.SIGKILL, everybody)
		overdue := time.Now().After(late)
		if overdue || len(refused) > 0 {
			wait = min(2*wait, time.Second)
		}
		switch {
		case overdue && (!said || s.asked):
			s.saySurvivors(s.child.members())
			said, s.asked = true, false
		case len(refused) > 0 && (!said || s.asked):
			s.saySurvivors(refused)
			said, s.asked = true, false
		}
		if Lasts(s.lease) { // also one that was renewed after all
			continue
		}
		if !errors.Is(cause, redlock.ErrLost) && s.lease.Context().Err() != nil {
			cause = context.Cause(s.lease.Context())
		}
		if overdue && errors.Is(cause, redlock.ErrLost) {
			return cause // the guardian goes on
		}
	}
}

// maxNamed is how many processes are named at once.
const maxNamed = 10

// saySurvivors says what is left of the command, and why.
func (s *Supervisor) saySurvivors(left []proc) {
	lock := "kept until it ends"
	if !Lasts(s.lease) {
		lock = "lost"
	}
	if len(left) == 0 {
		s.log.Error("survived", "group", s.child.pid, "because", "it is hidden from this user or container: /proc does not show it", "lock", lock)
	}
	for _, p := range left[:min(len(left), maxNamed)] {
		s.log.Error("survived", "group", s.child.pid, "pid", p.pid, "process", p.name, "because", p.survives(), "lock", lock)
	}
}
