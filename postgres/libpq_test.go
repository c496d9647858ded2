//go:build linux

package postgres

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/certs"
)

// PgBouncer refuses every parameter that it does not know, so it shows that none of these is sent.
func TestLibpqsParametersLeadToTheSameLocks(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	s.take(s.open())
	const parameters = "gssencmode=prefer&gsslib=gssapi&gssdelegation=0&keepalives=1&keepalives_idle=30&keepalives_interval=5" +
		"&keepalives_count=3&tcp_user_timeout=9000&sslcompression=0&load_balance_hosts=random&client_encoding=auto&requiressl=0" +
		"&fallback_application_name=shop&ssl_min_protocol_version=TLSv1.2&ssl_max_protocol_version=TLSv1.3&requirepeer=postgres"
	s.at(s.bounced().url + "?sslcrl=&" + parameters).refused(redlock.ErrHeld)
	host, port, _ := net.SplitHostPort(server.Addr())
	login := fmt.Sprintf("port=%s user=test dbname=postgres password=x ", port)
	s.at(login + "hostaddr=" + host + " " + strings.ReplaceAll(parameters, "&", " ")).refused(redlock.ErrHeld)
}

// describeAttempts says in which ways c would connect.
func describeAttempts(c *pgx.ConnConfig) string {
	describe := func(host string, c *tls.Config) string {
		switch {
		case c == nil:
			return host + " plain"
		case c.MinVersion != 0 && c.MinVersion != tls.VersionTLS12:
			return host + " as " + c.ServerName + " from " + tls.VersionName(c.MinVersion)
		case c.MaxVersion != 0:
			return host + " as " + c.ServerName + " to " + tls.VersionName(c.MaxVersion)
		}
		return host + " as " + c.ServerName
	}
	attempts := describe(c.Host, c.TLSConfig)
	for _, f := range c.Fallbacks {
		attempts += ", " + describe(f.Host, f.TLSConfig)
	}
	return attempts
}

func TestLibpqsParametersAreHonoured(t *testing.T) {
	for text, want := range map[string]string{
		"host=db hostaddr=127.0.0.2 sslmode=verify-full":                      "127.0.0.2 as db",
		"host=a,b,c hostaddr=127.0.0.2,,::1 sslmode=verify-full":              "127.0.0.2 as a, b as b, ::1 as c",
		"host=db hostaddr=127.0.0.2":                                          "127.0.0.2 as db, 127.0.0.2 plain",
		"hostaddr=127.0.0.2 sslmode=verify-full":                              "127.0.0.2 as 127.0.0.2",
		"host=db sslmode=disable sslrootcert=/missing":                        "db plain",
		"host=a,b requiressl=1":                                               "a as a, b as b",
		"host=db sslmode=require ssl_min_protocol_version=tlsv1.3":            "db as db from TLS 1.3",
		"host=a,b sslmode=require ssl_max_protocol_version=TLSv1.2":           "a as a to TLS 1.2, b as b to TLS 1.2",
		"host=db sslmode=require ssl_min_protocol_version=TLSv1 sslcrldir=''": "db as db",
	} {
		configs, err := parseURLs(text, nil)
		if err != nil {
			t.Errorf("parseURLs(%q) returned %v, want no error", text, err)
			continue
		}
		if got := describeAttempts(configs[0].ConnConfig); got != want {
			t.Errorf("%s connects to %s, want %s", text, got, want)
		}
	}
	for text, want := range map[string]string{"": "fallback", " application_name=own": "own"} {
		if got := mustParse(t, "host=db fallback_application_name=fallback"+text)[0].ConnConfig.RuntimeParams["application_name"]; got != want {
			t.Errorf("application_name = %q, want %q", got, want)
		}
	}
}

func TestSecuritySettingIsNeverDropped(t *testing.T) {
	wantRefusal := func(text, name string) {
		t.Helper()
		_, err := parseURLs(text, nil)
		if !errors.Is(err, redlock.ErrBadOption) || !strings.Contains(err.Error(), name) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v, want ErrBadOption that names %s, and no password", text, err, name)
		}
	}
	for _, parameters := range []string{
		"gssencmode=require", "gssencmode=hunter2", "sslcrl=hunter2", "sslcrldir=hunter2", "requirepeer=postgres&host=/run/postgresql",
		"requiressl=1&sslmode=disable", "ssl_min_protocol_version=hunter2", "oauth_client_secret=hunter2", "scram_client_key=hunter2",
		"hostaddr=hunter2", "hostaddr=127.0.0.2,127.0.0.3",
	} {
		name, _, _ := strings.Cut(parameters, "=")
		wantRefusal("postgres://app:hunter2@db/shop?"+parameters, name)
	}
	wantRefusal("host=db listen='host=direct gssencmode=require'", "gssencmode")
}

