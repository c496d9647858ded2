//go:build linux

package postgres

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"

	"example.com/redlock"
	"example.com/redlock/internal/testutil/leftover"
)

func (s setup) pool2(options pgxpool.Options) *pgxpool.Pool {
	pool, err := pgxpool.New2(s.Context(), s.url, options)
	s.must(err)
	s.Cleanup(pool.Close)
	return pool
}

func (s setup) database2() *sql.DB {
	db := stdlib.OpenDB2(s.url, stdlib.Options2{})
	s.Cleanup(func() { s.must(db.Close()) })
	return db
}

func (s setup) lockerOnPool(pool *pgxpool.Pool) *redlock.Locker {
	lk, err := New(pool, &s.options)
	s.must(err)
	s.Cleanup(func() { s.must(leftover.Close(context.Background(), lk)) })
	return lk
}

func TestEveryConstructorOfPgxWorks(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	alias, _ := s.proxied()
	for _, s := range []setup{s, s.and(alias)} {
		renews := func(lk *redlock.Locker) {
			lease := s.take(lk)
			s.must(errors.Join(lease.Extend(t.Context()), lease.Release(t.Context())))
		}
		pools := []*pgxpool.Pool{s.pool(), s.pool2(pgxpool.Options{})}
		dbs := []*sql.DB{s.database("pgx"), s.database2()}
		for i, pool := range pools {
			lk := s.lockerOnPool(pool)
			renews(lk)
			s.must(Do(t.Context(), lk, pool, s.options.Namespace, "job", func(pgx.Tx) error { return nil }))

			st := poolStore(pool, pools[1-i], s.config())
			s.must(errors.Join(st.listener.check(t.Context(), testTimeout), st.Close(t.Context())))
			if want := "postgres://" + server.Addr() + "/postgres"; st.Name() != want {
				t.Errorf("the store is called %s, want %s", st.Name(), want)
			}
			db := stdlib.OpenDBFromPool(pool)
			t.Cleanup(func() { s.must(db.Close()) })
			dbs = append(dbs, db)
		}
		for _, db := range dbs {
			lk := s.lockerOn(db)
			renews(lk)
			s.must(DoSQL(t.Context(), lk, db, s.options.Namespace, "job", func(*sql.Tx) error { return nil }))
		}
	}
}

func TestRenewalsRunTheHooksOfAPoolFromNew2(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	calls := make(chan string, 100)
	called := func(hook string) error {
		calls <- hook
		return nil
	}
	var o pgxpool.Options
	o.Connection.ConnStringAllowedKeys = []string{"host", "port", "user", "dbname"}
	o.Connection.PasswordProvider = func(context.Context, pgconn.ConnectionInfo) (string, error) { return "", called("password") }
	o.Connection.DialFunc = func(ctx context.Context, kind, address string) (net.Conn, error) {
		calls <- "dial"
		return new(net.Dialer).DialContext(ctx, kind, address)
	}
	o.Connection.ValidateConnect = func(context.Context, *pgconn.PgConn, pgconn.ConnectionInfo) error { return called("validate") }
	o.Connection.AfterConnect = func(context.Context, *pgx.Conn) error { return called("connection") }
	o.AfterConnect = func(context.Context, *pgx.Conn) error { return called("pool") }
	o.PrepareConn = func(context.Context, *pgx.Conn) (bool, error) { return true, called("prepare") }
	pool := s.pool2(o)
	st := poolStore(pool, pool, s.config())
	defer st.Close(t.Context())
	own, err := st.renewals.pool.source(t.Context())
	s.must(err)
	own.end(false)
	var got []string
	for len(calls) > 0 {
		got = append(got, <-calls)
	}
	if fmt.Sprint(got) != "[password dial validate connection pool prepare]" || pool.Stat().TotalConns() > 0 {
		t.Errorf("the hooks %v ran, and the pool has %d connections; want all six hooks in order, and 0 connections", got, pool.Stat().TotalConns())
	}
}

func TestRenewalBorrowsIfTheHookHasNoCredentials(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	s.url += "?pool_max_conns=1"
	var down atomic.Bool
	fetch := func() error {
		if down.Load() {
			return errors.New("the token service is down")
		}
		return nil
	}
	config := s.pool().Config()
	config.BeforeConnect = func(context.Context, *pgx.ConnConfig) error { return fetch() }
	beforeAcquire, err := pgxpool.NewWithConfig(t.Context(), config)
	s.must(err)
	t.Cleanup(beforeAcquire.Close)
	var o pgxpool.Options
	o.Connection.PasswordProvider = func(context.Context, pgconn.ConnectionInfo) (string, error) { return "", fetch() }
	for _, pool := range []*pgxpool.Pool{beforeAcquire, s.pool2(o)} {
		down.Store(false)
		lease := s.take(s.lockerOnPool(pool))
		down.Store(true)
		s.must(errors.Join(lease.Extend(t.Context()), lease.Release(t.Context())))
	}
}

func TestEachHostOfConnect2GetsItsOwnConfiguration(t *testing.T) {
	t.Setenv("PGHOST", "e,f")
	t.Setenv("PGDATABASE", "db")
	for text, want := range map[string]string{
		"postgres://u:a?b@a/shop":                      "a  5432 shop 3s",
		"postgres://a:1,[::1]:2?connect_timeout=60":    "a  1 db 1m0s; ::1 ::1 2 db 1m0s",
		"host=a,/run/pg port=1":                        "a  1 db 3s; /run/pg  1 db 3s",
		"host=a,a hostaddr=127.0.0.1,127.0.0.2 port=1": "a 127.0.0.1 1 db 3s; a 127.0.0.2 1 db 3s",
		"host='' hostaddr=127.0.0.1,127.0.0.2 port=1":  " 127.0.0.1 1 db 3s;  127.0.0.2 1 db 3s",
		"port=1,2 target_session_attrs=prefer-standby": "e  1 db 3s; f  2 db 3s",
		"": "e  5432 db 3s; f  5432 db 3s",
		"host=a port=1 password=x= application_name = ": "a  1 db 3s",
		`host=a port=1 dbname=x\`:                       "a  1 x 3s",
		`host=a port=1 dbname='x\' y='`:                 "a  1 x' y= 3s",
		"host=a unknown=1":                              "",
	} {
		var got []string
		for _, c := range split(&pgx.ConnConfig{Connect2String: text, Connect2Options: new(pgx.ConnectOptions2)}) {
			for _, to := range listTargets(c) {
				got = append(got, fmt.Sprintf("%s %s %d %s %v", to.Host, to.ip, to.Port, to.Database, to.timeout))
			}
		}
		if strings.Join(got, "; ") != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

func TestKeysThatTheCallerForbidsStayForbidden(t *testing.T) {
	var o pgxpool.Options
	o.Connection.ConnStringAllowedKeys = []string{"host", "port", "user"}
	config := &pgx.ConnConfig{Connect2String: blankSetup(t).url, Connect2Options: &o.Connection}
	if _, err := loginAsCaller(t.Context(), split(config)[0]); err == nil || !strings.Contains(err.Error(), "ConnStringAllowedKeys") {
		t.Errorf("got %v, want an error that mentions ConnStringAllowedKeys", err)
	}
}

func TestOutageMessageIsTheSameForNewAndNew2(t *testing.T) {
	s, proxy := blankSetup(t).proxied()
	s.must(proxy.Refuse(true))
	for _, pool := range []*pgxpool.Pool{s.pool(), s.pool2(pgxpool.Options{})} {
		if got, want := classify(pool.Ping(t.Context())).Error(), proxy.Addr()+": connection refused"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
