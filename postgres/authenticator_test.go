//go:build linux

package postgres

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"example.com/redlock"
	"example.com/redlock/internal/driver"
)

var errNoCredentials = errors.New("no working credentials")

// changingURL is an Authenticator that has the credentials of a URL, and treats a refusal as an outage.
type changingURL struct{ atomic.Value }

func (u *changingURL) LogIn(_ context.Context, l redlock.Login, try func(redlock.Credentials) error) error {
	c, _ := l.CredentialsIn(u.Load().(string))
	if err := try(c); !errors.Is(err, redlock.ErrNotPermitted) {
		return err
	}
	return errNoCredentials
}

func (*changingURL) Close() {}

// routeWithFile returns a route whose URL is in a file, and a function that rewrites the file.
func (s setup) routeWithFile() (r route, rewrite func(url string)) {
	file := new(changingURL)
	file.Store(s.url)
	cfg, err := driver.Configure(&s.options)
	s.must(err)
	cfg.Authenticator = file
	st, err := openStore(s.url, cfg)
	s.must(err)
	s.Cleanup(func() { s.must(st.Close(context.Background())) })
	return st.route, func(url string) { file.Store(url) }
}

func TestDeniedRequestEndsOnlyAnOutdatedSession(t *testing.T) {
	s := newSetup(t)
	ann, bob := s.newUser(), s.newUser()
	r, rewrite := s.as(ann).routeWithFile()
	ask := func(sql string, want error) {
		t.Helper()
		_, err := r.request(t.Context(), kindQuery, schemaOf(s.options.Namespace).expand(sql))
		s.want(err, want)
	}
	ask("TABLE @.leases", nil)

	// The session cannot be replaced, so it must stay.
	s.sql("REVOKE ALL ON @.leases FROM " + ann + "; ALTER USER " + ann + " NOLOGIN")
	ask("TABLE @.leases", redlock.ErrNotPermitted)
	ask("SELECT 1", nil)

	rewrite(s.as(bob).url)
	r.auth.cfg = driver.Config{Authenticator: r.auth.cfg.Authenticator} // as if the back-off after the refusal had passed
	ask("TABLE @.leases", nil)

	s.sql("DROP OWNED BY " + bob + "; DROP USER " + bob)
	_, err := r.request(t.Context(), kindQuery, schemaOf(s.options.Namespace).expand("TABLE @.leases"))
	if err == nil || err.Error() != errNoCredentials.Error() || !serverAnswered(err) {
		t.Errorf("got error %v, want %v in place of the server's answer", err, errNoCredentials)
	}
}

func TestMissingPermissionCausesFewLogins(t *testing.T) {
	const url = "postgres://a:1@h/db"
	file := new(changingURL)
	configs, err := parseURLs(url, nil)
	if err != nil {
		t.Fatal(err)
	}
	a, logins := newAuthenticator(driver.Config{Authenticator: file}, url, configs, 0), 0
	a.address = "h:5432"
	denial := &pgconn.PgError{Code: insufficientPrivilege}
	file.Store(url)
	for i := range 40 {
		if i == 20 { // until now there was no reason for a login
			file.Store("postgres://a:2@h/db")
		}
		if err := a.request(t.Context(), func() { logins++ }, func() error { return denial }); err != denial {
			t.Fatalf("got error %v, want the denial", err)
		}
		a.deniedAt = a.deniedAt.Add(-recheckInterval / 10) // as if that time had passed
	}
	if logins != 2 {
		t.Errorf("%d logins, want 2", logins)
	}
}

func TestOnlyCredentialsMayRotate(t *testing.T) {
	for _, c := range []struct {
		old, next string
		index     int
		same      bool
	}{
		{"postgres://a:1@h/db", "postgres://h:5432/db?user=b&password=2", 0, true},
		{"host=h dbname=db user=a password=1", "host=h dbname=db user=b password='2 3'", 0, true},
		{"postgres://a:1@h/db?listen=postgres://d/db", "postgres://b:2@h/db?listen=postgres://d/db", 1, true},
		{"postgres://a:1@h/db?listen=postgres://d/db", "postgres://b:2@h/db?listen=postgres://e/db", 1, false},
		{"postgres://a:1@h/db?listen=postgres://d/db", "postgres://b:2@h/db", 1, false},
		{"postgres://a:1@h,i/db", "postgres://a:2@h,j/db", 0, false},
		{"postgres://a:1@h/db", "postgres://a:2@h/db?sslmode=require", 0, false},
		{"postgres://a:1@h", "postgres://b:2@h", 0, false}, // the user's name selects the database
	} {
		configs, err := parseURLs(c.old, nil)
		if err != nil {
			t.Fatal(err)
		}
		login := newAuthenticator(driver.Config{Authenticator: new(changingURL)}, c.old, configs, c.index).login
		if next, same := login.CredentialsIn(c.next); next == login.Credentials || same != c.same {
			t.Errorf("%s to %s: got %v, then %v (same destination: %v); want new credentials (%v)", c.old, c.next, login.Credentials, next, same, c.same)
		}
	}
}
