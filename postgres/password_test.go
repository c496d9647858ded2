//go:build linux

package postgres

import (
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/certs"
)

// The password is right unless it says otherwise, so a login that fails has not sent it.
func TestPlainPasswordNeedsTLSOrTheUsersChoice(t *testing.T) {
	plain := newSetup(t)
	_, port, _ := net.SplitHostPort(server.Addr())
	failingLDAP := `ldap ldapserver=127.0.0.1 ldapprefix="cn=" ldapport=` + port // PostgreSQL hangs up on LDAP
	s, admin := plain.secured(certs.New(t), "hostnossl all test 127.0.0.1/32 password",
		"host all either,limited 127.0.0.1/32 password", "host all stranger 127.0.0.1/32 "+failingLDAP, "local all either password")
	admin.sql("CREATE USER either SUPERUSER PASSWORD 'secret'; CREATE USER limited CONNECTION LIMIT 0 PASSWORD 'secret'")
	exposed := s.as("test:p%2Fss")
	with := func(s setup, parameters string) setup { return s.at(s.url + "?" + parameters) }
	services := "servicefile=" + writeFile(t, "[off]\nsslmode=disable\n[on]\nsslmode=prefer\n[method]\nrequire_auth=password\n")
	alias, _ := exposed.proxied()
	supplied := s.as("test")
	supplied.options.Authenticator = fixedPassword("p/ss")
	host, port, _ := net.SplitHostPort(s.address())

	for name, c := range map[string]struct {
		client   setup
		variable string
		want     error
	}{
		"default":                  {client: exposed, want: errPlainPassword},
		"allow":                    {client: with(exposed, "sslmode=allow"), want: errPlainPassword},
		"keywords":                 {client: s.at("user=test password=p/ss dbname=postgres host=" + host + " port=" + port), want: errPlainPassword},
		"PGPASSWORD":               {client: s, variable: "PGPASSWORD=p/ss", want: errPlainPassword},
		"Authenticator":            {client: supplied, want: errPlainPassword},
		"several hosts":            {client: exposed.and(alias), want: errPlainPassword},
		"prefer over PGSSLMODE":    {client: with(exposed, "sslmode=prefer"), variable: "PGSSLMODE=disable", want: errPlainPassword},
		"a service over PGSSLMODE": {client: with(exposed, services+"&service=on"), variable: "PGSSLMODE=disable", want: errPlainPassword},

		"disable":                   {client: with(exposed, "sslmode=disable")},
		"require_auth":              {client: with(exposed, "require_auth=password")},
		"PGSSLMODE":                 {client: exposed, variable: "PGSSLMODE=disable"},
		"PGREQUIREAUTH":             {client: exposed, variable: "PGREQUIREAUTH=password"},
		"disable in a service":      {client: with(exposed, services+"&service=off")},
		"require_auth in a service": {client: with(exposed, services+"&service=method")},
		"disable for several hosts": {client: with(exposed.and(alias), "sslmode=disable")},
		"TLS with prefer":           {client: s.as("either:secret")},
		"TLS with allow":            {client: with(s.as("either:secret"), "sslmode=allow")},
		"socket":                    {client: admin.as("either:secret")},
	} {
		t.Run(name, func(t *testing.T) {
			if name, value, given := strings.Cut(c.variable, "="); given {
				t.Setenv(name, value)
			}
			s := c.client.in(t)
			st, _ := s.store()
			s.want(st.Ping(t.Context()), c.want)
		})
	}

	t.Run("the failure over TLS decides", func(t *testing.T) {
		for _, mode := range []string{"sslmode=prefer", "sslmode=allow"} {
			with(s.in(t).as("limited:secret"), mode).wantRefusal("too many connections", nil)
			with(s.in(t).as("either:wrong"), mode).wantRefusal("password authentication failed", redlock.ErrNotPermitted)
			with(s.in(t).as("stranger:wrong"), mode).wantRefusal("LDAP authentication failed", redlock.ErrNotPermitted)
		}
	})

	t.Run("advice", func(t *testing.T) {
		exposed := exposed.in(t)
		exposed.wantRefusal(encryptPassword, redlock.ErrUnfit)
		listening := with(admin.in(t), "listen="+url.QueryEscape(exposed.url))
		listening.cycle(0)
		for check, s := range map[string]setup{"reachable": exposed, "notifications": listening} {
			if f := s.finding(check); f.Remedy != encryptPassword {
				t.Errorf("the remedy for %q is %q, want %q", f.Text, f.Remedy, encryptPassword)
			}
		}
	})

	t.Run("the caller's pool keeps its settings", func(t *testing.T) {
		s := exposed.in(t)
		for _, pool := range []*pgxpool.Pool{s.pool(), s.pool2(pgxpool.Options{})} {
			st := poolStore(pool, pool, s.config())
			s.must(st.Ping(t.Context()))
			s.must(st.listener.check(t.Context(), testTimeout)) // only the extra connection can listen
			s.must(st.Close(t.Context()))
		}
	})
}

func TestPgBouncerWithoutTLSGetsNoPlainPassword(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	users := filepath.Join(scratch, "plain-users") // PgBouncer may run as another user
	s.must(os.WriteFile(users, []byte(`"test" "secret"`+"\n"), 0o644))
	s = s.bouncedWith("postgres", "* = SERVER", "auth_type = plain", "auth_file = "+users).as("test:secret")
	s.refused(errPlainPassword)
	s.at(s.url + "?require_auth=password").cycle(0)
}
