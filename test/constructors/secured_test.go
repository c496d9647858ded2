//go:build linux

package constructors

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/certs"
	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/test/internal/fixture"
)

// serverName is in the servers' certificates, but no nameserver knows it.
const serverName = "store.test"

// certUser is the common name in every certificate from package certs.
const certUser = "redlock"

// authority is a private CA, with a certificate for the servers and the settings of their clients.
type authority struct {
	*certs.Authority
	// server is valid for 127.0.0.1 and serverName, but not for localhost.
	server certs.Pair
	// trusting verifies the server, and certified also has a client certificate.
	trusting, certified *tls.Config
	// named is like trusting, but expects serverName at any address.
	named *tls.Config
	// uncertified is like trusting, but uses TLS 1.2. In TLS 1.3 a server demands the client's certificate after the
	// handshake, so the client may see a reset instead of the reason.
	uncertified *tls.Config
	// distrusting trusts only another CA.
	distrusting *tls.Config
}

func newAuthority(t *testing.T) authority {
	ca, until := certs.New(t), time.Now().Add(time.Hour)
	pair, roots := ca.Issue(t, until), ca.Pool(t)
	own, err := tls.LoadX509KeyPair(pair.Cert, pair.Key)
	fixture.Must(t, err)
	return authority{
		Authority:   ca,
		server:      ca.Issue(t, until, "127.0.0.1", serverName),
		trusting:    &tls.Config{RootCAs: roots},
		certified:   &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{own}},
		named:       &tls.Config{RootCAs: roots, ServerName: serverName},
		uncertified: &tls.Config{RootCAs: roots, MaxVersion: tls.VersionTLS12},
		distrusting: &tls.Config{RootCAs: certs.New(t).Pool(t)},
	}
}

// verifyingItself checks the server's name as an application does that has its own rules. That works only if
// VerifyConnection is told the host even if it is an IP address, which package tls leaves out.
func (ca authority) verifyingItself() *tls.Config {
	config := ca.trusting.Clone()
	config.VerifyConnection = func(s tls.ConnectionState) error { return s.PeerCertificates[0].VerifyHostname(s.ServerName) }
	return config
}

// onHost returns addr with another host.
func onHost(host, addr string) string {
	_, port, _ := net.SplitHostPort(addr) // addr is a server's own
	return net.JoinHostPort(host, port)
}

func atURL(url string) address { return address{URLs: []string{url}} }

func optionsWithTLS(config *tls.Config) redlock.Options { return redlock.Options{TLS: config} }

// optionsWithSecret has an Authenticator that adds the password to the URL's user.
func optionsWithSecret(config *tls.Config) redlock.Options {
	return redlock.Options{TLS: config, Authenticator: uncached(func(context.Context) (string, error) { return password, nil })}
}

// matching returns a way.examine that checks the kind of the error.
func matching(want error) func(*testing.T, *redlock.Locker, error) {
	return func(t *testing.T, _ *redlock.Locker, err error) {
		if !errors.Is(err, want) {
			t.Errorf("got error %v, want %v", err, want)
		}
	}
}

// tryThroughProxies tries the ways into a store that has no command to close a client's connections. Their
// addresses must be those of the proxies.
func tryThroughProxies(t *testing.T, proxies faultproxy.Network, ways []way) {
	open := func() (n int) {
		for _, p := range proxies {
			n += p.Stats().Open
		}
		return n
	}
	for _, w := range ways {
		t.Run(w.name, func(t *testing.T) {
			await.True(t, fixture.Patience, "the previous row's connections have ended", func() bool { return open() == 0 })
			w.try(t, func(t *testing.T) {
				if open() == 0 {
					t.Fatal("there is no connection to close")
				}
				for _, p := range proxies {
					p.Cut()
				}
			})
		})
	}
}
