package difftest

import (
	"crypto/tls"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/redisnode"
	"example.com/redlock/internal/testkit/certs"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/test/internal/fixture"
)

// tlsServer is a server with TLS, and its private certificate authority.
type tlsServer struct {
	server *redisserver.Server
	ca     *certs.Authority
}

// startTLSServer starts a server with a certificate that is good until a time.
func startTLSServer(t *testing.T, until time.Time, args ...string) tlsServer {
	t.Helper()
	ca := certs.New(t)
	pair := ca.Issue(t, until, "127.0.0.1")
	files := &redisserver.TLS{Cert: pair.Cert, Key: pair.Key, CA: ca.File}
	return tlsServer{fixture.StartServer(t, redisserver.Options{TLS: files, Args: args}), ca}
}

// client is the configuration of a client that trusts the authority and has a certificate.
func (c tlsServer) client(t *testing.T, pair certs.Pair) *tls.Config {
	t.Helper()
	cert, err := tls.LoadX509KeyPair(pair.Cert, pair.Key)
	if err != nil {
		t.Fatal(err)
	}
	return &tls.Config{RootCAs: c.ca.Pool(t), Certificates: []tls.Certificate{cert}}
}

// attempt is a connection over TLS, or one that should be, and what comes of it.
type attempt struct {
	url          string
	config       *tls.Config
	says, remedy string // empty if it works
}

func (a attempt) check(t *testing.T) {
	t.Helper()
	n, err := fixture.OpenNode(a.url, &redisnode.Options{TLS: a.config})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	f := &realNode{t: t, keys: protocol.Keyspace{Namespace: "redlock"}}
	err = try(f, n, patience, inspect())
	if a.says == "" {
		if err != nil {
			t.Error(err)
		}
		return
	}
	// What cannot be trusted is not, and the error is no silence.
	wantCallError(t, err, false, false)
	var known interface{ Remedy() string }
	if err == nil || !strings.Contains(err.Error(), a.says) || !errors.As(err, &known) || !strings.Contains(known.Remedy(), a.remedy) {
		t.Errorf("%v (%v) does not say %q and %q", err, known, a.says, a.remedy)
	}
}

const giveCertificate = "tls-cert and tls-key"

// TestTLS: in TLS 1.3 a server refuses the client after the handshake, and that may be
// found by reading or by writing. So that is tried more than once.
// Faults: F39.
func TestTLS(t *testing.T) {
	t.Parallel()
	later, before := time.Now().Add(time.Hour), time.Now().Add(-time.Hour)
	for _, version := range []string{"TLSv1.2", "TLSv1.3"} {
		c := startTLSServer(t, later, "--tls-protocols", version)
		good := c.client(t, c.ca.Issue(t, later))
		other := good.Clone()
		other.ServerName = "other"
		lax := other.Clone()
		lax.InsecureSkipVerify = true
		late := version == "TLSv1.3"
		for name, a := range map[string]attempt{
			"good":                    {c.server.URL(), good, "", ""},
			"name ignored":            {c.server.URL(), lax, "", ""},
			"no certificate":          {c.server.URL(), &tls.Config{RootCAs: c.ca.Pool(t)}, "the server requires a client certificate", giveCertificate},
			"certificate has run out": {c.server.URL(), c.client(t, c.ca.Issue(t, before)), "refuses the client certificate: tls: expired certificate", giveCertificate},
			"another's certificate":   {c.server.URL(), c.client(t, certs.New(t).Issue(t, later)), "refuses the client certificate: tls: unknown certificate authority", giveCertificate},
			"unknown root":            {c.server.URL(), &tls.Config{RootCAs: certs.New(t).Pool(t)}, "certificate signed by unknown authority", "tls-ca"},
			"another name":            {c.server.URL(), other, "other", "with a host that the certificate is for"},
			"without TLS":             {"redis://" + c.server.Addr(), nil, "connection reset by peer", "write rediss://"},
		} {
			t.Run(version+" "+name, func(t *testing.T) {
				a.check(t)
				for range 8 {
					if late && a.remedy == giveCertificate {
						a.check(t)
					}
				}
			})
		}
	}
	expired := startTLSServer(t, before, "--tls-auth-clients", "no")
	attempt{expired.server.URL(), &tls.Config{RootCAs: expired.ca.Pool(t)}, "certificate has expired", "renew the server's"}.check(t)
	plain := startServer(t)
	attempt{"rediss://" + plain.Addr(), nil, "does the server speak TLS?", "write redis://"}.check(t)
}

// TestPlainClientOfAProxy: one that answers what is no TLS with an alert.
func TestPlainClientOfAProxy(t *testing.T) {
	t.Parallel()
	ca := certs.New(t)
	pair := ca.Issue(t, time.Now().Add(time.Hour), "127.0.0.1")
	cert, err := tls.LoadX509KeyPair(pair.Cert, pair.Key)
	if err != nil {
		t.Fatal(err)
	}
	l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{cert}})
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	t.Cleanup(serving.Wait)
	t.Cleanup(func() { l.Close() })
	serving.Go(func() {
		if conn, err := l.Accept(); err == nil {
			_ = conn.(*tls.Conn).HandshakeContext(t.Context())
			conn.Close()
		}
	})
	attempt{"redis://" + l.Addr().String(), nil, "not sent", "write rediss://"}.check(t)
}
