//go:build linux

package postgres

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/driver"
	"example.com/redlock/internal/shared/relogin"
)

// routeWithFile returns a route whose URL is in a file, and a function that rewrites the file.
func (s setup) routeWithFile() (r route, rewrite func(url string)) {
	var file atomic.Value
	file.Store(s.url)
	read := func() ([]string, error) { return []string{file.Load().(string)}, nil }
	cfg, err := driver.Configure(&s.options)
	s.must(err)
	st, err := openStore(s.url, cfg, &relogin.Source{Read: read, Grace: time.Hour, Log: slog.New(slog.DiscardHandler)})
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
	ask("TABLE @.leases", nil)

	s.sql("DROP OWNED BY " + bob + "; DROP USER " + bob)
	ask("TABLE @.leases", relogin.ErrPending)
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
		parse := credentialsAt(c.index, nil)
		old, before, err := parse(c.old)
		next, after, _ := parse(c.next)
		if err != nil || old == next || (before == after) != c.same {
			t.Errorf("%s to %s: got %v at %s, then %v at %s, error %v; want new credentials (same destination: %v)", c.old, c.next, old, before, next, after, err, c.same)
		}
	}
}
