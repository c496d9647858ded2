// Package relogin reads new credentials from the configuration file once a server refuses the old ones.
//
//	source.go  where new credentials come from
//	login.go   when they are tried, and how long a refusal counts as an outage
package relogin

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"example.com/redlock"
)

// Source is a file with the URLs of a Locker. It is a redlock.Authenticator.
type Source struct {
	// File is the path, for the log.
	File string
	// Read returns the URLs that the file has now. Its error is logged, so it must not contain a secret.
	Read func() ([]string, error)
	// Grace is how long the refusal of a login that has worked counts as an outage.
	Grace time.Duration
	Log   *slog.Logger

	// logged has the problems of the file that were logged since the last rotation as its keys.
	logged sync.Map
	// accounts has an *account for each accountKey.
	accounts sync.Map
}

// accountKey identifies the servers whose credentials stand at one place in the file.
type accountKey struct {
	url      string
	sentinel bool
}

// LogIn implements redlock.Authenticator.
func (s *Source) LogIn(_ context.Context, l redlock.Login, try func(redlock.Credentials) error) error {
	first := &account{source: s, credentialsIn: l.CredentialsIn, latest: l.Credentials, servers: make(map[string]*server)}
	a, _ := s.accounts.LoadOrStore(accountKey{l.URL, l.Sentinel}, first)
	return a.(*account).logIn(l, try)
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
	return redlock.Credentials{}, errors.New("a node is missing from it, is invalid, or has changed in more than its user and password")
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
