// Package relogin reads new credentials from the configuration file once a server refuses the old ones.
package relogin

import (
	"context"
	"errors"
	"log/slog"
	"sync"

	"example.com/redlock"
	"example.com/redlock/internal/shared/login"
)

// ErrPending is login.ErrPending in the words of the command.
var ErrPending = errors.New("the login was refused, and the configuration file has no working credentials yet")

// Source is a file with the URLs of a Locker. It is a redlock.Authenticator.
type Source struct {
	// File is the path, for the log.
	File string
	// Read returns the URLs that the file has now. Its error is logged, so it must not contain a secret.
	Read func() ([]string, error)
	Log  *slog.Logger

	// logged has the problems of the file that were logged since the last rotation as its keys.
	logged sync.Map
	// accounts has a *login.Account for each accountKey.
	accounts sync.Map
}

// accountKey identifies the servers whose credentials stand at one place in the file.
type accountKey struct {
	url      string
	sentinel bool
}

// LogIn implements redlock.Authenticator.
func (s *Source) LogIn(ctx context.Context, l redlock.Login, try func(redlock.Credentials) error) error {
	a, _ := s.accounts.LoadOrStore(accountKey{l.URL, l.Sentinel}, login.NewAccount(l.Credentials, s.logRotation))
	err := a.(*login.Account).LogIn(ctx, l, try, func(refused redlock.Credentials) (redlock.Credentials, error) {
		return s.reread(l, refused), nil
	})
	if err == login.ErrPending {
		return ErrPending
	}
	return err
}

// reread returns the credentials that the file has for l, or old if the file is of no use.
func (s *Source) reread(l redlock.Login, old redlock.Credentials) redlock.Credentials {
	fresh, err := s.find(l.CredentialsIn)
	if err == nil && fresh.Password == "" && old.Password != "" {
		// The file may be half-written, and the server might accept us as its default user.
		err = errors.New("a URL in it no longer has a password")
	}
	if err != nil {
		s.logProblem(err)
		return old
	}
	return fresh
}

// Close does nothing, because the file is not kept open.
func (s *Source) Close() {}

// find returns the credentials of the first URL in the file that credentialsIn accepts.
func (s *Source) find(credentialsIn func(url string) (redlock.Credentials, bool)) (redlock.Credentials, error) {
	urls, err := s.Read()
	if err != nil {
		return redlock.Credentials{}, err
	}
	for _, url := range urls {
		if c, ok := credentialsIn(url); ok {
			return c, nil
		}
	}
	return redlock.Credentials{}, errors.New("a URL is missing from it, is invalid, or has changed in more than its user and password")
}

func (s *Source) logProblem(problem error) {
	if _, repeated := s.logged.LoadOrStore(problem.Error(), nil); !repeated {
		s.Log.Error("credentials not reloaded", "file", s.File, "because", problem.Error())
	}
}

func (s *Source) logRotation() {
	s.logged.Clear()
	s.Log.Warn("credentials reloaded", "file", s.File)
}
