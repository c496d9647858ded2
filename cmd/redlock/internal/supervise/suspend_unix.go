//go:build unix

package supervise

import (
	"context"
	"errors"
	"os/signal"
	"slices"
	"time"

	"example.com/redlock"
	"golang.org/x/sys/unix"
)

// stopped is called when the command has been stopped by sig.
func (s *Supervisor) stopped(sig unix.Signal) {
	byTerminal := sig == unix.SIGTSTP || sig == unix.SIGTTIN || sig == unix.SIGTTOU
	if sig == unix.SIGTTIN || sig == unix.SIGTTOU {
		s.wanted = true
		if s.tty.give(s.child.pid) {
			s.child.signal(unix.SIGCONT, groupOnly)
			return
		}
	}
	if byTerminal && s.tty != nil && s.tty.alone {
		// The kernel does not let a terminal stop a job that nobody could
		// continue, and would not have without us in between.
		s.child.signal(unix.SIGCONT, groupOnly)
		return
	}
	s.suspend()
}

// suspend stops all of the command, and then us: while we are stopped nobody renews
// the lease. If part of the command cannot be stopped, everything goes on.
func (s *Supervisor) suspend() {
	if !s.suspended { // else the command has stopped again before we have continued the rest
		s.noteResting()
	}
	if !s.halted() {
		return
	}
	s.suspended = true
	refused := s.child.signal(unix.SIGSTOP, everybody)
	if !allHalted(refused, s.stopTime()) {
		s.sayRefused(unix.SIGSTOP, refused)
		s.wake()
		return
	}
	if !s.halted() { // to stop all has taken some time
		s.wake()
		return
	}
	if s.tty.takeBack(s.child.pid) {
		// ^Z reached the command's group only; the rest of the job, a script
		// around us for instance, has to stop too. We do so below for certain.
		signal.Ignore(unix.SIGTSTP)
		_ = unix.Kill(0, unix.SIGTSTP)
		signal.Notify(s.signals, unix.SIGTSTP)
	}
	s.child.tell(guardStopped) // what is stopped does no harm, and may go on with us
	stopSelf()
}

// noteResting notes the processes that somebody else has stopped.
func (s *Supervisor) noteResting() {
	s.resting = nil
	for _, p := range s.child.members() {
		if p.halted() && p.group != s.child.pid {
			s.resting = append(s.resting, p.pid)
		}
	}
}

// halted tells whether the command is still stopped. Somebody may have continued it, or it
// has ended, which we would not notice while we are stopped.
func (s *Supervisor) halted() bool {
	p, ok := readProc(s.child.pid)
	return p.halted() || !ok && (s.status != nil || s.child.hasGroup())
}

// allHalted tells whether processes that we may not stop have stopped before limit: the
// same terminal may have told them to.
func allHalted(refused []proc, limit time.Time) bool {
	limit = earlier(limit, time.Now().Add(time.Second))
	for ; ; time.Sleep(pollEvery) {
		running := slices.ContainsFunc(refused, func(p proc) bool {
			now, ok := readProc(p.pid)
			return p.hidden || ok && !now.halted()
		})
		if !running || time.Now().After(limit) {
			return !running
		}
	}
}

// wake continues the command, but for what had stopped before.
func (s *Supervisor) wake() {
	s.suspended = false
	s.child.signal(unix.SIGCONT, groupOnly)
	for _, p := range s.child.members() {
		if p.group != s.child.pid && !slices.Contains(s.resting, p.pid) {
			_ = p.signal(unix.SIGCONT)
		}
	}
}

// resume is called at CONT: after a stop of the command, or of ours alone. It
// lets the command go on, unless the lease did not outlast the stop.
func (s *Supervisor) resume() error {
	if err := s.checkLease(); err != nil {
		return err
	}
	if s.tty != nil && (s.tty.whole || s.wanted) {
		s.tty.give(s.child.pid) // after fg; after bg it is not ours to give
	}
	s.child.guardUntil(s.lease.Deadline())
	s.wake()
	return nil
}

// checkLease asks the nodes, because the lease may have been broken meanwhile.
// If they do not answer, what is left of the validity counts.
func (s *Supervisor) checkLease() error {
	ctx, cancel := context.WithDeadline(s.lease.Context(), s.stopTime())
	defer cancel()
	err := s.lease.Extend(ctx)
	switch {
	case s.lease.Context().Err() != nil:
		return context.Cause(s.lease.Context())
	case errors.Is(err, redlock.ErrLost):
		return err
	case time.Until(s.stopTime()) <= 0:
		return errNotExtended
	}
	return nil
}
