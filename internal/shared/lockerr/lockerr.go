// Package lockerr defines the errors that package redlock exports, so that the engines below it can return them.
package lockerr

import (
	"errors"
	"fmt"

	"example.com/redlock/internal/shared/nodetext"
)

// Package redlock describes each error, and docs/errors.md explains what to do about it.
var (
	ErrHeld         = errors.New("held by another client")
	ErrNoQuorum     = errors.New(nodetext.Unavailable)
	ErrQuarantined  = errors.New("in quarantine")
	ErrUndeclared   = errors.New("no redlock data")
	ErrLost         = errors.New("lease lost")
	ErrReleased     = errors.New("lease released")
	ErrMaxHold      = errors.New("maximum hold reached")
	ErrClosed       = errors.New("locker closed")
	ErrMismatch     = errors.New("configuration differs")
	ErrUnfit        = errors.New("server not usable")
	ErrNotPermitted = errors.New("not permitted")
	ErrForeignKey   = errors.New("key belongs to something else")
	ErrBadOption    = errors.New("bad option")
	ErrOverloaded   = errors.New("too many attempts at once")
	ErrUnsupported  = errors.ErrUnsupported
)

// BadOption returns an ErrBadOption that says what is wrong.
func BadOption(format string, args ...any) error {
	return fmt.Errorf("redlock: %w: %s", ErrBadOption, fmt.Sprintf(format, args...))
}