func TestSecurityVariablesAreHonouredOrRefused(t *testing.T) {
	const refused = ""
	for _, c := range []struct{ variable, text, want string }{
		{"PGGSSENCMODE=require", "host=db", refused},
		{"PGGSSENCMODE=require", "host=db gssencmode=disable listen=host=direct", refused},
		{"PGGSSENCMODE=require", "host=db gssencmode=disable", "db as db, db plain"},
		{"PGGSSENCMODE=prefer", "host=db", "db as db, db plain"},
		{"PGSSLCRL=/list", "host=db sslmode=verify-full", refused},
		{"PGSSLCRL=/list", "host=db sslmode=verify-full sslcrl=''", "db as db"},
		{"PGSSLCRL=/list", "host=db sslmode=disable", "db plain"},
		{"PGSSLCRLDIR=/lists", "host=/run/postgresql,db", refused},
		{"PGSSLCRLDIR=/lists", "host=/run/postgresql", "/run/postgresql plain"},
		{"PGREQUIREPEER=postgres", "host=/run/postgresql", refused},
		{"PGREQUIREPEER=postgres", "host=db", "db as db, db plain"},
		{"PGREQUIRESSL=1", "host=db", "db as db"},
		{"PGREQUIRESSL=1", "host=db sslmode=disable", "db plain"},
		{"PGSSLMINPROTOCOLVERSION=TLSv1.3", "host=db sslmode=require", "db as db from TLS 1.3"},
		{"PGSSLMINPROTOCOLVERSION=1.3", "host=db", refused},
		{"PGSSLMAXPROTOCOLVERSION=TLSv1.2", "host=db sslmode=require", "db as db to TLS 1.2"},
	} {
		t.Run(c.variable+" "+c.text, func(t *testing.T) {
			name, value, _ := strings.Cut(c.variable, "=")
			t.Setenv(name, value)
			configs, err := parseURLs(c.text, nil)
			if c.want == refused {
				if !errors.Is(err, redlock.ErrBadOption) || !strings.Contains(err.Error(), name) {
					t.Errorf("got %v, want ErrBadOption that names the variable", err)
				}
			} else if err != nil {
				t.Error(err)
			} else if got := describeAttempts(configs[0].ConnConfig); got != c.want {
				t.Errorf("connects to %s, want %s", got, c.want)
			}
		})
	}
}

// pgx reads these variables itself. The server has no TLS, and asks for no password.
func TestAServerThatIsLessSecureThanAVariableAsksIsNotUsed(t *testing.T) {
	s := newSetup(t)
	s.url, _, _ = strings.Cut(s.url, "?")
	s.options.ConnectWait = time.Millisecond
	s.cycle(0)
	for _, variable := range []string{
		"PGSSLMODE=require", "PGSSLROOTCERT=system", "PGSSLNEGOTIATION=direct", "PGSSLCERTMODE=require",
		"PGCHANNELBINDING=require", "PGREQUIREAUTH=scram-sha-256", "PGREQUIRESSL=1",
	} {
		t.Run(variable, func(t *testing.T) {
			name, value, _ := strings.Cut(variable, "=")
			t.Setenv(name, value)
			if _, err := s.in(t).open().TryAcquire(t.Context(), name, nil); err == nil {
				t.Error("the lock was acquired")
			}
		})
	}
}

func TestARevocationListInTheHomeDirectoryIsNotIgnored(t *testing.T) {
	home := t.TempDir()
	t.Setenv("HOME", home)
	list := filepath.Join(home, ".postgresql", "root.crl")
	if err := errors.Join(os.Mkdir(filepath.Dir(list), 0o700), os.WriteFile(list, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	mustParse(t, "host=db sslmode=require") // libpq reads the list only together with a file of root certificates
	mustParse(t, "host=db sslrootcert=system")
	_, err := parseURLs("host=db sslmode=verify-full sslrootcert="+certs.New(t).File, nil)
	if !errors.Is(err, redlock.ErrBadOption) || !strings.Contains(err.Error(), list) {
		t.Errorf("got %v, want ErrBadOption that names the file", err)
	}
}
