//go:build linux

package postgres

import (
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/certs"
)

// verdict returns ErrNotPermitted or ErrUnfit if err is final, and otherwise nil.
func verdict(err error) error {
	for _, final := range []error{redlock.ErrNotPermitted, redlock.ErrUnfit} {
		if errors.Is(err, final) {
			return final
		}
	}
	return nil
}

// wantRefusal checks that a first request fails with an error that contains text, and has the verdict want.
func (s setup) wantRefusal(text string, want error) {
	s.Helper()
	st, _ := s.store()
	s.wantFirstError(st, text, want)
}

func (s setup) wantFirstError(st *store, text string, want error) {
	s.Helper()
	if err := st.Ping(s.Context()); err == nil || !strings.Contains(err.Error(), text) || verdict(err) != want {
		s.Errorf("%s: got %v, want an error with %q and the verdict %v", s.url, err, text, want)
	}
}

func TestMistakesAreFinalBehindPgBouncer(t *testing.T) {
	t.Parallel()
	s := blankSetup(t)
	b := s.bouncedWith("postgres", `postgres = SERVER
gone = SERVER dbname=absent
stranger = SERVER dbname=postgres user=absent
asking = SERVER dbname=postgres auth_user=test`)
	database := func(name string) setup { return b.at(strings.TrimSuffix(b.url, "postgres") + name) }
	database("shpo").wantRefusal("no such database", redlock.ErrUnfit)
	database("gone").wantRefusal(`database "absent" does not exist`, redlock.ErrUnfit)
	database("postgres?statment_timeout=5").wantRefusal("statment_timeout", redlock.ErrUnfit)
	database("stranger").wantRefusal(`role "absent" does not exist`, redlock.ErrNotPermitted)
	database("asking").as("absent").wantRefusal("no such user", redlock.ErrNotPermitted)
	b.as("absent").wantRefusal("authentication failed", redlock.ErrNotPermitted)

	// PgBouncer may run as another user, so the files go where it can read them.
	pair, settings := certs.New(t).Issue(t, time.Now().Add(time.Hour), "127.0.0.1"), []string{"client_tls_sslmode = require"}
	for kind, file := range map[string]string{"cert": pair.Cert, "key": pair.Key} {
		pem, err := os.ReadFile(file)
		s.must(errors.Join(err, os.WriteFile(scratch+"/bouncer."+kind, pem, 0o644)))
		settings = append(settings, "client_tls_"+kind+"_file = "+scratch+"/bouncer."+kind)
	}
	b = s.bouncedWith("postgres", "postgres = SERVER", settings...)
	database("postgres?sslmode=disable").wantRefusal("SSL required", redlock.ErrNotPermitted)
	database("shpo").wantRefusal("no such database", redlock.ErrUnfit)
	database("shpo?sslmode=allow").wantRefusal("no such database", redlock.ErrUnfit)
	database("postgres?target_session_attrs=standby").wantRefusal("not in hot standby", nil)
}

func TestFullPgBouncerIsAnOutage(t *testing.T) {
	t.Parallel()
	b := blankSetup(t).bouncedWith("postgres", "postgres = SERVER", "max_client_conn = 1")
	conn, err := pgconn.Connect(t.Context(), b.url+"?sslmode=disable")
	b.must(err)
	defer conn.Close(t.Context())
	b.wantRefusal("max_client_conn", nil)
}

// The texts are those of PgBouncer 1.12 to 1.25, and of the server errors that it passes on.
func TestErrorsOfOtherPgBouncerVersions(t *testing.T) {
	const cached = "server login has been failing, cached error: "
	for want, texts := range map[error][]string{
		redlock.ErrNotPermitted: {
			"auth failed", "LDAP authentication failed", "no such user: ann", "login rejected", "unix socket login rejected",
			"no authentication method is found", "empty password returned by client", "password too long", "not allowed",
			"server login failed: wrong password type", `role "ann" is not permitted to log in`, `permission denied for database "shop"`,
			`no pg_hba.conf entry for host "::1", user "ann", database "shop", no encryption`,
			cached + `password authentication failed for user "ann" (server_login_retry)`,
		},
		redlock.ErrUnfit: {
			"unsupported startup parameter in options: search_path", "unsupported options startup parameter: parameter too long",
			cached + `database "shop" does not exist (server_login_retry)`,
		},
		nil: {
			"query_wait_timeout", "client_login_timeout (server down)", "server conn crashed?", "server shutting down",
			`database "shop" is disabled`, "bouncer config error", "invalid server parameter", "prepared statement did not exist",
			"client connections exceeded (max_user_client_connections)", `too many connections for role "ann"`,
			"the database system is starting up", "server login has been failing, try again later (server_login_retry)",
			cached + "connect failed (server_login_retry)",
		},
	} {
		for _, text := range texts {
			if got := verdict(classify(&pgconn.PgError{Severity: "FATAL", Code: "08P01", Message: text})); got != want {
				t.Errorf("%s: the verdict is %v, want %v", text, got, want)
			}
		}
	}
}

func TestParameterThatTheServerRefusesIsFinal(t *testing.T) {
	t.Parallel()
	s := blankSetup(t)
	for name, value := range map[string]string{"serverVersion": "16", "TimeZone": "Nowhere", "ssl": "false"} {
		s.at(s.url+"?"+name+"="+value).wantRefusal(`"`+name+`"`, redlock.ErrUnfit)
	}
}

func TestPoolOfTheReadmeRenewsWhileTheApplicationsPoolIsBusy(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	readme, err := os.ReadFile("README.md")
	s.must(err)
	_, config, _ := strings.Cut(string(readme), "```ini\n[databases]\n")
	config, _, _ = strings.Cut(config, "```")
	config = strings.ReplaceAll(config, "host=db dbname=shop", "SERVER dbname=postgres")
	locks := s.bouncedWith("locks", config, "default_pool_size = 1")
	lease := locks.take(locks.open())

	application, err := pgconn.Connect(t.Context(), strings.TrimSuffix(locks.url, "locks")+"shop")
	s.must(err)
	defer application.Close(t.Context())
	s.must(application.Exec(t.Context(), "BEGIN").Close())
	s.must(lease.Extend(t.Context()))
	s.must(lease.Release(t.Context()))
}
