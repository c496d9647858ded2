//go:build linux

package postgres

import (
	"context"
	"crypto/rand"
	"database/sql"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"

	"example.com/redlock"
	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/internal/testutil/leftover"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/internal/testutil/trial"
)

// application has a pool, and a store on that pool.
type application struct {
	store *store
	// borrow takes a connection from the pool.
	borrow func() session
}

// pgx pings a connection that has been idle for a second, so a dead one blocks either the pool or the request.
var applications = map[string]func(setup) application{
	"pgxpool":           func(s setup) application { return s.applicationOnPool(false) },
	"pgxpool with ping": func(s setup) application { return s.applicationOnPool(true) },
	"stdlib":            func(s setup) application { return s.applicationOnDB(s.pgxDatabase(false)) },
	"stdlib with ping":  func(s setup) application { return s.applicationOnDB(s.pgxDatabase(true)) },
	"pq":                func(s setup) application { return s.applicationOnDB(s.database("postgres")) },
}

const idleConns = 4

func (s setup) applicationOnPool(ping bool) application {
	config, err := pgxpool.ParseConfig(s.url)
	s.must(err)
	config.MaxConns = idleConns
	config.ShouldPing = func(context.Context, pgxpool.ShouldPingParams) bool { return ping }
	pool, err := pgxpool.NewWithConfig(s.Context(), config)
	s.must(err)
	s.Cleanup(pool.Close)
	st := poolStore(pool, pool, s.config())
	s.Cleanup(func() { s.must(st.Close(context.Background())) })
	return application{st, func() session {
		conn, err := pool.Acquire(s.Context())
		s.must(err)
		return &pooledSession{conn: conn}
	}}
}

func (s setup) pgxDatabase(ping bool) *sql.DB {
	config, err := pgx.ParseConfig(s.url)
	s.must(err)
	return stdlib.OpenDB(*config, stdlib.OptionShouldPing(func(context.Context, stdlib.ShouldPingParams) bool { return ping }))
}

func (s setup) applicationOnDB(db *sql.DB) application {
	s.Cleanup(func() { _ = db.Close() }) // its connections may be cut
	db.SetMaxIdleConns(idleConns)
	return application{s.storeOn(db), func() session {
		conn, err := db.Conn(s.Context())
		s.must(err)
		return &dbSession{conn: conn}
	}}
}

func (s setup) config() driver.Config {
	cfg, err := driver.Configure(&s.options)
	s.must(err)
	return cfg
}

// fillPool leaves idleConns connections idle, and returns their process ids.
func (s setup) fillPool(app application) map[string]bool {
	pids := make(map[string]bool)
	for range idleConns {
		conn := app.borrow()
		defer conn.end(false)
		rows, err := conn.exchange(s.Context(), "SELECT pg_backend_pid()")
		s.must(err)
		pids[string(first(rows))] = true
	}
	return pids
}

// withEachApplication runs check as a trial with each kind of pool. Each try has a new pool.
func withEachApplication(t *testing.T, check func(s setup, lk *redlock.Locker, dropConnections func()) error) {
	t.Parallel()
	for name, start := range applications {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			direct := newSetup(t)
			trial.Run(t, func() error {
				s, proxy := direct.proxied()
				return s.checkApplication(start(s), proxy, check)
			})
		})
	}
}

func (s setup) checkApplication(app application, proxy *faultproxy.Proxy, check func(setup, *redlock.Locker, func()) error) error {
	defer proxy.Cut() // pgx would take 15 s to close a connection whose ping has failed
	lk, err := newLocker(app.store, s.config())
	s.must(err)
	defer leftover.Close(s.Context(), lk)
	return check(s, lk, func() {
		s.fillPool(app)
		proxy.Abandon(false)
	})
}

func TestDeadConnectionsOfTheCallersPoolDelayALockBriefly(t *testing.T) {
	testaid.Nightly(t, "the lock must be granted within a second")
	// The watchdog needs 500 ms and two logins. A delay during its check counts twice, because the silent
	// connection then gets as long again. So does idleHeadStart, which leaves a *sql.DB 300 ms for logins and delays.
	const limit, slack = time.Second, 100 * time.Millisecond
	withEachApplication(t, func(s setup, lk *redlock.Locker, dropConnections func()) error {
		dropConnections()
		return trial.Timed(slack, func() error {
			ctx, cancel := context.WithTimeout(s.Context(), limit)
			defer cancel()
			_, err := lk.TryAcquire(ctx, rand.Text(), nil)
			return err
		})
	})
}

func TestDeadConnectionsOfTheCallersPoolCostNoLease(t *testing.T) {
	testaid.Nightly(t, "the renewal has about a second to spare")
	// The renewal begins after 1 s, and is repeated on a new connection 600 ms later. That leaves 1.2 s of
	// validity, and a delay during the watchdog's check counts twice.
	const ttl, slack = 3 * time.Second, 600 * time.Millisecond
	withEachApplication(t, func(s setup, lk *redlock.Locker, dropConnections func()) error {
		return trial.Timed(slack, func() error {
			lease, err := lk.TryAcquire(s.Context(), rand.Text(), &redlock.AcquireOptions{TTL: ttl})
			if err != nil {
				return err
			}
			dropConnections()
			select {
			case <-lease.Context().Done():
				return context.Cause(lease.Context())
			case <-time.After(ttl):
				return lease.Release(s.Context())
			}
		})
	})
}

func TestSlowRequestLeavesTheCallersPoolAlone(t *testing.T) {
	t.Parallel()
	for name, start := range applications {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := blankSetup(t)
			app := start(s)
			pids := s.fillPool(app)
			s.must(app.store.queryJSON(t.Context(), "SELECT pg_sleep(1)", nil))
			kept := false // a check may have added a connection, which displaces an old one
			for pid := range s.fillPool(app) {
				kept = kept || pids[pid]
			}
			if !kept {
				t.Error("the idle connections were discarded")
			}
			s.must(start(s.bounced()).store.queryJSON(t.Context(), "SELECT pg_sleep(1)", nil))
		})
	}
}

func TestConnectionInUseSurvivesWhenIdleOnesAreDiscarded(t *testing.T) {
	t.Parallel()
	s := blankSetup(t)
	app := s.applicationOnPool(false)
	s.fillPool(app)
	inUse := app.borrow()
	defer inUse.end(false)
	silent, err := app.store.route.pool.source(t.Context())
	s.must(err)
	defer silent.end(true)
	from := silent.(*pooledSession).lender
	if dead := from.confirmDead(t.Context(), pingSQL, func() bool { return true }); !dead || from.hasIdle() {
		t.Error("the idle connections were kept")
	}
	_, err = inUse.exchange(t.Context(), pingSQL)
	s.must(err)
}
