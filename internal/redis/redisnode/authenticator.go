package redisnode

import (
	"context"
	"crypto/tls"
	"fmt"
	"sync"
	"sync/atomic"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/redisnode/internal/redisurl"
)

// connect makes a connection to t and logs in. Each try has a connection of its own, because a server may close
// the connection after a refusal.
func connect(ctx context.Context, t target) (conn *connection, err error) {
	l := t.login
	l.Address = t.Address
	l.Credentials = credentialsOf(t.URL, l.Sentinel)
	l.CredentialsIn = func(rawURL string) (backend.Credentials, bool) {
		other, same := t.parseSame(rawURL)
		return credentialsOf(other, l.Sentinel), same
	}
	try := func(c backend.Credentials) (err error) {
		conn, err = connectOnce(ctx, t, c, noProxy)
		return err
	}
	isRefusal := func(err error) bool { return callError(err).Denied }
	err = t.logins.Run(ctx, t.authenticator, l, try, isRefusal, outageError)
	return conn, err
}

// AwaitsAuthenticator reports whether a login is waiting for the Authenticator. It is meant for package quorum.
func (n *Node) AwaitsAuthenticator() bool { return n.conn.target.logins.Stalled() }

func credentialsOf(u redisurl.URL, sentinel bool) backend.Credentials {
	if sentinel {
		return backend.Credentials{User: u.SentinelUser, Password: u.SentinelPassword}
	}
	return backend.Credentials{User: u.User, Password: u.Password}
}

// sameAs returns a parser that accepts only URLs with the destination of u, which was parsed with secure.
func sameAs(u redisurl.URL, secure *tls.Config) func(rawURL string) (redisurl.URL, bool) {
	return func(rawURL string) (redisurl.URL, bool) {
		other, err := redisurl.ParseForAuthenticator(rawURL, secure)
		return other, err == nil && destinationOf(other) == destinationOf(u)
	}
}

func destinationOf(u redisurl.URL) string {
	verifies := u.TLS != nil && !u.TLS.InsecureSkipVerify
	return fmt.Sprintln(u.Network, u.Address, u.Hosts, u.Master, u.Slots, u.DB, u.TLS != nil, verifies)
}

// closeWithLast closes a once all of the nodes have been closed.
func closeWithLast(a backend.Authenticator, nodes []*Node) {
	var closed atomic.Int32
	for _, n := range nodes {
		n.closed = sync.OnceFunc(func() {
			if int(closed.Add(1)) == len(nodes) {
				a.Close()
			}
		})
	}
}
