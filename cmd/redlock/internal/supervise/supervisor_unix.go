//go:build unix

package supervise

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"time"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/signals"
	"golang.org/x/sys/unix"
)

// Available reports whether commands can be supervised on this system.
const Available = true

// jobControl are the signals that a running command gets from us, besides signals.Ending.
var jobControl = []os.Signal{unix.SIGWINCH, unix.SIGTSTP, unix.SIGCONT}

// repeatWindow is how soon a repeated signal still counts as the same request to end. timeout(1) signals both its
// child and its group, and many tools abandon their clean-up at a second signal. A person does not type that fast.
const repeatWindow = 100 * time.Millisecond

var errNotExtended = fmt.Errorf("%w: it could not be renewed in time", redlock.ErrLost)

// Supervisor lets one command run only as long as its lease lasts. It has no lock: only the
// goroutine that calls Wait uses it.
type Supervisor struct {
	job   Job
	child *child
	tty   *terminal
	relay relay

	// status is how the command ended. It is nil while the command runs.
	status *unix.WaitStatus
	// over is true once nothing is left of the command and its descendants.
	over bool
	// replaced is true once the job of setsid(1) has become the command. That job cannot use the terminal.
	replaced bool
	// noticeDue fires when we have waited for background jobs for noticeDelay.
	noticeDue <-chan time.Time
	// finishedAt is when the last process ended that the lease had to cover. It is zero until then, and if the
	// guardian has killed them or was killed.
	finishedAt time.Time
	// stoppedAt is when we began to stop the command, or zero.
	stoppedAt time.Time

	// forwardedAt is when each of signals.Ending was last passed on.
	forwardedAt map[unix.Signal]time.Time
	// termSent is true once a TERM has been passed on.
	termSent bool
	// termOverdue fires when the grace after the last such TERM is over.
	termOverdue <-chan time.Time
	// interruptedAt is when the command's group last received INT, from the terminal or from us.
	interruptedAt time.Time
	// endRequested is true if a signal has asked redlock to end while it waited for survivors.
	endRequested bool

	// wantsTerminal is true once the command has tried to use the terminal from the background.
	wantsTerminal bool
	// suspended is true from when we stop the whole tree until we continue it.
	suspended bool
	// stoppedByOthers are the processes that were stopped before that. We do not continue them.
	stoppedByOthers []int
}

// Start starts the command of job. If it fails, the command has not run. Otherwise the caller
// must call Wait at once, and Close later.
//
// Start affects the whole process: from now on it waits for all children, and ignores TTOU.
// It may be called again after Close.
func Start(job Job) (*Supervisor, error) {
	if signal.Ignored(unix.SIGTTOU) {
		// An earlier Start has ignored it. Catch it instead, because the command would inherit an ignored signal.
		signal.Notify(make(chan os.Signal, 1), unix.SIGTTOU)
	}
	// If Ctrl-Z stopped the child just as it left our group, fg would not continue it, and the fork would never return.
	job.Keyboard.ignoreStops()
	child, err := newGuardian()
	job.Keyboard.catchStops()
	if err != nil {
		return nil, fmt.Errorf("%w: its guardian: %w", exit.ErrCannotRun, err)
	}
	s := &Supervisor{job: job, child: child, tty: openTerminal(), forwardedAt: map[unix.Signal]time.Time{}}
	err = s.startCommand()
	signal.Ignore(unix.SIGTTOU) // we may have to handle the terminal from the background
	if err != nil {
		s.tty.takeBack(0) // from the process that was to become the command
		s.endRelay()
		job.Keyboard.catchStops()
		s.Close()
		return nil, err
	}
	if child.pid != 0 {
		s.beginRelay()
		job.Log.Info("started", "pid", child.pid)
	}
	return s, nil
}

// startCommand waits for the helper processes, and has the guardian start the command. The helpers take a while to
// start, and a key that is pressed in that time is still meant for redlock.
func (s *Supervisor) startCommand() error {
	job := s.job
	request := startRequest{path: job.Path, args: job.Args, env: job.Env, foreground: s.tty.lendAtStart()}
	job.Keyboard.needWitness()
	if request.foreground && job.Keyboard != nil {
		s.relay = newRelay()
	}
	err := s.child.awaitReady()
	signals.Notify(job.Signals, jobControl...) // from now on these are for the command
	job.Keyboard.leaveStops()
	if key := job.Keyboard.unhandledKey(); key != 0 {
		return exit.Signaled(key)
	}
	if err != nil {
		return err
	}
	err = s.child.start(request, job.Lease.Deadline)
	if err == errNotExtended && !Lasts(job.Lease) {
		return s.whyNotExtended()
	}
	return err
}

