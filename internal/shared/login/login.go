// Package login calls a backend.Authenticator for both engines, and has the rule for passwords that rotate.
//
//	login.go     one call of an Authenticator, whose errors are kept apart from a server's
//	backoff.go   the back-off after a call that has failed
//	account.go   which credentials are tried, and how long a refusal counts as an outage
//	fetch.go     the Authenticator of redlock.NewAuthenticator
package login

import (
	"context"
	"errors"
	"sync"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/lockerr"
)

const (
	// timeout bounds the Authenticator, which may ask a service for a token.
	timeout = 10 * time.Second
	// minStall keeps an Authenticator that has only just been called from being blamed for a server's silence.
	// It is below the shortest default timeout of a request, so that the first failure already names the cause.
	minStall = 20 * time.Millisecond
)

// ErrStalled replaces a timeout that the Authenticator has caused, which would look like a silent server.
var ErrStalled error = stalledError{}

type stalledError struct{}

func (stalledError) Error() string { return "the Authenticator has not supplied credentials in time" }

// LacksCredentials keeps the text of a QuorumError from blaming the only server.
func (stalledError) LacksCredentials() {}

var errNotTried = errors.New("the Authenticator has returned no error, but no login has succeeded")

// Caller makes the calls of one client to its Authenticator. The zero value is ready for use, and it is safe for
// concurrent use.
type Caller struct {
	backoff backoff

	mu sync.Mutex // guards what follows
	// waiting counts the logins that are inside the Authenticator, and not in a try. It has not been 0 since waitingSince.
	waiting      int
	waitingSince time.Time
}

// Run calls try with the credentials of a, or with those of l if a is nil. It returns nil if a try has succeeded.
// Otherwise it returns the error of a try unchanged, or passes an error of a itself through asOutage.
//
// For a short time after a has failed or its credentials were refused, Run repeats that error without calling a.
func (c *Caller) Run(ctx context.Context, a backend.Authenticator, l backend.Login, try func(backend.Credentials) error,
	isRefusal func(error) bool, asOutage func(error) error) error {
	if a == nil {
		return try(l.Credentials)
	}
	if err := c.backoff.admit(l); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := c.call(ctx, a, l, try, isRefusal)
	failed, isOfTry := errors.AsType[*tryError](err)
	switch {
	case err == nil:
		c.backoff.reset(l)
		return nil
	case isOfTry && !failed.refused: // each store has its own pace for a server that is down
		c.backoff.reset(l)
		return failed.error
	case isOfTry:
		err = failed.error
	case errors.Is(ctx.Err(), context.Canceled): // this says nothing about the Authenticator
		return asOutage(err)
	case ctx.Err() != nil:
		err = asOutage(ErrStalled)
	default:
		err = asOutage(err)
	}
	c.backoff.fail(l, err)
	return err
}

// call calls a.LogIn, and returns nil if and only if a try has succeeded.
func (c *Caller) call(ctx context.Context, a backend.Authenticator, l backend.Login, try func(backend.Credentials) error,
	isRefusal func(error) bool) error {
	c.addWaiting(1)
	defer c.addWaiting(-1)
	succeeded := false
	err := a.LogIn(ctx, l, func(credentials backend.Credentials) error {
		if succeeded { // another connection would leak the first
			return nil
		}
		c.addWaiting(-1)
		defer c.addWaiting(1)
		if err := try(credentials); err != nil {
			return &tryError{err, isRefusal(err)}
		}
		succeeded = true
		return nil
	})
	switch {
	case succeeded:
		return nil
	case err == nil:
		return errNotTried
	}
	return err
}

func (c *Caller) addWaiting(n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.waiting == 0 {
		c.waitingSince = time.Now()
	}
	c.waiting += n
}

// Stalled reports whether a login is waiting for the Authenticator. Requests usually time out before the login
// does, so an engine asks this when it explains a timeout. c may be nil.
func (c *Caller) Stalled() bool {
	if c == nil {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.waiting > 0 && time.Since(c.waitingSince) >= minStall
}

// tryError is the error of a try, as the Authenticator sees it.
type tryError struct {
	error
	refused bool
}

func (e *tryError) Unwrap() error { return e.error }

func (e *tryError) Is(target error) bool { return e.refused && target == lockerr.ErrNotPermitted }
