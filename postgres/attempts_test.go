//go:build linux

package postgres

import (
	"crypto/tls"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/certs"
)

func TestARefusedAttemptHidesNoOtherFailure(t *testing.T) {
	t.Parallel()
	ca := certs.New(t)
	plain := newSetup(t)
	_, port, _ := net.SplitHostPort(server.Addr())
	failingLDAP := `ldap ldapserver=127.0.0.1 ldapprefix="cn=" ldapport=` + port // PostgreSQL hangs up on LDAP
	s, admin := plain.secured(ca, "hostssl all owner 127.0.0.1/32 cert", "hostnossl all plain 127.0.0.1/32 trust",
		"host all either 127.0.0.1/32 scram-sha-256", "host all unknown 127.0.0.1/32 trust", "host all stranger 127.0.0.1/32 "+failingLDAP,
		"hostssl all test 127.0.0.1/32 scram-sha-256", "hostssl all reader,limited,absent 127.0.0.1/32 trust")
	admin.sql(`CREATE USER owner; CREATE USER plain; CREATE USER reader; CREATE USER limited CONNECTION LIMIT 0;
		ALTER USER reader SET default_transaction_read_only = on; ALTER USER plain SET default_transaction_read_only = on`)
	valid, expired := parametersOf(ca.Issue(t, time.Now().Add(time.Hour))), parametersOf(ca.Issue(t, time.Now().Add(-time.Hour)))
	const writable = "target_session_attrs=read-write"
	for _, c := range []struct {
		login, parameters, text string
		verdict                 error
	}{
		{"reader", writable, "read only", nil},
		{"plain", writable, "read only", nil},
		{"limited", "", "too many connections", nil},
		{"owner", expired, "expired certificate", nil},
		{"owner", valid, "certificate authentication failed", redlock.ErrNotPermitted},
		{"owner", "", "requires a valid client certificate", redlock.ErrNotPermitted},
		{"absent", "", "does not exist", redlock.ErrNotPermitted},
		{"unlisted", "", "no pg_hba.conf entry", redlock.ErrNotPermitted},
		{"test:wrong", "", "password authentication failed", redlock.ErrNotPermitted},
		{"reader", "dbname=absent", "does not exist", redlock.ErrUnfit},
	} {
		for _, mode := range []string{"prefer", "allow"} {
			s := s.as(c.login)
			s.url += "?sslmode=" + mode + "&" + c.parameters
			s.wantRefusal(c.text, c.verdict)
			for _, pool := range []*pgxpool.Pool{s.pool(), s.pool2(pgxpool.Options{})} {
				st, text := poolStore(pool, pool, s.config()), c.text
				if c.parameters == expired {
					text = "" // the caller's pool has no loginConn, so it may see only the reset
				}
				s.wantFirstError(st, text, c.verdict)
				s.must(st.Close(t.Context()))
			}
		}
	}

	// A failed authentication stays final, because repeating it may lock the account. So does an unknown user.
	for _, login := range []string{"either:wrong", "stranger:wrong", "unknown"} {
		s.at(s.as(login).url+"?"+expired).wantRefusal("expired certificate", redlock.ErrNotPermitted)
	}

	// Neither a server without TLS nor the failure of another host excuses a refusal.
	plain.as("absent").wantRefusal("does not exist", redlock.ErrNotPermitted)
	several := s.as("unlisted")
	several.url = strings.Replace(several.url, "@", "@"+strings.ReplaceAll(scratch+"/missing", "/", "%2F")+",", 1)
	several.wantRefusal("no pg_hba.conf entry", redlock.ErrNotPermitted)

	own := s.as("owner")
	own.options.TLS = &tls.Config{RootCAs: ca.Pool(t)}
	for range 20 { // the alert races with a reset
		own.at(own.url+"?"+expired).wantRefusal("expired certificate", nil)
	}
}

func TestASwitchoverOfAServerThatDemandsTLSIsAnOutage(t *testing.T) {
	t.Parallel()
	s, admin := newSetup(t).secured(certs.New(t), "hostssl all all 127.0.0.1/32 trust")
	s.url += "?target_session_attrs=read-write"
	conn := admin.connect()
	defer hangUp(conn)
	admin.exec(conn, "ALTER USER test SET default_transaction_read_only = on")
	lk := s.open()
	_, err := lk.Acquire(t.Context(), "job", &redlock.AcquireOptions{MaxAttempts: 1})
	s.want(err, redlock.ErrNoQuorum)
	admin.exec(conn, "ALTER USER test RESET ALL")
	s.take(lk)
}
