//go:build linux

package postgres

import (
	"crypto/rand"
	"crypto/tls"
	"errors"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/testutil/leftover"
)

func TestInitMayRunManyTimesAtOnce(t *testing.T) {
	s := blankSetup(t)
	s.finds("table", backend.SeverityFailure)
	if _, err := s.open().Acquire(t.Context(), "job", nil); !errors.Is(err, redlock.ErrUnfit) || !strings.Contains(err.Error(), "redlock init") {
		t.Fatalf("Acquire without a table = %v, want an ErrUnfit that suggests redlock init", err)
	}
	for _, damage := range []string{"", "DROP TABLE @.counters", "DROP FUNCTION @.acquire"} {
		s.sql(damage)
		var inits sync.WaitGroup
		for range 4 {
			lk := s.open()
			inits.Go(func() {
				if _, err := lk.Init(t.Context(), atOnce); err != nil {
					t.Error(err)
				}
			})
		}
		inits.Wait()
		s.cycle(0)
		s.finds("persistence", backend.SeverityWarning)
	}
}

func TestPrintedSchemaAndItsGrantsSuffice(t *testing.T) {
	s, role := blankSetup(t), "u"+strings.ToLower(rand.Text())
	user := s.as(role)
	user.refused(redlock.ErrNotPermitted)
	s.sql("CREATE USER " + role)
	_, err := user.open().Init(t.Context(), nil)
	s.want(err, redlock.ErrNotPermitted)

	sql, err := Schema(s.options.Namespace)
	s.must(err)
	s.sql(sql + sql + endPauseSQL + "; REVOKE EXECUTE ON ALL FUNCTIONS IN SCHEMA @ FROM PUBLIC")
	for _, grant := range regexp.MustCompile(`GRANT .* SCHEMA .* TO `).FindAllString(sql, -1) {
		user.refused(redlock.ErrNotPermitted)
		user.finds("permissions", backend.SeverityFailure)
		s.sql(grant + role)
	}
	_, err = user.open().Init(t.Context(), nil)
	s.must(err)
	user.cycle(0)
	user.finds("notifications", backend.SeverityOK)

	_, err = Schema(`a"b`)
	s.want(err, redlock.ErrBadOption)
}

func TestCallersPoolStaysOpen(t *testing.T) {
	s := newSetup(t)
	pool := s.at(s.url + "?pool_max_conns=1").pool()
	lk, err := New(pool, &s.options)
	s.must(err)
	s.take(lk)
	_, err = lk.Acquire(t.Context(), "job", &redlock.AcquireOptions{MaxAttempts: 2})
	s.want(err, redlock.ErrHeld)
	s.await("SELECT FROM pg_stat_activity WHERE query LIKE '%*/ LISTEN @%'")
	s.must(errors.Join(leftover.Close(t.Context(), lk), pool.Ping(t.Context())))
	_, err = New(nil, nil)
	s.want(err, redlock.ErrBadOption)
}

func TestBadURLShowsNoPassword(t *testing.T) {
	for _, form := range []string{
		"redis://u:secret@ADDR", "postgres://u:secret@ADDRx/db", "postgres://u:secret%zz@ADDR",
		"postgres://u:1/secret@ADDR/db", "postgres://u:a@secret@ADDR/db", "postgres://u:secret@ADDR?sslmode=maybe",
		"postgres://u:secret@ADDR?sslmode=disable", "postgres://ADDR?listen=secret",
		"postgres://u:secret@ADDR?sslmode=verify-full&sslrootcert=missing",
		"postgres://127.0.0.1?password=secret&user=me@ADDR", "postgres://u:a@ADDR,secret@ADDR/db",
	} {
		_, err := Open(t.Context(), strings.ReplaceAll(form, "ADDR", "db:5432"), &redlock.Options{TLS: &tls.Config{}})
		if !errors.Is(err, redlock.ErrBadOption) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got %v, want ErrBadOption without the password", form, err)
		}
	}
}

func TestAMisspeltSettingIsAPermanentError(t *testing.T) {
	s := newSetup(t)
	s.url += "?sslmod=require"
	s.refused(redlock.ErrUnfit)
}

func TestMayBeHeldIsFalseIfAcquireNeverConnected(t *testing.T) {
	s := setupAt(t, "postgres://test@/postgres?host="+scratch+"/missing")
	s.options.ConnectWait = time.Millisecond
	if _, err := s.open().Acquire(t.Context(), "job", nil); !errors.Is(err, redlock.ErrNoQuorum) || redlock.MayBeHeld(err) {
		t.Errorf("Acquire = %v, MayBeHeld = %v; want ErrNoQuorum, false", err, redlock.MayBeHeld(err))
	}
}
