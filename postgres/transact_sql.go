package postgres

import (
	"cmp"
	"context"
	"database/sql"

	"github.com/jackc/pgx/v5"

	"example.com/redlock"
	"example.com/redlock/internal/shared/sqltx"
)

// SQLBeginner is the database/sql equivalent of [Beginner]. The driver must be pgx's stdlib or lib/pq.
type SQLBeginner interface {
	*sql.DB | *sql.Conn | *sql.Tx
}

// TransactSQL is like [Transact], for package database/sql. lib/pq can only ask the server to cancel a commit, so
// if the server is silent, it waits until the connection fails.
//
// If db is a transaction, write runs under a savepoint and the caller must commit. Use this to choose an
// isolation level, for example. If write fails and the savepoint cannot be restored, as happens when ctx
// has ended, the whole transaction is rolled back.
func TransactSQL[DB SQLBeginner](ctx context.Context, db DB, namespace string, lease *redlock.Lease, write func(*sql.Tx) error) error {
	checked, err := withPin(namespace, lease, write, func(tx *sql.Tx, query, name string, token int64) pgx.Row {
		return tx.QueryRowContext(ctx, query, name, token)
	})
	if err != nil {
		return err
	}
	if tx, nested := any(db).(*sql.Tx); nested {
		return inSavepoint(ctx, tx, checked)
	}
	tx, err := sqltx.Database{}.Begin(ctx, any(db).(sqltx.Beginner))
	if err != nil {
		return err
	}
	defer tx.Close()
	if err := checked(tx.Tx); err != nil {
		return err
	}
	// Unlike COMMIT, this fails with every driver if the transaction has ended or was aborted.
	if _, err := tx.ExecContext(ctx, "SAVEPOINT redlock"); err != nil {
		return cmp.Or(ctx.Err(), err)
	}
	return tx.Finish(ctx)
}

// DoSQL is like [Do], for package database/sql.
func DoSQL[DB SQLBeginner](ctx context.Context, lk *redlock.Locker, db DB, namespace, name string, write func(*sql.Tx) error) error {
	if write == nil {
		return errNilWrite
	}
	return do(ctx, lk, name, func(lease *redlock.Lease) error { return TransactSQL(ctx, db, namespace, lease, write) })
}

// inSavepoint undoes work that fails or panics. If it cannot, it rolls all of tx back: the caller
// must not commit half of the work.
func inSavepoint(ctx context.Context, tx *sql.Tx, work func(*sql.Tx) error) error {
	if _, err := tx.ExecContext(ctx, "SAVEPOINT redlock"); err != nil {
		return err
	}
	done := false
	defer func() {
		if done {
			return
		}
		if _, err := tx.ExecContext(ctx, "ROLLBACK TO redlock; RELEASE redlock"); err != nil {
			_ = tx.Rollback()
		}
	}()
	if err := work(tx); err != nil {
		return err
	}
	_, err := tx.ExecContext(ctx, "RELEASE redlock")
	done = err == nil
	return err
}
