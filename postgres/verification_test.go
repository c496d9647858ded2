//go:build linux

package postgres

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/certs"
	"example.com/redlock/internal/testutil/testaid"
)

func TestListenURLDoesNotSilentlyDropTLS(t *testing.T) {
	s := setupAt(t, "postgres://test@db/postgres")
	_, err := Open(t.Context(), s.url+"?sslmode=require&listen="+s.url, nil)
	s.want(err, redlock.ErrBadOption)
	s.at(s.url + "?sslmode=require&listen=" + s.url + "%3Fsslmode%3Drequire").open()
}

func writeFile(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestWhichListenURLsInheritThePassword(t *testing.T) {
	root := " sslrootcert=" + certs.New(t).File
	t.Setenv("PGSERVICEFILE", writeFile(t, "[strict]\nsslmode=verify-full\n[lax]\nsslmode=prefer\n"))
	for _, c := range []struct {
		variable, main, listen string
		own                    *tls.Config
		inherits               bool
	}{
		{inherits: true},
		{listen: "sslmode=disable", inherits: true},
		{main: "host=/run/pgbouncer", inherits: true},
		{main: "sslmode=require", listen: "sslmode=verify-full", inherits: true},
		{main: "sslmode=verify-full", listen: "sslmode=verify-ca", inherits: true},
		{main: "service=strict", listen: "service=strict", inherits: true},
		{main: "service=strict", listen: "host=/run/postgresql", inherits: true},
		{main: "channel_binding=require require_auth=scram-sha-256", listen: "sslmode=verify-full", inherits: true},
		{variable: "PGSSLMODE=verify-full", inherits: true},
		{main: "sslmode=verify-full", own: &tls.Config{}, inherits: true},
		{main: "service=strict", listen: "user=ann password=secret", inherits: true},
		{variable: "PGPASSWORD=other", main: "service=strict", listen: "user=bob", inherits: true},

		{variable: "PGPASSWORD=secret", main: "service=strict", listen: "user=ann"},
		{variable: "PGPASSWORD=secret", main: "service=strict", listen: "user=bob"},
		{main: "service=strict", listen: "password=ignored"},
		{main: "service=strict"},
		{main: "service=strict", listen: "host=/run/postgresql,b"},
		{main: "service=strict", listen: "sslmode=require"},
		{main: "sslrootcert=system"},
		{main: "requiressl=1"},
		{main: "sslnegotiation=direct"},
		{main: "sslmode=require", listen: "sslmode=allow"},
		{main: "sslmode=require" + root, listen: "sslmode=require"},
		{main: "sslmode=verify-full" + root, listen: "sslmode=verify-ca" + root},
		{main: "sslmode=require channel_binding=require", listen: "sslmode=require"},
		{main: "channel_binding=require", own: &tls.Config{InsecureSkipVerify: true}},
		{main: "require_auth=scram-sha-256"},
		{variable: "PGSSLMODE=verify-full", listen: "sslmode=disable"},
		{variable: "PGSERVICE=strict", listen: "service=lax"},
	} {
		t.Run(c.variable+" "+c.main+" "+c.listen, func(t *testing.T) {
			if name, value, given := strings.Cut(c.variable, "="); given {
				t.Setenv(name, value)
			}
			configs, err := parseURLs("host=a user=ann password='secret' "+c.main+" listen='host=b "+c.listen+"'", c.own)
			if err != nil {
				t.Fatal(err)
			}
			sent := false
			login := func(context.Context, *pgx.ConnConfig) (*pgx.Conn, error) { sent = true; return nil, nil }
			direct := configs[1].ConnConfig
			_, err = guardInheritedPassword(login, configs[0].ConnConfig, direct, slog.New(slog.DiscardHandler))(t.Context(), direct)
			if sent != c.inherits || sent != (err == nil) {
				t.Errorf("password sent: %v, with the error %v; want %v", sent, err, c.inherits)
			}
		})
	}
}

// fixedPassword is an Authenticator that gives every server the same password.
type fixedPassword string

func (p fixedPassword) LogIn(_ context.Context, login redlock.Login, try func(redlock.Credentials) error) error {
	return try(redlock.Credentials{User: login.Credentials.User, Password: string(p)})
}

func (fixedPassword) Close() {}

func TestALessVerifiedListenURLCostsOnlyTheNotifications(t *testing.T) {
	t.Parallel()
	ca := certs.New(t)
	s, admin := newSetup(t).secured(ca, "hostssl all all 127.0.0.1/32 trust")
	services := writeFile(t, "[shop]\nsslmode=verify-full\nsslrootcert="+ca.File+"\n")
	unverified := strings.Replace(s.url, "test@127.0.0.1", "localhost", 1) + "?application_name=listener"
	with := func(login, listen string) setup {
		return s.at(s.as(login).url + "?service=shop&servicefile=" + services + "&listen=" + url.QueryEscape(listen))
	}
	var log testaid.Buffer
	s.options.Logger = slog.New(slog.NewTextHandler(&log, nil))
	supplied := with("test", unverified)
	supplied.options.Authenticator = fixedPassword("secret")
	named := with("test", strings.Replace(unverified, "localhost", "test@localhost", 1))
	named.options.Authenticator = supplied.options.Authenticator
	for _, s := range []setup{with("test:secret", unverified), supplied, named} {
		s.cycle(0)
		st, _ := s.store()
		for range 2 {
			s.want(st.listener.check(t.Context(), testTimeout), errListenLessVerified)
		}
	}
	if n := strings.Count(log.String(), "does not inherit the password"); n != 3 {
		t.Errorf("three stores have logged %d warnings, want one each:\n%s", n, &log)
	}
	if admin.sql("SELECT FROM pg_stat_activity WHERE application_name = 'listener'") > 0 {
		t.Error("a listener has logged in")
	}

	ownLogin := strings.Replace(unverified, "localhost", "test:secret@localhost", 1)
	for _, s := range []setup{with("test", unverified), with("test:secret", ownLogin)} {
		st, _ := s.store()
		s.must(st.listener.check(t.Context(), testTimeout))
	}
}
