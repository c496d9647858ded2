package login

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"example.com/redlock/backend"
)

// errNoPassword guards against a secret that is half-written, because Redis might accept us as its default user.
var errNoPassword = errors.New("the login was refused, and the new credentials have no password")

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

func (f *fetcher) LogIn(ctx context.Context, l backend.Login, try func(backend.Credentials) error) error {
	switch {
	case f.fetch == nil:
		return backend.BadOption("NewAuthenticator needs a function, but got nil")
	case l.Sentinel:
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
	return f.account.Load().LogIn(ctx, l, try, func(refused backend.Credentials) (backend.Credentials, error) {
		fresh, err := f.since(ctx, began)
		if err == nil && fresh.Password == "" && refused.Password != "" {
			err = errNoPassword
		}
		return fresh, err
	})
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
		f.fetched, f.err, f.fetchedAt = c, err, time.Now()
	}
	return f.fetched, f.err
}

// Close does nothing, because no fetch outlasts its login.
func (*fetcher) Close() {}
