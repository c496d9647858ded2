package redlock

import (
	"context"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/login"
)

// NewAuthenticator returns an [Authenticator] for a password that rotates, such as one in a secrets manager.
// It calls fetch for the first login, and then only when a server refuses the credentials. Calls of fetch do not
// overlap. Each has up to 10 s, and must return when its context is done. An error from fetch or an empty password
// counts as an outage. The error must not contain a secret.
//
// The secret may change a little later than the server's password. So when a server refuses credentials that it
// has accepted before, that also counts as an outage at first: waiters keep their places, and holders retry for as
// long as their leases allow. Calls fail with [ErrNotPermitted] once the refusals have lasted for almost
// [Options.ConnectWait], which means 7 s by default.
//
// Return the user as well as the password, because an empty user is not replaced by the user in the URL. Redis
// sentinels still use their own credentials from the URL. Several Lockers may share the Authenticator.
func NewAuthenticator(fetch func(ctx context.Context) (Credentials, error)) Authenticator {
	return login.NewFetcher(fetch)
}

// Authenticator supplies the credentials for each login, and is notified of refusals and of Close.
//
// It is an alias of [backend.Authenticator], which describes these methods:
//
//	LogIn(ctx context.Context, login Login, try func(Credentials) error) error
//	Close()
type Authenticator = backend.Authenticator

// Login describes one login to an [Authenticator].
//
// It is an alias of [backend.Login], which has these fields:
//
//	URL           string      // as given to the Locker, including any password
//	Address       string      // the server
//	Sentinel      bool        // the server is a Redis sentinel
//	Credentials   Credentials // the credentials in the URL
//	Unverified    bool        // the server will not verify the credentials now
//	CredentialsIn func(url string) (Credentials, bool)
type Login = backend.Login

// Credentials is an alias of [backend.Credentials], which has these fields:
//
//	User     string
//	Password string
type Credentials = backend.Credentials
