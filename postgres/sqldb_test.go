//go:build linux

package postgres

import (
	"context"
	"database/sql"
	sqldriver "database/sql/driver"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/stdlib"
	_ "github.com/lib/pq"

	"example.com/redlock"
	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/engine"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/internal/testutil/backendtest"
	"example.com/redlock/internal/testutil/leftover"
	"example.com/redlock/internal/testutil/soak"
)

func (s setup) database(driverName string) *sql.DB {
	db, err := sql.Open(driverName, s.url+"?sslmode=disable")
	s.must(err)
	s.Cleanup(func() { s.must(db.Close()) })
	return db
}

func (s setup) lockerOn(db *sql.DB) *redlock.Locker {
	lk, err := NewDB(db, &s.options)
	s.must(err)
	s.Cleanup(func() { _ = leftover.Close(context.Background(), lk) }) // may fail, because tests break or delete leases
	return lk
}

func (s setup) storeOn(db *sql.DB) *store {
	cfg, err := driver.Configure(&s.options)
	s.must(err)
	st, err := dbStore(db, cfg)
	s.must(err)
	s.Cleanup(func() { s.must(st.Close(context.Background())) })
	return st
}

func withEachDriver(t *testing.T, test func(s setup, driverName string)) {
	for _, name := range []string{"pgx", "postgres"} {
		t.Run(name, func(t *testing.T) { test(blankSetup(t), name) })
	}
}

func (s setup) initOn(db *sql.DB) *redlock.Locker {
	lk := s.lockerOn(db)
	_, err := lk.Init(s.Context(), atOnce)
	s.must(err)
	return lk
}

func TestLocksWorkOnADatabaseWithOneConnection(t *testing.T) {
	withEachDriver(t, func(s setup, driverName string) {
		db := s.database(driverName)
		db.SetMaxOpenConns(1)
		_, err := s.lockerOn(db).TryAcquire(s.Context(), "job", nil)
		s.want(err, errNoSchema)
		lk := s.initOn(db)
		lease := s.take(lk)
		s.refused(redlock.ErrHeld)
		s.must(errors.Join(db.PingContext(s.Context()), lease.Extend(s.Context())))
		var waiting sync.WaitGroup
		waiting.Go(func() { _, err = lk.Acquire(s.Context(), "job", nil) })
		s.await("SELECT FROM @.leases WHERE state = 'waiting'")
		s.must(lease.Release(s.Context()))
		waiting.Wait()
		s.must(err)
		_, err = lk.Doctor(s.Context())
		s.must(errors.Join(err, s.storeOn(db).Break(s.Context(), "job", true)))
		s.tryInOneBatch(manyClaimsOf(s.storeOn(db))...)
	})
}

func TestLeaseIsRenewedWhileTheCallersDatabaseIsExhausted(t *testing.T) {
	withEachDriver(t, func(s setup, driverName string) {
		db := s.database(driverName)
		db.SetMaxOpenConns(2)
		lease := s.take(s.initOn(db))
		conn, err := db.Conn(s.Context())
		s.must(err)
		ctx, cancel := context.WithCancel(s.Context())
		var greedy sync.WaitGroup
		greedy.Go(func() {
			if second, err := db.Conn(ctx); err == nil {
				<-ctx.Done()
				_ = second.Close()
			}
		})
		await.True(s, testTimeout, "the application waits for a connection", func() bool { return db.Stats().WaitCount > 0 })
		err = errors.Join(lease.Extend(s.Context()), lease.Extend(s.Context()))
		cancel()
		greedy.Wait()
		s.must(errors.Join(err, conn.Close(), lease.Release(s.Context())))
		await.True(s, testTimeout, "all connections are returned", func() bool { return db.Stats().InUse == 0 })
	})
}

func TestGrantWhoseCommitFailsDoesNotCount(t *testing.T) {
	withEachDriver(t, func(s setup, driverName string) {
		db := s.database(driverName)
		s.initOn(db)
		s.forbid("@.leases", "true")
		if turn, err := claimOf(s.storeOn(db), "job").Try(s.Context()); sqlState(err) != "P0001" {
			s.Errorf("Try = %+v, %v; want the trigger's error (SQLSTATE P0001)", turn, err)
		}
	})
}

func TestConnectionOfADatabaseThatFallsSilentIsGivenUp(t *testing.T) {
	withEachDriver(t, func(s setup, driverName string) {
		s, proxy := s.proxied()
		db := s.database(driverName)
		s.initOn(db)
		holder := s.holders(s.storeOn(db), 1)[0]
		logins := proxy.Stats().Accepted
		proxy.SetMode(faultproxy.ToClient, faultproxy.Hold)
		ctx, cancel := context.WithTimeout(s.Context(), 100*time.Millisecond)
		defer cancel()
		_, err := holder.Renew(ctx)
		s.want(err, context.DeadlineExceeded)
		s.must(holder.store.Close(s.Context()))
		await.True(s, testTimeout, "the connection is given back", func() bool { return db.Stats().InUse == 0 })
		if proxy.Stats().Accepted != logins {
			s.Error("a cancel request was sent")
		}
	})
}

func TestLibPQIsRefusedWithASynchronousStandby(t *testing.T) {
	t.Parallel()
	s := newSetup(t).on(server.Copy)
	s.loseStandby()
	s.await("SELECT WHERE current_setting('synchronous_standby_names') <> ''")
	_, err := s.lockerOn(s.database("postgres")).TryAcquire(t.Context(), "job", nil)
	s.want(err, errPQStandby)
}

// wrapped is a connector that wraps pgx's driver in a type that NewDB does not recognize.
type wrapped struct{ sqldriver.Connector }

func (wrapped) Driver() sqldriver.Driver {
	return struct{ sqldriver.Driver }{stdlib.GetDefaultDriver()}
}

func TestUnknownDriverIsRefused(t *testing.T) {
	s, db := setupAt(t, ""), sql.OpenDB(wrapped{})
	_, err := NewDB(db, nil)
	s.want(err, redlock.ErrUnsupported)
	s.must(db.Close())
	_, err = NewDB(nil, nil)
	s.want(err, redlock.ErrBadOption)
}

func TestSoakConformanceOnADatabase(t *testing.T) {
	soak.Only(t)
	withEachDriver(t, func(s setup, driverName string) {
		s.initOn(s.database(driverName))
		cfg, err := driver.Configure(&s.options)
		s.must(err)
		h := s.harness(s.url)
		h.Open = func(t *testing.T) engine.Backend {
			return withoutFsync{driver.New(s.in(t).storeOn(s.in(t).database(driverName)), cfg)}
		}
		backendtest.Run(s.T, h)
	})
}