// Close frees the descriptors and the goroutine of the Supervisor.
func (s *Supervisor) Close() {
	s.child.close()
	s.tty.close()
}

// AllGone reports, after Wait, whether no process of the command is left. After an error of Wait,
// one that is left has survived KILL.
func (s *Supervisor) AllGone() bool { return s.over }

// Wait supervises the command until it is over. It returns the command's exit code as a shell
// would, or why it had to stop the command. It returns the loss of the lease only if the command was
// still running then.
func (s *Supervisor) Wait() (code int, err error) {
	defer s.job.Keyboard.catchStops()
	defer s.endRelay() // if the command has survived KILL
	if err := s.judge(s.run()); err != nil {
		return 0, err
	}
	switch {
	case s.status == nil:
		return 0, nil
	case s.status.Signaled():
		return exit.CodeSignalBase + int(s.status.Signal()), nil
	}
	return s.status.ExitStatus(), nil
}

// judge corrects the result of run. If this process was stopped or slow, it may have learnt of the end of the command
// and the end of the lease in the wrong order.
func (s *Supervisor) judge(err error) error {
	lease := s.job.Lease
	deadline := time.Now().Add(time.Until(lease.Deadline())) // on today's wall clock, as finishedAt is
	inTime := !s.finishedAt.IsZero() && s.finishedAt.Before(deadline)
	switch {
	case errors.Is(err, redlock.ErrLost) && inTime && s.finishedAt.Before(s.stoppedAt):
		return nil
	case err == nil && !inTime && !Lasts(lease):
		return s.whyNotExtended()
	}
	return err
}

// run handles events until the command is over. It returns why the command was stopped, if it was.
func (s *Supervisor) run() error {
	var maxHold <-chan time.Time
	if !s.job.StopAt.IsZero() {
		maxHold = time.After(time.Until(s.job.StopAt))
	}
	check := time.NewTimer(0)
	defer check.Stop()
	for {
		select {
		case r := <-s.child.reports:
			done, err := s.handleReport(r)
			if done {
				return err
			}
		case <-s.noticeDue:
			s.logBackgroundJobs()
		case sig := <-s.relay.reports:
			s.handleWitnessed(sig)
		case <-s.relay.due:
			s.passUp()
		case <-s.relay.inspections:
			s.relay.inspect(s.child.pid)
		case sig := <-s.job.Signals:
			if err := s.handleSignal(sig.(unix.Signal)); err != nil {
				return s.stop(err)
			}
		case <-s.job.Lease.Context().Done():
			return s.stop(context.Cause(s.job.Lease.Context()))
		case <-maxHold:
			return s.stop(redlock.ErrMaxHold)
		case <-s.termOverdue:
			s.job.Log.Warn("ending", "pid", s.child.pid, "because", "the command is still running after TERM; the lock is held until it exits")
		case <-check.C:
			left := time.Until(s.stopTime())
			if left <= 0 {
				return s.stop(errNotExtended)
			}
			s.child.guardUntil(s.job.Lease.Deadline())
			s.child.wakeGuardian()
			// Check again halfway: the guardian must hear of an extension before its deadline.
			check.Reset(max(left/2, min(left, pollInterval)))
		}
	}
}

// handleReport handles a report of the guardian. It returns whether the command is over, and why it
// was stopped, if it was.
func (s *Supervisor) handleReport(r report) (done bool, err error) {
	s.record(r)
	switch r.Kind {
	case reportStopped:
		s.handleStop(unix.WaitStatus(r.Status).StopSignal())
		return false, nil
	case reportReplaced:
		if s.termSent { // setsid had ended already, or would have died of it
			s.askToEnd(unix.SIGTERM, scopeGroup)
		}
		return false, nil
	case reportOnlyDaemons:
		if s.job.Background == AwaitBackground {
			return false, nil
		}
	case reportGuardianKilled:
		return true, s.stop(errGuardianKilled)
	}
	// The command has ended.
	switch {
	case r.Late:
		return true, s.stop(errNotExtended)
	case s.over:
		return true, nil
	case s.termSent || s.status.Signaled() || s.job.Background == StopBackground:
		return true, s.stopLeftovers()
	case s.job.Background == AwaitAttached && r.Kind == reportEnded:
		s.noticeDue = time.After(noticeDelay)
		return false, nil
	case s.job.Background == AwaitBackground:
		s.job.Log.Info("background", "because", "the lock is held until the command's background processes have exited")
		return false, nil
	}
	s.child.dismissGuardian()
	return true, nil
}

