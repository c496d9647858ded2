//go:build unix

package supervise

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"slices"
	"time"

	"example.com/redlock"
	"golang.org/x/sys/unix"
)

// handleStop handles the report that sig has stopped the command.
func (s *Supervisor) handleStop(sig unix.Signal) {
	forTerminal := sig == unix.SIGTTIN || sig == unix.SIGTTOU
	if forTerminal {
		s.wantsTerminal = true
		if s.lendTerminal() {
			s.child.signal(unix.SIGCONT, scopeGroup)
			return
		}
	}
	if (forTerminal || sig == unix.SIGTSTP) && s.tty != nil && s.tty.noJobControl {
		// The kernel does not let a terminal stop a job that no shell could continue. Without us in between, it would
		// not have stopped the command.
		s.child.signal(unix.SIGCONT, scopeGroup)
		return
	}
	s.suspend(forTerminal && s.tty != nil && !s.tty.lentBySibling())
}

// suspend stops the whole tree, and then this process. The lease is not renewed while we are stopped, so if one
// process cannot be stopped, all are continued. forTerminal says that the command needs a terminal that our job lacks.
func (s *Supervisor) suspend(forTerminal bool) {
	if !s.suspended { // else the command has stopped again before we have continued the rest
		s.recordStoppedByOthers()
	}
	if !s.commandStopped() {
		return
	}
	s.suspended = true
	refused := s.child.signal(unix.SIGSTOP, scopeAll)
	if !awaitStopped(refused, s.stopTime()) {
		s.logRefused(unix.SIGSTOP, refused)
		s.continueTree()
		return
	}
	if !s.commandStopped() { // stopping the tree has taken some time
		s.continueTree()
		return
	}
	if s.tty.takeBack(s.child.pid) {
		// ^Z reached only the command's group. The rest of our job, such as a script around us,
		// has to stop too. We ignore that signal, because stopSelf stops us for certain.
		signal.Ignore(unix.SIGTSTP)
		_ = unix.Kill(0, unix.SIGTSTP)
		signal.Notify(s.job.Signals, unix.SIGTSTP)
	}
	s.child.send(controlSuspended) // a stopped command does no harm, so it needs no deadline
	if !forTerminal || !stopJobForTerminal() {
		stopSelf()
	}
}

// stopJobForTerminal stops our whole group, as the kernel would if the command were part of it. That is how a shell, or
// another redlock above us, learns that the job needs the terminal. It reports whether we have been continued since,
// which does not happen in an orphaned group, where the kernel discards the signal.
func stopJobForTerminal() bool {
	continued := make(chan os.Signal, 1)
	signal.Notify(continued, unix.SIGCONT)
	defer signal.Stop(continued)
	_ = unix.Kill(0, unix.SIGTTIN)
	for range 10 { // count short waits, because one long timer could expire while we are stopped
		select {
		case <-continued:
			return true
		case <-time.After(wakeInterval):
		}
	}
	return false
}

// recordStoppedByOthers records the processes outside the command's group that are stopped already.
func (s *Supervisor) recordStoppedByOthers() {
	s.stoppedByOthers = nil
	for _, p := range s.child.members() {
		if p.stopped() && p.group != s.child.pid {
			s.stoppedByOthers = append(s.stoppedByOthers, p.pid)
		}
	}
}

// commandStopped reports whether the command is still stopped. Another process may have continued it. It may also
// have ended, and we would not notice that while we are stopped.
func (s *Supervisor) commandStopped() bool {
	if p, ok := readProcess(s.child.pid); ok {
		return p.stopped()
	}
	// /proc does not show it. If it has exited, only its background processes have to be
	// stopped. If it still exists, we trust the guardian's report that it has stopped.
	return s.status != nil || s.child.hasGroup()
}

// awaitStopped reports whether processes that we may not signal stop before limit. The terminal may
// have sent them the same signal as the command.
func awaitStopped(refused []process, limit time.Time) bool {
	limit = earlier(limit, time.Now().Add(time.Second))
	mayRun := func(p process) bool {
		if p.hidden {
			return true
		}
		now, ok := readProcess(p.pid)
		return ok && !now.stopped()
	}
	for slices.ContainsFunc(refused, mayRun) {
		if time.Now().After(limit) {
			return false
		}
		time.Sleep(pollInterval)
	}
	return true
}

// continueTree continues the tree, except for the processes that others had stopped. Children come before their
// parents, because a parent such as sudo stops itself again if it finds its child stopped.
func (s *Supervisor) continueTree() {
	s.suspended = false
	for _, p := range slices.Backward(s.child.members()) {
		if p.group != s.child.pid && !slices.Contains(s.stoppedByOthers, p.pid) {
			_ = p.signal(unix.SIGCONT)
		}
	}
	s.child.signal(unix.SIGCONT, scopeGroup)
}

// resume handles CONT, which follows a stop of the whole tree or of this process alone. It continues
// the command, unless the lease has ended meanwhile.
func (s *Supervisor) resume() error {
	if err := s.checkLease(); err != nil {
		return err
	}
	if s.wantsTerminal || s.tty.isExclusive() {
		s.lendTerminal() // does nothing after bg, because our job lacks the terminal
	}
	s.child.guardUntil(s.job.Lease.Deadline())
	s.continueTree()
	return nil
}

// checkLease extends the lease, because it may have been broken meanwhile. If the nodes do not
// answer, the lease stays valid until its current deadline.
func (s *Supervisor) checkLease() error {
	ctx, cancel := context.WithDeadline(s.job.Lease.Context(), s.stopTime())
	defer cancel()
	err := s.job.Lease.Extend(ctx)
	switch {
	case s.job.Lease.Context().Err() != nil:
		return context.Cause(s.job.Lease.Context())
	case errors.Is(err, redlock.ErrLost):
		return err
	case time.Until(s.stopTime()) <= 0:
		return errNotExtended
	}
	return nil
}
