// Package job runs a command under a lock. It takes the lock, has package supervise watch the
// command, and ends the lease.
//
//	job.go   the Plan, the Job, and the start of its command
//	run.go   "redlock run": one lease, and one run
//	lead.go  "redlock lead": one run in each term
package job

import (
	"log/slog"
	"os"
	"time"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/acquire"
	"example.com/redlock/cmd/redlock/internal/environ"
	"example.com/redlock/cmd/redlock/internal/signals"
	"example.com/redlock/cmd/redlock/internal/supervise"
)

// Plan is what the flags ask for. They are checked, and the defaults are filled in.
type Plan struct {
	Acquire    redlock.AcquireOptions
	Grace      time.Duration
	Background supervise.Background
	KillMixed  bool
	SignalMain bool

	// MaxHold is 0 for no bound.
	MaxHold time.Duration
	MinHold time.Duration
	// PlainKeys is the setting of that name. The nodes cannot keep a MinHold with it.
	PlainKeys bool

	// Slots is the size of a semaphore, or 0 for a plain lock.
	Slots int
	// Period is zero unless the job is periodic.
	Period acquire.Period
}

// Job is a command, and the lock that it runs under.
type Job struct {
	Plan
	// Name is the NAME of the command line.
	Name string
	// Path is the program, as supervise.FindCommand returns it.
	Path string
	// Args begin with the name of the command.
	Args []string
	// Env is the environment of this process.
	Env []string

	// Signals must already receive signals.Ending.
	Signals  chan os.Signal
	Keyboard *supervise.Keyboard
	Acquirer acquire.Acquirer
	Log      *slog.Logger
}

// SignalBuffer is the capacity of a channel of signals, such as Job.Signals.
const SignalBuffer = 16

// isReload reports whether sig is meant for the command alone. Such a signal ends nothing else.
func (j *Job) isReload(sig os.Signal) bool {
	return j.SignalMain && signals.IsReload(sig)
}

// grantOf returns what the command is told of its lease.
func (j *Job) grantOf(lease *redlock.Lease) environ.Grant {
	return environ.Grant{
		Name:   lease.Name(),
		Owner:  lease.Owner(),
		Token:  lease.Token(),
		Shared: j.Acquire.Mode == redlock.Shared,
		TTL:    j.Acquire.TTL,
	}
}

// logLateLoss logs a loss that has not stopped the command. The command's exit code stands, because a failure would
// invite a retry of finished work. Even -q shows the message, because another client may have held the lock meanwhile.
func (j *Job) logLateLoss(lease *redlock.Lease, err error) {
	j.Log.Error("lost", "name", lease.Name(), "error", err, "because", "the loss was noticed only after the command had ended, so its exit code stands")
}

// start starts the command under lease, as supervise.Start does. The command gets the signals of caught.
func (j *Job) start(lease *redlock.Lease, g environ.Grant, caught chan os.Signal) (*supervise.Supervisor, error) {
	j.Acquirer.Console.FlushWithin(time.Second) // so that our messages precede the command's output
	supervised := supervise.Job{
		Path:       j.Path,
		Args:       j.Args,
		Env:        g.ChildEnv(j.Env),
		Lease:      lease,
		Grace:      j.Grace,
		Background: j.Background,
		KillMixed:  j.KillMixed,
		Signals:    caught,
		IsReload:   j.isReload,
		Keyboard:   j.Keyboard,
		Log:        j.Log.With("name", g.Name),
	}
	if j.MaxHold > 0 {
		supervised.StopAt = time.Now().Add(j.MaxHold)
	}
	return supervise.Start(supervised)
}
