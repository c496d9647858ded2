package goredis

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"example.com/redlock"
)

const defaultUser = "default"

var errNoPassword = errors.New("the user has no password, so Redis would use the default user: set a password or remove the user name")

type account struct{ user, password string }

func (a account) name() string { return cmp.Or(a.user, defaultUser) }

// check refuses a user that would be ignored: without a password there is no login.
func (a account) check() error {
	if a.password == "" && a.name() != defaultUser {
		return errNoPassword
	}
	return nil
}

// login has the places where go-redis looks for credentials, in its order. It is a redlock.Authenticator.
type login struct {
	streaming   *stream
	withContext func(context.Context) (user, password string, err error)
	provider    func() (user, password string)
	fixed       account
}

// check checks the fixed account, if that is the one in use.
func (l login) check() error {
	if l.streaming != nil || l.withContext != nil || l.provider != nil {
		return nil
	}
	return l.fixed.check()
}

func (l login) LogIn(ctx context.Context, server redlock.Login, try func(redlock.Credentials) error) error {
	if server.Sentinel {
		return try(server.Credentials)
	}
	a, err := untilDone(ctx, l.current, func(account) {})
	if err := cmp.Or(err, a.check()); err != nil {
		return fmt.Errorf("goredis: credentials: %w", err)
	}
	return try(redlock.Credentials{User: a.user, Password: a.password})
}

func (l login) Close() {
	if l.streaming != nil {
		l.streaming.close()
	}
}

func (l login) current(ctx context.Context) (a account, err error) {
	switch {
	case l.streaming != nil:
		return l.streaming.current(ctx)
	case l.withContext != nil:
		a.user, a.password, err = l.withContext(ctx)
	case l.provider != nil:
		a.user, a.password = l.provider()
	default:
		a = l.fixed
	}
	return a, err
}
