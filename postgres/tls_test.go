//go:build linux

package postgres

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/testkit/certs"
	"example.com/redlock/internal/testkit/pgserver"
	"example.com/redlock/internal/testutil/leftover"
)

// secured returns a setup for a copy of the server that has a certificate from ca for 127.0.0.1, and rules in its
// pg_hba.conf. The user test has the password p/ss, and needs none at the socket, which admin uses.
func (s setup) secured(ca *certs.Authority, rules ...string) (secure, admin setup) {
	secure, own := s.onOwn(func(ctx context.Context) (*pgserver.Server, error) {
		own, err := server.Copy(ctx)
		s.must(err)
		s.at(own.URL("postgres")).sql("ALTER USER test PASSWORD 'p/ss'")
		pair := ca.Issue(s, time.Now().Add(time.Hour), "127.0.0.1")
		for name, path := range map[string]string{"server.crt": pair.Cert, "server.key": pair.Key, "ca.crt": ca.File} {
			text, readErr := os.ReadFile(path)
			err = errors.Join(err, readErr, own.WriteFile(name, text))
		}
		return own, errors.Join(err, own.WriteFile("pg_hba.conf", []byte(strings.Join(rules, "\n")+"\nlocal all test trust\n")),
			own.WriteFile("postgresql.auto.conf", []byte("ssl = on\nssl_ca_file = 'ca.crt'\n")), own.Restart(ctx))
	})
	socket := strings.ReplaceAll(scratch, "/", "%2F")
	return secure, s.at(strings.Replace(own.URL("postgres"), "127.0.0.1", socket, 1))
}

func parametersOf(p certs.Pair) string { return "sslcert=" + p.Cert + "&sslkey=" + p.Key }

func TestTLSAndPasswords(t *testing.T) {
	t.Parallel()
	s, ca := newSetup(t), certs.New(t)
	s.options.TLS = &tls.Config{RootCAs: ca.Pool(t), VerifyConnection: func(state tls.ConnectionState) error {
		return state.PeerCertificates[0].VerifyHostname(state.ServerName)
	}}
	s.finds("reachable", backend.SeverityFailure) // the server offers plain text only

	s, _ = s.secured(ca, "hostssl all all 127.0.0.1/32 scram-sha-256")
	s.as("test:wrong").refused(redlock.ErrNotPermitted)
	s = s.as("test:p%2Fss")
	s.cycle(0)
	s.options.TLS = &tls.Config{RootCAs: certs.New(t).Pool(t)}
	s.finds("reachable", backend.SeverityFailure)
	s.options.TLS = nil

	// Anyone can get a certificate that the system trusts, so verify-ca may skip the host name check only if
	// the user provides the CA.
	s.url = strings.Replace(s.url, "127.0.0.1", "localhost", 1) + "?sslmode=verify-ca"
	s.at(s.url + "&sslrootcert=" + ca.File).cycle(0)
	st, _ := s.store()
	if err := st.queryJSON(t.Context(), "SELECT 1", nil); !errors.As(err, new(x509.HostnameError)) {
		t.Errorf("got %v, want an x509.HostnameError", err)
	}
}

