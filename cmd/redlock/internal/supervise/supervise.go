// Package supervise lets a command run only as long as its lease lasts.
//
// Three processes take part:
//
//	redlock ── guardian ── command ── all that the command starts
//
// In redlock, a Supervisor watches the lease and passes signals on. It stops the command before
// the lease ends: first TERM, then KILL. The guardian is a second process of the same program.
// It starts the command and adopts its orphans, so it knows when nothing is left. It kills all of
// them if redlock dies, or if redlock is stopped or hangs until the lease ends.
//
// The command has a process group of its own, so a terminal's signals reach either the command or the script that
// has called redlock. To make up for that, each of the two groups gets a witness process if there is a terminal.
//
//	supervise.go         the Job and its Lease
//	command.go           finds a command as a shell would
//	supervisor_unix.go   Start, and the loop that decides when the command must stop
//	stop_unix.go         how it is stopped
//	background_unix.go   waits for its background jobs, but not for daemons
//	setsid_linux.go      finds the job that setsid(1) has forked, which then is the command
//	suspend_unix.go      ^Z, fg and bg: the command and redlock stop and continue together
//	terminal_unix.go     lends the terminal to the command
//	relay_unix.go        passes the terminal's signals from the command's group up to ours
//	keyboard_unix.go     lets redlock itself die of ^C, and stop at ^Z
//	witness_unix.go      the witness, and the link to it
//	child_unix.go        redlock's end of the link to the guardian
//	reap_unix.go         waits for the children of redlock, so that no zombies remain
//	guardian_unix.go     the guardian
//	messages_unix.go     the messages on that link
//	tree_unix.go         signals the command and its descendants; tree_linux.go lists them
//	process_unix.go      one process; process_linux.go reads it from /proc
//	ignored_unix.go      the signals that a process ignores; ignored_darwin.go has them for macOS
//	system_linux.go      system calls that differ; system_bsd.go has them for other Unix systems
//	supervisor_other.go  systems on which no command can be supervised
package supervise

import (
	"context"
	"log/slog"
	"os"
	"time"
)

// Lease is the part of a redlock.Lease that a Supervisor needs.
type Lease interface {
	Context() context.Context
	Deadline() time.Time
	Extend(context.Context) error
}

// Lasts reports whether the lease is still held.
func Lasts(lease Lease) bool {
	return lease.Context().Err() == nil && time.Now().Before(lease.Deadline())
}

// Background says what Wait does with the processes that a command leaves in the background.
type Background int

const (
	// AwaitAttached waits for them, except for daemons, which have sessions of their own.
	AwaitAttached Background = iota
	// AwaitBackground waits for daemons too.
	AwaitBackground
	// LeaveBackground lets them continue without the lease.
	LeaveBackground
	// StopBackground stops them.
	StopBackground
)

// Job is a command, and the terms under which it runs.
type Job struct {
	// Path is the program, as FindCommand returns it.
	Path string
	// Args begin with the name of the command.
	Args []string
	Env  []string

	// Lease limits how long the command may run. The caller must keep it renewed.
	Lease Lease
	// Grace is the time from TERM to KILL.
	Grace time.Duration
	// StopAt is when the command is stopped although the lease lasts. Zero means never.
	StopAt time.Time
	// Background is what happens to the processes that are left when the command ends by itself.
	Background Background
	// KillMixed is systemd's KillMode=mixed. Only the command itself is asked to end, so that it can
	// wind its workers down. Stopping the other processes means KILL, as soon as the command has ended.
	KillMixed bool

	// Signals must already receive signals.Ending. Start adds the signals of job control.
	Signals chan os.Signal
	// IsReload reports whether a signal is for the command alone, and ends nothing else.
	IsReload func(os.Signal) bool
	// Keyboard is the result of WatchKeyboard, or nil to leave the caller unaware of keys.
	Keyboard *Keyboard

	Log *slog.Logger
}
