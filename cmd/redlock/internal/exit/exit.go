// Package exit maps errors to the command's exit codes.
//
// Its one file, exit.go, has the table of codes, the errors that are the command's own, and
// the text of the table for the help.
package exit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/relogin"
)

// These errors originate in the command rather than the library. Test for them with errors.Is.
var (
	ErrUsage     = errors.New("wrong usage")
	ErrConfig    = errors.New("configuration")
	ErrNotFound  = errors.New("command not found")
	ErrCannotRun = errors.New("command cannot be run")
)

// The codes that other packages name. The table has the rest.
const (
	CodeUnavailable = 69
	CodeHeld        = 75
	CodeInternal    = 125
	CodeSignalBase  = 128 // plus the number of the signal
)

// row is one exit code, with the reasons that lead to it.
type row struct {
	code    int
	means   string
	reasons []error
}

// table has the exit code of each reason. An error may have several reasons, and the first row that matches counts.
// So faults that a person must fix come first, because a retry does not help. A lease that has ended takes precedence
// over unavailable nodes.
var table = []row{
	{64, "wrong usage", []error{ErrUsage, redlock.ErrBadOption, redlock.ErrUnsupported}},
	{77, "a server refused the login or denied permission", []error{redlock.ErrNotPermitted}},
	{78, "invalid configuration, or servers that are unsuitable or do not match it", []error{ErrConfig, redlock.ErrMismatch, redlock.ErrUnfit, redlock.ErrForeignKey}},
	{124, "--max-hold reached, command stopped", []error{redlock.ErrMaxHold}},
	{79, "lease lost, command stopped", []error{redlock.ErrLost}},
	{CodeHeld, "the lock is held by another client (-E changes this code)", []error{redlock.ErrHeld}},
	{CodeUnavailable, "the store is unavailable, or locks are paused", []error{redlock.ErrNoQuorum, redlock.ErrQuarantined, redlock.ErrOverloaded, context.DeadlineExceeded}},
	{127, "command not found", []error{ErrNotFound}},
	{126, "command cannot be run", []error{ErrCannotRun}},
	{CodeInternal, "redlock itself failed", nil},
}

// Error is an error with an exit code of its own. If Err is nil, nothing is printed.
type Error struct {
	Code int
	Err  error
}

func (e Error) Error() string {
	if e.Err == nil {
		return fmt.Sprintf("exit code %d", e.Code)
	}
	return e.Err.Error()
}

// Unwrap returns e.Err.
func (e Error) Unwrap() error { return e.Err }

// Signaled is the error of a redlock that a signal has ended.
type Signaled syscall.Signal

func (s Signaled) Error() string { return "ended by signal: " + syscall.Signal(s).String() }

// Code returns the exit code for err.
func Code(err error) int {
	if err == nil {
		return 0
	}
	if c, ok := errors.AsType[Error](err); ok {
		return c.Code
	}
	if s, ok := errors.AsType[Signaled](err); ok {
		return CodeSignalBase + int(s)
	}
	code := codeInTable(err)
	// A wait may end while a refused login still counts as an outage. Errors from Redis only quote their causes.
	if code == codeInTable(redlock.ErrNoQuorum) && strings.Contains(err.Error(), relogin.ErrPending.Error()) {
		return codeInTable(redlock.ErrNotPermitted)
	}
	return code
}

func codeInTable(err error) int {
	for _, row := range table {
		for _, reason := range row.reasons {
			if errors.Is(err, reason) {
				return row.code
			}
		}
	}
	return CodeInternal
}

// Help returns the table of exit codes for people.
func Help() string {
	rows := slices.Clone(table)
	slices.SortFunc(rows, func(a, b row) int { return cmp.Compare(a.code, b.code) })
	var b strings.Builder
	for _, row := range rows {
		fmt.Fprintf(&b, "  %-5d %s\n", row.code, row.means)
	}
	fmt.Fprintf(&b, "  128+N redlock, or the command, was ended by signal N\n")
	return b.String()
}

// Usagef returns an error about the command line.
func Usagef(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrUsage, fmt.Sprintf(format, args...))
}

// Configf returns an error about the configuration.
func Configf(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrConfig, fmt.Sprintf(format, args...))
}

// IsHeld reports whether err means that others hold the lock, and nothing worse.
func IsHeld(err error) bool {
	return errors.Is(err, redlock.ErrHeld) && Code(err) == CodeHeld
}
