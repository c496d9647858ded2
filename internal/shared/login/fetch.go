package login

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/lockerr"
)

// errNoPassword guards against a secret that is half-written. Without a password there may be no login, and so no
// refusal that would replace the secret.
var errNoPassword = errors.New("the password is empty")

// fetcher is an Authenticator that fills an Account from a function.
type fetcher struct {
	fetch func(context.Context) (backend.Credentials, error)
	// account is nil until the first fetch has succeeded.
	account atomic.Pointer[Account]

	// fetching is held during a fetch, and guards the result of the last. It is a channel, for use in a select.
	fetching  chan struct{}
	fetched   backend.Credentials
	err       error
	fetchedAt time.Time
}

// NewFetcher implements redlock.NewAuthenticator.
func NewFetcher(fetch func(context.Context) (backend.Credentials, error)) backend.Authenticator {
	return &fetcher{fetch: fetch, fetching: make(chan struct{}, 1)}
}

// Check returns ErrBadOption if a has come from NewFetcher(nil).
func Check(a backend.Authenticator) error {
	if f, ok := a.(*fetcher); ok && f.fetch == nil {
		return lockerr.BadOption("NewAuthenticator needs a function, but got nil")
	}
	return nil
}

func (f *fetcher) LogIn(ctx context.Context, l backend.Login, try func(backend.Credentials) error) error {
	if l.Sentinel {
		return try(l.Credentials)
	}
	began := time.Now()
	if f.account.Load() == nil {
		first, err := f.since(ctx, began)
		if err != nil {
			return err
		}
		f.account.CompareAndSwap(nil, NewAccount(first, nil))
	}
	return f.account.Load().LogIn(ctx, l, try, func(backend.Credentials) (backend.Credentials, error) { return f.since(ctx, began) })
}

// since returns the result of a fetch that has not ended before began, so that concurrent logins share one.
func (f *fetcher) since(ctx context.Context, began time.Time) (backend.Credentials, error) {
	select {
	case f.fetching <- struct{}{}:
		defer func() { <-f.fetching }()
	case <-ctx.Done():
		return backend.Credentials{}, ctx.Err()
	}
	if f.fetchedAt.Before(began) {
		c, err := f.fetch(ctx)
		if err != nil && ctx.Err() != nil { // the others may have more time
			return c, err
		}
		if err == nil && c.Password == "" {
			err = errNoPassword
		}
		if err != nil {
			err = fmt.Errorf("fetch credentials: %w", err)
		}
		f.fetched, f.err, f.fetchedAt = c, err, time.Now()
	}
	return f.fetched, f.err
}

// Close does nothing, because no fetch outlasts its login.
func (*fetcher) Close() {}
