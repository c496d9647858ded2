package goredis

import (
	"cmp"
	"context"
	"errors"

	"github.com/redis/go-redis/v9/auth"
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

// login has the places where go-redis looks for credentials, in its order.
type login struct {
	streaming   auth.StreamingCredentialsProvider
	withContext func(context.Context) (user, password string, err error)
	provider    func() (user, password string)
	fixed       account
}

// reader returns the redisnode.Hooks.Credentials of l.
func (l login) reader() (func(context.Context) (user, password string, err error), error) {
	if l.streaming == nil && l.withContext == nil && l.provider == nil {
		err := l.fixed.check()
		if err != nil {
			return nil, err
		}
	}
	return func(ctx context.Context) (string, string, error) {
		a, err := untilDone(ctx, l.current, func(account) {})
		return a.user, a.password, cmp.Or(err, a.check())
	}, nil
}

func (l login) current(ctx context.Context) (a account, err error) {
	switch {
	case l.streaming != nil:
		return latest(l.streaming)
	case l.withContext != nil:
		a.user, a.password, err = l.withContext(ctx)
	case l.provider != nil:
		a.user, a.password = l.provider()
	default:
		a = l.fixed
	}
	return a, err
}

// latest subscribes only for the first answer. The next connection asks again.
func latest(p auth.StreamingCredentialsProvider) (a account, err error) {
	credentials, unsubscribe, err := p.Subscribe(new(deaf))
	if err != nil {
		return a, err
	}
	a.user, a.password = credentials.BasicAuth()
	if unsubscribe != nil {
		_ = unsubscribe() // the credentials are good all the same
	}
	return a, nil
}

// deaf is a listener that ignores all. Providers tell listeners apart by address, so it has a size.
type deaf struct{ _ byte }

// OnNext does nothing.
func (*deaf) OnNext(auth.Credentials) {}

// OnError does nothing.
func (*deaf) OnError(error) {}
