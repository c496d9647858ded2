package backend

import "context"

// Credentials are a user and a password. Either may be empty, and neither is then taken from the URL. An empty
// user means Redis's default user, is refused by PostgreSQL, and means no login on etcd and ZooKeeper.
type Credentials struct{ User, Password string }

// Authenticator supplies the credentials for each login, for example from a secrets manager. It must be safe
// for concurrent use. Most programs get one from redlock.NewAuthenticator.
type Authenticator interface {
	// LogIn calls try with the credentials for login, and returns its error. If the server refuses them, that
	// error matches ErrNotPermitted, and LogIn may call try again with others. The calls of try must not overlap
	// or outlast LogIn. Hold no mutex during try, because it can be slow and can cause other logins.
	//
	// If LogIn returns the server's refusal, the calls that wait for a lock fail. An error from LogIn itself counts as an
	// outage, and must not contain a secret. After either, the Locker delays its next login to that server. This
	// back-off grows from 100 ms to 2 s while logins keep failing.
	//
	// Apart from try, LogIn must stop waiting when ctx is done. Its deadline is at most 10 s away.
	LogIn(ctx context.Context, login Login, try func(Credentials) error) error
	// Close is called once, at the end of the first Locker.Close, after the releases, which may still log in.
	// Only a LogIn whose ctx is done may overlap it. Close is not called if Open fails, or by Reconfigure. An
	// Authenticator that several Lockers share is closed by each of them.
	Close()
}

// Login describes one login to an [Authenticator].
type Login struct {
	// URL is the URL that the Locker was given for the server, including any password. For PostgreSQL's
	// notifications it is derived from the parameter listen, if that is set.
	URL string
	// Address is the server's host:port or socket. On etcd and ZooKeeper, whose members share their users, it
	// lists all members, separated by commas.
	Address string
	// Sentinel is set if the server is a Redis sentinel, which has credentials of its own.
	Sentinel bool
	// Credentials are the ones that the Locker would use without an Authenticator. The URL may have only a user.
	Credentials Credentials
	// Unverified is set if try does not ask the server to verify the credentials, so that its success proves
	// nothing. This applies to a new ZooKeeper session, and when PostgreSQL has denied a request and the Locker
	// checks whether the session's credentials are out of date. (A ZooKeeper session keeps all its
	// credentials, so any later success may also be due to earlier ones.)
	Unverified bool
	// CredentialsIn returns the credentials that another URL has for this login. It returns false unless that URL
	// leads to the same servers in the same way, so that a changed file cannot send a password to the wrong
	// server. It may be nil if the store has no URLs.
	CredentialsIn func(url string) (Credentials, bool)
}
