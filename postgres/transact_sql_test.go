//go:build linux

package postgres

import (
	"context"
	"database/sql"
	"errors"
	"io"
	"testing"

	_ "github.com/jackc/pgx/v5/stdlib"
	_ "github.com/lib/pq"

	"example.com/redlock"
)

// onEachSQLDriver runs test with each driver. It creates the table work, into which insert adds a row.
func onEachSQLDriver(t *testing.T, test func(s setup, db *sql.DB, insert func(*sql.Tx) error)) {
	for _, driver := range []string{"pgx", "postgres"} {
		t.Run(driver, func(t *testing.T) {
			s := newSetup(t)
			s.sql("CREATE TABLE @.work ()")
			db, err := sql.Open(driver, s.url+"?sslmode=disable&datestyle=ISO,%20MDY")
			s.must(err)
			defer db.Close()
			test(s, db, func(tx *sql.Tx) error {
				_, err := tx.Exec(schemaOf(s.options.Namespace).expand("INSERT INTO @.work DEFAULT VALUES"))
				return err
			})
		})
	}
}

func (s setup) wantWork(want int) {
	s.Helper()
	if n := s.sql("TABLE @.work"); n != want {
		s.Fatalf("%d writes were committed, want %d", n, want)
	}
}

func TestTransactSQLChecksPinsAndCommits(t *testing.T) {
	onEachSQLDriver(t, func(s setup, db *sql.DB, insert func(*sql.Tx) error) {
		ctx, namespace := s.Context(), s.options.Namespace
		conn, err := db.Conn(ctx)
		s.must(err)
		defer conn.Close()
		s.must(TransactSQL(ctx, conn, namespace, s.takeNamed("\x00'\\\xff", redlock.Exclusive), insert))
		lease := s.take(s.open())
		s.want(TransactSQL(ctx, conn, "other", lease, insert), redlock.ErrUnfit)
		s.want(TransactSQL(ctx, db, `a"b`, lease, insert), redlock.ErrBadOption)
		s.want(TransactSQL(ctx, db, namespace, lease, func(tx *sql.Tx) error { return errors.Join(insert(tx), io.EOF) }), io.EOF)
		s.must(lease.Release(ctx))
		s.want(TransactSQL(ctx, db, namespace, lease, insert), redlock.ErrLost)
		s.wantWork(1)

		s.must(DoSQL(ctx, s.open(), db, namespace, "job", func(tx *sql.Tx) error {
			s.sql(expireSQL)
			s.refused(redlock.ErrHeld)
			return insert(tx)
		}))
		s.wantWork(2)
		if inUse := db.Stats().InUse; inUse != 1 {
			s.Errorf("%d connections are in use, want only the test's", inUse)
		}
	})
}

func TestNestedTransactSQLRollsBackOnlyItsOwnWrites(t *testing.T) {
	onEachSQLDriver(t, func(s setup, db *sql.DB, insert func(*sql.Tx) error) {
		ctx, namespace, lease := s.Context(), s.options.Namespace, s.take(s.open())
		tx, err := db.BeginTx(ctx, nil)
		s.must(err)
		defer func() { _ = tx.Rollback() }()
		s.must(TransactSQL(ctx, tx, namespace, lease, insert))
		failing := func(tx *sql.Tx) error {
			s.must(insert(tx))
			_, err := tx.Exec("SELECT 1 / 0")
			return errors.Join(err, io.EOF)
		}
		s.want(TransactSQL(ctx, tx, namespace, lease, func(tx *sql.Tx) error {
			return errors.Join(insert(tx), TransactSQL(ctx, tx, namespace, lease, failing))
		}), io.EOF)
		func() {
			defer func() { _ = recover() }()
			_ = TransactSQL(ctx, tx, namespace, lease, func(tx *sql.Tx) error { panic(insert(tx)) })
		}()
		s.must(lease.Release(ctx))
		s.refused(redlock.ErrHeld)
		s.must(tx.Commit())
		s.wantWork(1)
	})
}

func TestTransactSQLAbortsTheOuterTransactionIfItsSavepointFails(t *testing.T) {
	onEachSQLDriver(t, func(s setup, db *sql.DB, insert func(*sql.Tx) error) {
		lease := s.take(s.open())
		tx, err := db.BeginTx(s.Context(), nil)
		s.must(err)
		ctx, cancel := context.WithCancel(s.Context())
		defer cancel()
		s.want(TransactSQL(ctx, tx, s.options.Namespace, lease, func(tx *sql.Tx) error {
			cancel()
			return insert(tx)
		}), context.Canceled)
		s.want(tx.Commit(), sql.ErrTxDone)
	})
}
