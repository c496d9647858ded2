package job

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"syscall"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/signals"
	"example.com/redlock/cmd/redlock/internal/supervise"
	"example.com/redlock/elect"
)

// leader is the state of Lead. Only the goroutine of Lead uses its fields, except for those that never change.
type leader struct {
	job *Job
	// leave ends the campaign.
	leave context.CancelCauseFunc
	// terms passes the signal channel of each new term to routeSignals.
	terms chan chan os.Signal

	// showWait says what this candidate waits for. It never repeats itself, so it is replaced after
	// a term or a fault.
	showWait func(redlock.Wait)
	// fault is the exit code of the fault that was logged last, or 0 if the store has worked since.
	fault int
	// lost is true from the loss of a term until onError hears of it.
	lost bool
	// result is the end of the last term, if that has ended the campaign.
	result error
}

// Lead campaigns for the lock, and runs the command in each term. It returns when the command ends
// by itself, when a signal asks for the end, or when no retry can help. The error has the exit code.
func (j *Job) Lead(ctx context.Context) error {
	if j.Background == supervise.AwaitAttached {
		j.Background = supervise.StopBackground // the workers of a dead service must not keep the standbys waiting
	}
	ctx, leave := context.WithCancelCause(ctx)
	defer leave(nil)
	l := &leader{job: j, leave: leave, terms: make(chan chan os.Signal), showWait: j.Acquirer.OnWait(j.Name)}
	done := make(chan struct{})
	defer close(done)
	go l.routeSignals(done)

	if err := j.Acquirer.Inspector.CheckOuter(ctx, j.Name, j.Acquirer.Outer); err != nil {
		return signals.Cause(ctx, err)
	}
	candidate := elect.New(j.Acquirer.Inspector.Locker, j.Name, &elect.Options{
		TTL:     j.Acquire.TTL,
		Owner:   j.Acquire.Owner,
		OnWait:  l.onWait,
		OnError: l.onError,
	})
	// The supervisor watches the lease and the signals itself, so serve needs no context of the term.
	err := candidate.Run(ctx, func(_ context.Context, lease *redlock.Lease) error { return l.serve(ctx, lease) })
	j.Acquirer.Console.ClearStatus()
	if l.result == nil {
		return signals.Cause(ctx, err)
	}
	return l.result
}

// routeSignals passes the signals on to the latest term, until done is closed. A signal that is not a reload ends the
// campaign as well, so it counts even if the term is lost at the same moment.
func (l *leader) routeSignals(done <-chan struct{}) {
	var term chan os.Signal
	for {
		select {
		case <-done:
			return
		case term = <-l.terms:
		case sig := <-l.job.Signals:
			if !l.job.isReload(sig) {
				l.leave(exit.Signaled(sig.(syscall.Signal)))
			}
			select {
			case term <- sig:
			default: // no term has begun, or it is over and its channel is full
			}
		}
	}
}

// serve runs the command for one term. It returns the loss of the lease. Any other end of the command
// ends the campaign, whose context is ctx.
func (l *leader) serve(ctx context.Context, lease *redlock.Lease) error {
	// Use a new channel, because a reload signal received during standby could kill a command that is just starting.
	caught := make(chan os.Signal, SignalBuffer)
	defer signal.Stop(caught) // the supervisor adds the signals of job control
	l.terms <- caught
	if ctx.Err() != nil {
		return nil // a signal arrived before the channel was registered
	}
	j := l.job
	l.showWait = j.Acquirer.OnWait(j.Name)
	l.fault = 0
	j.Acquirer.Console.ClearStatus()
	j.Acquirer.Console.ShowLibraryLog()
	j.Log.Warn("leading", "name", j.Name, "token", uint64(lease.Token()), "owner", lease.Owner())

	allGone, err := l.runCommand(lease, caught)
	// A process that has survived KILL would run beside the command of the next term.
	if errors.Is(err, redlock.ErrLost) && allGone {
		j.Log.Error("lost", "name", j.Name, "error", err)
		l.lost = true
		return err
	}
	l.result = err
	l.leave(nil)
	// Run would only log a fault of the release, under another name.
	switch released := lease.Release(ctx); {
	case errors.Is(released, redlock.ErrLost) && !errors.Is(err, redlock.ErrLost):
		j.logLateLoss(lease, released)
	case redlock.MayBeHeld(released):
		j.Log.Warn("release", "name", j.Name, "error", released)
	}
	return nil
}

// runCommand runs the command, and reports whether nothing is left of it. The error is never nil: if
// the command ends by itself, it is an exit.Error.
func (l *leader) runCommand(lease *redlock.Lease, caught chan os.Signal) (allGone bool, err error) {
	supervisor, err := l.job.start(lease, l.job.grantOf(lease), caught)
	if err != nil {
		return true, err
	}
	defer supervisor.Close()
	code, err := supervisor.Wait()
	if err == nil {
		l.job.Log.Info("ended", "name", l.job.Name, "code", code)
		err = exit.Error{Code: code}
	}
	return supervisor.AllGone(), err
}

func (l *leader) onWait(w redlock.Wait) {
	if l.fault != 0 && errors.Is(w.Err, redlock.ErrHeld) {
		l.fault = 0
		l.showWait = l.job.Acquirer.OnWait(l.job.Name)
	}
	l.showWait(w)
}

// onError logs why the campaign begins again. An outage makes many campaigns fail, but is logged only once.
func (l *leader) onError(err error) {
	j := l.job
	j.Acquirer.Console.ShowLibraryLog() // lead keeps running, so no final error will report these problems
	switch code := exit.Code(err); {
	case l.lost:
		l.lost = false // serve has logged it
	case code != l.fault:
		l.fault = code
		j.Log.Error("retrying", "name", j.Name, "error", err)
	}
}
