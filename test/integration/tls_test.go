package integration

import (
	"crypto/tls"
	"sync/atomic"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/certs"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/test/internal/fixture"
)

// TestTLS: a company's own authority, and servers that want a certificate of their clients.
// Nodes without TLS give way to them while clients use them.
func TestTLS(t *testing.T) {
	t.Parallel()
	ca := certs.New(t)
	until := time.Now().Add(time.Hour)
	server, client := ca.Issue(t, until, "127.0.0.1"), ca.Issue(t, until)
	var urls []string
	for range 3 {
		files := &redisserver.TLS{Cert: server.Cert, Key: server.Key, CA: ca.File}
		urls = append(urls, fixture.StartServer(t, redisserver.Options{TLS: files}).URL())
	}
	var asked, verified atomic.Int64
	o := &redlock.Options{NodeTimeout: shortTimeout, MaxTTL: 2 * time.Second, TLS: &tls.Config{
		RootCAs: ca.Pool(t),
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			asked.Add(1)
			cert, err := tls.LoadX509KeyPair(client.Cert, client.Key)
			return &cert, err
		},
		VerifyConnection: func(s tls.ConnectionState) error {
			if s.ServerName != "127.0.0.1" || len(s.VerifiedChains) == 0 {
				t.Errorf("the certificate is checked for %q, and not before", s.ServerName)
			}
			verified.Add(1)
			return nil
		},
	}}
	plain := start(t, 3)
	declare(t, openBlank(t, plain.URLs(), &redlock.Options{MaxTTL: o.MaxTTL}))
	if states, err := redlock.Reconfigure(t.Context(), urls, o, plain.URLs()); err != nil {
		t.Fatalf("Reconfigure returned %+v, %v; want no error", states, err)
	}
	release(t, mustAcquire(t, openBlank(t, urls, o), "x", nil))
	if asked.Load() < 6 || asked.Load() != verified.Load() {
		t.Errorf("%d certificates were asked for on %d connections", asked.Load(), verified.Load())
	}
}
