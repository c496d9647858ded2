//go:build linux

// Package reconnect tests PostgreSQL, etcd and ZooKeeper in the same way over connections that are dead or slow.
package reconnect

import (
	"context"
	"crypto/tls"
	"strings"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/certs"
	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/internal/testutil/leftover"
	"example.com/redlock/internal/testutil/trial"
	"example.com/redlock/test/internal/client"
	"example.com/redlock/test/internal/fixture"
	"example.com/redlock/test/internal/setup"
	"example.com/redlock/test/internal/stage"
)

// The checks mostly wait, but more handshakes at once would stall a busy machine under the race detector.
func TestMain(m *testing.M) { fixture.Main(m, 16) }

// site is the servers of one store, as one test uses them.
type site struct {
	*setup.Setup
	t *testing.T
}

// run runs check as a trial.
func (s site) run(check func(site, context.Context) error) {
	s.t.Helper()
	trial.Run(s.t, func() error {
		ctx, cancel := context.WithTimeout(s.t.Context(), fixture.Patience)
		defer cancel()
		return check(s, ctx)
	})
}

// initialize prepares the store, and waits for servers that have only just started.
func (s site) initialize() {
	lk := s.direct()
	await.Success(s.t, fixture.Patience, redlock.ErrNoQuorum, func() error {
		_, err := lk.Init(s.t.Context(), &redlock.InitOptions{Force: true})
		return err
	})
}

func (s site) open(target client.Target, o redlock.Options) *redlock.Locker {
	lk, err := target.Open(s.t.Context(), o)
	fixture.Must(s.t, err)
	s.t.Cleanup(func() { _ = leftover.Close(context.Background(), lk) }) // its leases may be lost
	return lk
}

func (s site) direct() *redlock.Locker { return s.open(client.Direct(s.Setup), redlock.Options{}) }

// proxied returns a Locker with a proxy in front of each server.
func (s site) proxied(ttl time.Duration) (lk *redlock.Locker, network faultproxy.Network) {
	target := client.Direct(s.Setup)
	for server := range target.Routes {
		proxy := fixture.Proxy(s.t, server)
		target.Routes[server] = proxy.Addr()
		network = append(network, proxy)
	}
	return s.open(target, redlock.Options{TTL: ttl}), network
}

// slowTLSTarget returns a target whose TLS handshakes take the given time. A proxy in front of each server ends the TLS.
func (s site) slowTLSTarget(handshake time.Duration) (client.Target, redlock.Options) {
	ca := certs.New(s.t)
	pair := ca.Issue(s.t, time.Now().Add(time.Hour), "127.0.0.1")
	cert, err := tls.LoadX509KeyPair(pair.Cert, pair.Key)
	fixture.Must(s.t, err)
	protocols := []string{"h2", "postgresql"} // of etcd, and of PostgreSQL's direct TLS
	config := &tls.Config{NextProtos: protocols, GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
		stage.Sleep(s.t.Context(), handshake)
		return &cert, nil
	}}
	target := client.Direct(s.Setup)
	target.URLs = []string{strings.Replace(s.URLs[0], "://", "s://", 1)}
	if s.Store == setup.Postgres {
		target.URLs[0] = s.URLs[0] + "?sslmode=require&sslnegotiation=direct"
	}
	for server := range target.Routes {
		l := tls.NewListener(fixture.Listen(s.t), config)
		fixture.Forward(s.t, l, func() string { return server })
		target.Routes[server] = l.Addr().String()
	}
	return target, redlock.Options{TLS: &tls.Config{RootCAs: ca.Pool(s.t)}}
}

// abandon makes the existing connections lose all that is sent. New connections work.
func abandon(network faultproxy.Network) {
	for _, proxy := range network {
		proxy.Abandon(false)
	}
}

func accepted(network faultproxy.Network) (n int) {
	for _, proxy := range network {
		n += proxy.Stats().Accepted
	}
	return n
}