func TestRenewalsWithAClientCertificate(t *testing.T) {
	t.Parallel()
	ca := certs.New(t)
	s, _ := newSetup(t).secured(ca, "hostssl all all 127.0.0.1/32 trust clientcert=verify-ca")
	withCertificate := func(pair certs.Pair) setup {
		return s.at(s.url + "?sslmode=require&pool_max_conns=1&" + parametersOf(pair))
	}

	// The pool is full, so only the Locker's own connection can renew.
	pool := withCertificate(ca.Issue(t, time.Now().Add(time.Hour))).pool()
	lease := s.take(s.lockerOnPool(pool))
	busy, err := pool.Acquire(t.Context())
	s.must(err)
	err = lease.Extend(t.Context())
	busy.Release()
	s.must(errors.Join(err, lease.Release(t.Context())))

	// A new login fails, so only the pool's connection can renew.
	for name, spoil := range map[string]func(own, expired certs.Pair) error{
		"expired": func(own, expired certs.Pair) error {
			return errors.Join(os.Rename(expired.Cert, own.Cert), os.Rename(expired.Key, own.Key))
		},
		"half renewed": func(own, other certs.Pair) error { return os.Rename(other.Cert, own.Cert) },
		"removed":      func(own, _ certs.Pair) error { return os.Remove(own.Key) },
	} {
		for _, deadHost := range []string{"", strings.ReplaceAll(scratch+"/missing", "/", "%2F") + ","} {
			pair := ca.Issue(t, time.Now().Add(time.Hour))
			s := withCertificate(pair)
			s.url = strings.Replace(s.url, "@", "@"+deadHost, 1)
			lk := s.lockerOnPool(s.pool())
			lease := s.take(lk)
			s.must(spoil(pair, ca.Issue(t, time.Now().Add(-time.Hour))))
			if err := lease.Extend(t.Context()); err != nil {
				t.Errorf("%s, with the dead host %q: %v", name, deadHost, err)
			}
			s.must(leftover.Close(t.Context(), lk))
		}
	}
}

func TestANeedlessExpiredCertificateDoesNotTurnTLSOff(t *testing.T) {
	t.Parallel()
	ca := certs.New(t)
	s, _ := newSetup(t).secured(ca, "host all all 127.0.0.1/32 trust")
	st, _ := s.at(s.url + "?" + parametersOf(ca.Issue(t, time.Now().Add(-time.Hour)))).store()
	var encrypted bool
	s.must(st.queryJSON(t.Context(), "SELECT to_json(ssl) FROM pg_stat_ssl WHERE pid = pg_backend_pid()", &encrypted))
	if !encrypted {
		t.Error("the connection is in plain text")
	}
}

func TestOwnTLSSettingsWithoutACertificateKeepSSLCert(t *testing.T) {
	t.Parallel()
	ca := certs.New(t)
	s, _ := newSetup(t).secured(ca, "hostssl all all 127.0.0.1/32 trust clientcert=verify-ca")
	s.url += "?" + parametersOf(ca.Issue(t, time.Now().Add(time.Hour)))
	for _, none := range [][]tls.Certificate{nil, {}} {
		s.options.TLS = &tls.Config{RootCAs: ca.Pool(t), Certificates: none}
		s.cycle(0)
	}
}

// TestDirectTLSToPostgres in test/constructors shows this on a server, where PostgreSQL 18 is installed.
func TestDirectTLSAddsItsProtocolToTheCallersOwn(t *testing.T) {
	secure := &tls.Config{NextProtos: []string{"h2"}}
	configs, err := parseURLs("host=a,b sslnegotiation=direct", secure)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, c := range append(tlsConfigs(configs[0].ConnConfig), secure) {
		got = append(got, c.NextProtos...)
	}
	if want := []string{"h2", "postgresql", "h2", "postgresql", "h2"}; !slices.Equal(got, want) {
		t.Errorf("the two hosts and the caller's settings have the protocols %q, want %q", got, want)
	}
}

func TestDoctorPointsToTheClientCertificate(t *testing.T) {
	t.Parallel()
	ca := certs.New(t)
	s, _ := newSetup(t).secured(ca, "hostssl all all 127.0.0.1/32 cert")
	for name, parameters := range map[string]string{
		"none":         "",
		"expired":      parametersOf(ca.Issue(t, time.Now().Add(-time.Hour))),
		"another CA":   parametersOf(certs.New(t).Issue(t, time.Now().Add(time.Hour))),
		"another user": parametersOf(ca.Issue(t, time.Now().Add(time.Hour))),
	} {
		findings, _ := s.at(s.url + "?" + parameters).open().Doctor(t.Context())
		if f := findings[0]; !strings.Contains(f.Remedy, "client certificate") {
			t.Errorf("%s: the remedy for %q is %q", name, f.Text, f.Remedy)
		}
	}
}
