//go:build linux

package postgres

import (
	"errors"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/certs"
)

func mustParse(t *testing.T, text string) []*pgxpool.Config {
	t.Helper()
	configs, err := parseURLs(text, nil)
	if err != nil {
		t.Fatalf("parseURLs(%q) returned %v, want no error", text, err)
	}
	return configs
}

func TestKeywordsAndPrismasURLLeadToTheSameLocks(t *testing.T) {
	s := newSetup(t)
	s.take(s.open())
	host, port, _ := net.SplitHostPort(server.Addr())
	s.at(" host=" + host + " port = " + port + "\tuser=test dbname='postgres' TimeZone=UTC\n").refused(redlock.ErrHeld)
	s.at(s.url + "?schema=public&connection_limit=2&pool_timeout=0&connect_timeout=0&socket_timeout=5&pgbouncer=true" +
		"&statement_cache_size=0&sslaccept=accept_invalid_certs&max_connection_lifetime=0&max_idle_connection_lifetime=300" +
		"&application_name=shop&options=-c%20search_path%3Dshop").refused(redlock.ErrHeld)
}

func TestKeywordsAreReadAsLibpqReadsThem(t *testing.T) {
	for text, password := range map[string]string{
		`password='a b, \'c=\\' host=db`: `a b, 'c=\`, `host=db password=a,b=@://`: "a,b=@://", `host=db password=a\ b TimeZone=UTC`: "a b",
		`host=db password=YQ==`: "YQ==", `host=db password='' lock_timeout=1`: "", `host=db password=`: "",
	} {
		configs := mustParse(t, "connection_limit=7 "+text)
		if got := configs[0].ConnConfig.Password; got != password || configs[0].MaxConns != 7 {
			t.Errorf("%s: password = %q, MaxConns = %d; want %q, 7", text, got, configs[0].MaxConns, password)
		}
	}
	direct := mustParse(t, "host=a,b user=ann password=p sslmode=require listen='host=c sslmode=require'")[1].ConnConfig
	if direct.Host != "c" || direct.User != "ann" || direct.Password != "p" {
		t.Errorf("listen has host %q, user %q and password %q; want c, ann and p", direct.Host, direct.User, direct.Password)
	}
}

func TestBadKeywordsShowNoPassword(t *testing.T) {
	for _, text := range []string{
		"", " ", "secret", "password=secret", "nodes=redis://:secret@db", "host=db password='secret", "host=db password=a secret",
		"host=db password=a secret=b", "host=db user= password=secret", "host=db dbname= password=secret", "host= password=secret",
		"host=db sslrootcert= password=secret", "host=db timezone= password=secret", "host=db;password=secret", "host=db,password=secret",
		"host=db password= dbname=secret", "host=db password=secret port=x", "host=db dbname=postgres://u:secret@db",
		"host=a dbname=x, host=b password=secret", "host=db password=secret sslmode = require listen='host=b'",
		"host=db password=secret\\", "host=db sslidentity=a.p12 sslpassword=secret", "postgres://db?sslaccept=secret",
		"postgres://db?connection_limit=secret", "prisma+postgres://db/?api_key=secret",
		"postgres://u:secret@db?sslaccept=strict&listen=postgres://b", "host=db password='it'secret=1",
	} {
		_, err := Open(t.Context(), text, nil)
		if !errors.Is(err, redlock.ErrBadOption) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got %v, want ErrBadOption without the password", text, err)
		}
	}
}

func TestPrismasPoolIsHonoured(t *testing.T) {
	const pool = "connection_limit=3&max_connection_lifetime=60&max_idle_connection_lifetime=5"
	for _, text := range []string{"postgres://db/shop?" + pool, "postgres://u:a?b@db?" + pool + "&", "postgres://db?connection_limit=9&" + pool} {
		if c := mustParse(t, text)[0]; c.MaxConns != 3 || c.MaxConnLifetime != time.Minute || c.MaxConnIdleTime != 5*time.Second {
			t.Errorf("%s: got %+v, want 3 connections, a lifetime of 1m and an idle time of 5s", text, c)
		}
	}
	if n := mustParse(t, "postgres://db?pool_max_conns=5&"+pool)[0].MaxConns; n != 5 {
		t.Errorf("MaxConns = %d, want 5 from pool_max_conns", n)
	}
}

// security describes what the least secure connection that a URL allows would verify about the server.
func security(t *testing.T, text string) string {
	c := mustParse(t, text)[0].ConnConfig
	switch {
	case c.TLSConfig == nil || len(c.Fallbacks) > 0:
		return "plain"
	case !c.TLSConfig.InsecureSkipVerify && c.TLSConfig.RootCAs == nil:
		return "name by the system's CAs"
	case !c.TLSConfig.InsecureSkipVerify:
		return "name"
	case c.TLSConfig.VerifyPeerCertificate != nil:
		return "CA"
	}
	return "nothing"
}

func TestPrismasTLSIsNeverWeaker(t *testing.T) {
	ca := certs.New(t)
	pem, err := os.ReadFile(ca.File)
	file := filepath.Join(t.TempDir(), "a b&+.pem")
	if err := errors.Join(err, os.WriteFile(file, pem, 0o600)); err != nil {
		t.Fatal(err)
	}
	pair := ca.Issue(t, time.Now().Add(time.Hour), "client")
	fill := strings.NewReplacer("FILE", strings.ReplaceAll(url.QueryEscape(file), "+", "%20"), "CERT", pair.Cert, "KEY", pair.Key)
	for parameters, want := range map[string]string{
		"sslaccept=strict":                                                "name by the system's CAs",
		"sslaccept=strict&sslmode=disable":                                "plain",
		"sslcert=FILE":                                                    "name",
		"sslcert=FILE&sslmode=require":                                    "CA",
		"sslcert=FILE&sslmode=require&sslaccept=strict":                   "name",
		"sslcert=FILE&sslmode=require&sslaccept=accept_invalid_certs":     "nothing",
		"sslcert=FILE&sslmode=verify-full&sslaccept=accept_invalid_certs": "name",
		"sslcert=missing&sslmode=disable":                                 "plain",
		"sslcert=CERT&sslkey=KEY&sslmode=require":                         "nothing",
	} {
		if got := security(t, "postgres://db/shop?"+fill.Replace(parameters)); got != want {
			t.Errorf("%s checks %s, want %s", parameters, got, want)
		}
	}

	// If a service file provides the key, sslcert keeps its libpq meaning: the client's certificate.
	services := filepath.Join(t.TempDir(), "services")
	if err := os.WriteFile(services, []byte("[shop]\nsslkey="+pair.Key+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := security(t, "postgres://db?sslmode=require&service=shop&servicefile="+services+"&sslcert="+pair.Cert); got != "nothing" {
		t.Errorf("the connection checks %s, want nothing because sslcert is the client's certificate and not a CA", got)
	}
}
