// Package supervise lets a command run only as long as its lease lasts.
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

// Job is a command, and the terms under which it runs.
type Job struct {
	// Path is the program, as FindCommand returns it.
	Path string
	// Args begin with the name of the command.
	Args []string
	Env  []string

	// Lease bounds the life of the command. Somebody else renews it.
	Lease Lease
	// Grace is the time from TERM to KILL.
	Grace time.Duration
	// StopAt is when the command is stopped although the lease lasts. Zero means never.
	StopAt time.Time
	// WaitAll makes Wait also wait for the processes that the command leaves in the background.
	WaitAll bool

	// Signals must already receive signals.Ending. Start adds the signals of job control.
	Signals chan os.Signal
	// IsReload reports whether a signal is for the command alone, and ends nothing else.
	IsReload func(os.Signal) bool

	Log *slog.Logger
}
