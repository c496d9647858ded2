//go:build linux

package postgres

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"

	"example.com/redlock"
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
			t.Errorf("%s: %v", text, err)
			continue
		}
		var got []string
		describe := func(host string, c *tls.Config) {
			switch {
			case c == nil:
				got = append(got, host+" plain")
			case c.MinVersion != 0 && c.MinVersion != tls.VersionTLS12:
				got = append(got, host+" as "+c.ServerName+" from "+tls.VersionName(c.MinVersion))
			case c.MaxVersion != 0:
				got = append(got, host+" as "+c.ServerName+" to "+tls.VersionName(c.MaxVersion))
			default:
				got = append(got, host+" as "+c.ServerName)
			}
		}
		c := configs[0].ConnConfig
		describe(c.Host, c.TLSConfig)
		for _, f := range c.Fallbacks {
			describe(f.Host, f.TLSConfig)
		}
		if got := strings.Join(got, ", "); got != want {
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
