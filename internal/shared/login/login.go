// Package login calls a backend.Authenticator for both engines, and keeps its errors apart from a server's.
package login

import (
	"context"
	"errors"
	"time"

	"example.com/redlock/backend"
)

// timeout bounds the Authenticator, which may ask a service for a token.
const timeout = 10 * time.Second

var errNotTried = errors.New("the Authenticator has returned no error, but no login has succeeded")

// Run calls try with the credentials of a, or with those of l if a is nil. It returns nil if a try has succeeded.
// Otherwise it returns the error of a try unchanged, or passes an error of a itself through asOutage.
func Run(ctx context.Context, a backend.Authenticator, l backend.Login, try func(backend.Credentials) error,
	isRefusal func(error) bool, asOutage func(error) error) error {
	if a == nil {
		return try(l.Credentials)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	succeeded := false
	err := a.LogIn(ctx, l, func(c backend.Credentials) error {
		if succeeded { // another connection would leak the first
			return nil
		}
		if err := try(c); err != nil {
			return &tryError{err, isRefusal(err)}
		}
		succeeded = true
		return nil
	})
	switch failed, isOfTry := errors.AsType[*tryError](err); {
	case succeeded:
		return nil
	case isOfTry:
		return failed.error
	case err == nil:
		err = errNotTried
	}
	return asOutage(err)
}

// tryError is the error of a try, as the Authenticator sees it.
type tryError struct {
	error
	refused bool
}

func (e *tryError) Unwrap() error { return e.error }

func (e *tryError) Is(target error) bool { return e.refused && target == backend.ErrNotPermitted }