// record updates the state from a report. It dismisses the guardian once nothing is left.
func (s *Supervisor) record(r report) {
	if s.finishedAt.IsZero() && r.endsWork(s.job.Background) && !r.Late && r.At != 0 {
		s.finishedAt = time.Unix(0, r.At)
	}
	switch r.Kind {
	case reportReplaced:
		s.tty.takeBack(s.child.pid) // so that we can forward the keys' signals
		s.endRelay()
		s.replaced = true
		s.child.setCommand(int(r.PID))
	case reportEnded:
		status := unix.WaitStatus(r.Status)
		s.status = &status
		s.over = !r.Left
		s.tty.takeBack(s.child.pid)
		s.endRelay()
		s.job.Keyboard.commandEnded(status, !s.forwardedAt[status.Signal()].IsZero())
	case reportAllGone:
		s.over = true
		s.tty.takeBack(s.child.pid)
	case reportGuardianKilled:
		s.endRelay()
		s.child.root = os.Getpid() // the children of the guardian are ours now
	}
	if s.over {
		s.child.dismissGuardian()
	}
}

// handleSignal passes a signal on. An error means that the command must be stopped.
func (s *Supervisor) handleSignal(sig unix.Signal) error {
	ended := s.status != nil // if so, we are waiting for its background processes
	ending := signals.IsEnding(sig)
	switch {
	case sig == unix.SIGCONT:
		return s.resume()
	case s.job.IsReload(sig):
		if !ended {
			s.logRefused(sig, s.child.signalMain(sig))
		}
	case ended && sig == unix.SIGTSTP:
		s.suspend(false)
	case ended && ending:
		return exit.Signaled(sig)
	case ending:
		s.forward(sig)
	default:
		s.child.signal(sig, scopeGroup)
	}
	return nil
}

// forward passes one of signals.Ending on to the command.
func (s *Supervisor) forward(sig unix.Signal) {
	isMessage := sig == unix.SIGUSR1 || sig == unix.SIGUSR2 // so a repeat is forwarded too
	if !isMessage && time.Since(s.forwardedAt[sig]) < repeatWindow {
		return
	}
	if sig == unix.SIGTERM {
		s.termSent = true
		s.termOverdue = time.After(s.job.Grace)
	}
	if !s.job.KillMixed {
		s.relay.expect(sig)
		s.noteGroupSignal(sig)
	}
	s.askToEnd(sig, scopeGroup)
	s.forwardedAt[sig] = time.Now() // only now, because sending takes long on a busy machine
}

// noteGroupSignal records that sig has been sent to the command's whole group.
func (s *Supervisor) noteGroupSignal(sig unix.Signal) {
	if sig == unix.SIGINT {
		s.interruptedAt = time.Now()
	}
}

// askToEnd sends one of signals.Ending to a part of the tree, or with KillMixed to the command alone.
func (s *Supervisor) askToEnd(sig unix.Signal, to scope) {
	if s.job.KillMixed {
		s.logRefused(sig, s.child.signalMain(sig))
	} else {
		s.logRefused(sig, s.child.signal(sig, to))
	}
}

// maxLogged is how many processes are logged at once.
const maxLogged = 10

// logRefused logs the processes that could not be sent a signal, because they run as other users.
func (s *Supervisor) logRefused(sig unix.Signal, refused []process) {
	for _, p := range refused[:min(len(refused), maxLogged)] {
		s.job.Log.Error("refused", "pid", p.pid, "process", p.name, "signal", unix.SignalName(sig), "error", unix.EPERM)
	}
}

// Exec replaces this process by a command. It returns only if that fails.
func Exec(path string, args, env []string) error {
	return startError(args[0], unix.Exec(path, args, env))
}
