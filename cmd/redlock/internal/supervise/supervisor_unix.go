//go:build unix

package supervise

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"slices"
	"time"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/signals"
	"golang.org/x/sys/unix"
)

// Supervisor lets a command run only as long as its lease.
type Supervisor struct {
	log     *slog.Logger
	lease   Lease
	grace   time.Duration
	waitAll bool
	child   *child
	tty     *terminal
	signals chan os.Signal
	maxHold <-chan time.Time
	// isReload tells the signals that are for the command alone.
	isReload func(os.Signal) bool
	// wanted tells that the command has asked for the terminal.
	wanted bool
	// suspended tells that we have stopped the whole command. resting had stopped before that.
	suspended bool
	resting   []int
	// termed tells that TERM was passed on, and overdue when that has to be said.
	termed  bool
	overdue <-chan time.Time
	// status is how the command ended, once it has; over tells that nothing is left of it.
	status *unix.WaitStatus
	over   bool
	// asked tells that a signal asked redlock to end while it waited for survivors.
	asked bool
}

// The command must be gone when the validity ends, so KILL comes a little
// earlier: a signal takes effect when its receiver is next scheduled.
const (
	killShare  = 5 // one fifth of the grace
	killAhead  = 100 * time.Millisecond
	killAtOnce = 10 * time.Millisecond // with next to no grace
)

// killMargin is how long before the end of the validity KILL is sent.
func killMargin(grace time.Duration) time.Duration {
	return max(min(grace/killShare, killAhead), killAtOnce)
}

// stopTime is when the command has to be told to end.
func (s *Supervisor) stopTime() time.Time {
	return s.lease.Deadline().Add(-max(s.grace, killMargin(s.grace)))
}

var errNotExtended = fmt.Errorf("%w: it could not be extended in time", redlock.ErrLost)

// run returns how the command ended, or why it was stopped.
func (s *Supervisor) run() (unix.WaitStatus, error) {
	check := time.NewTimer(0)
	defer check.Stop()
	for {
		select {
		case r := <-s.child.reports:
			if done, err := s.heard(r); done {
				return s.exitStatus(), err
			}
		case sig := <-s.signals:
			if err := s.forward(sig.(unix.Signal)); err != nil {
				return 0, s.stop(err)
			}
		case <-s.lease.Context().Done():
			return 0, s.stop(context.Cause(s.lease.Context()))
		case <-s.maxHold:
			return 0, s.stop(redlock.ErrMaxHold)
		case <-s.overdue:
			s.log.Warn("ending", "pid", s.child.pid, "because", "it was told to end by TERM and has not yet; the lock is kept until then")
		case <-check.C:
			left := time.Until(s.stopTime())
			if left <= 0 {
				return 0, s.stop(errNotExtended)
			}
			s.child.guardUntil(s.lease.Deadline())
			s.child.wakeGuardian()
			check.Reset(max(left/2, min(left, pollEvery))) // an extension moves it
		}
	}
}

func (s *Supervisor) exitStatus() unix.WaitStatus {
	if s.status == nil {
		return 0
	}
	return *s.status
}

// heard handles what the guardian says. It tells whether the command is over, and why
// it was stopped, if it was.
func (s *Supervisor) heard(r report) (done bool, err error) {
	s.note(r)
	switch r.What {
	case cmdStopped:
		s.stopped(unix.WaitStatus(r.Status).StopSignal())
		return false, nil
	case guardianKilled:
		return true, s.stop(errUnguarded)
	}
	s.tty.takeBack(s.child.pid)
	switch {
	case r.Late:
		return true, s.stop(errNotExtended)
	case s.over:
		return true, nil
	case s.termed || s.status.Signaled():
		return true, s.stopRest()
	case s.waitAll:
		s.log.Info("background", "because", "the lock is kept until what the command left in the background has ended")
		return false, nil
	}
	s.child.letGo()
	return true, nil
}

// note keeps what a report changes for good.
func (s *Supervisor) note(r report) {
	switch r.What {
	case cmdEnded:
		ws := unix.WaitStatus(r.Status)
		s.status = &ws
		s.over = !r.Left
	case allGone:
		s.over = true
	case guardianKilled:
		s.child.root = os.Getpid() // the children of the guardian are ours now
	}
	if s.over {
		s.child.letGo()
	}
}

// forward passes a signal on. An error means that the command must not go on.
func (s *Supervisor) forward(sig unix.Signal) error {
	switch {
	case sig == unix.SIGCONT:
		return s.resume()
	case s.isReload(sig):
		if s.status == nil {
			s.sayRefused(sig, s.child.signalMain(sig))
		}
	case s.status != nil && sig == unix.SIGTSTP:
		s.suspend()
	case s.status != nil && slices.Contains(signals.Ending, os.Signal(sig)):
		return exit.Signaled(sig)
	case slices.Contains(signals.Ending, os.Signal(sig)):
		if sig == unix.SIGTERM {
			s.termed = true
			s.overdue = time.After(s.grace)
		}
		s.sayRefused(sig, s.child.signal(sig, groupOnly))
	default:
		s.child.signal(sig, groupOnly)
	}
	return nil
}

// sayRefused says which processes could not be sent a signal: those of other users.
func (s *Supervisor) sayRefused(sig unix.Signal, refused []proc) {
	for _, p := range refused[:min(len(refused), maxNamed)] {
		s.log.Error("refused", "pid", p.pid, "process", p.name, "signal", unix.SignalName(sig), "error", unix.EPERM)
	}
}

// forwarded are the signals that a running command gets from us, besides those
// that would end us.
var forwarded = []os.Signal{unix.SIGWINCH, unix.SIGTSTP, unix.SIGCONT}

// Available reports whether commands can be supervised on this system.
const Available = true

// Start starts the command of job. If it fails, the command has not run. Otherwise the caller
// must call Wait at once, and Close later.
func Start(job Job) (*Supervisor, error) {
	tty := openTerminal()
	signals.Notify(job.Signals, forwarded...) // what comes from now on is for the command
	what := order{path: job.Path, argv: job.Args, env: job.Env, foreground: tty.lendAtStart()}
	child, err := startChild(what, job.Lease.Deadline)
	signal.Ignore(unix.SIGTTOU) // we may have to handle the terminal from the background
	if err != nil {
		tty.takeBack(0) // from the process that was to become the command
		tty.close()
		return nil, err
	}
	if child.pid != 0 {
		job.Log.Info("started", "pid", child.pid)
	}
	s := &Supervisor{log: job.Log, lease: job.Lease, grace: job.Grace, waitAll: job.WaitAll,
		child: child, tty: tty, signals: job.Signals, isReload: job.IsReload}
	if !job.StopAt.IsZero() {
		s.maxHold = time.After(time.Until(job.StopAt))
	}
	return s, nil
}

// Wait supervises the command until it is over. It returns the command's exit code as a shell
// would, or why it had to stop the command.
func (s *Supervisor) Wait() (code int, err error) {
	ws, err := s.run()
	if err != nil {
		return 0, err
	}
	if ws.Signaled() {
		return exit.CodeSignalBase + int(ws.Signal()), nil
	}
	return ws.ExitStatus(), nil
}

// Close closes the terminal.
func (s *Supervisor) Close() { s.tty.close() }

// Exec replaces this process by a command. It returns only if that fails.
func Exec(path string, args, env []string) error {
	return startError(args[0], unix.Exec(path, args, env))
}
