package postgres

import (
	"context"
	"database/sql"

	"example.com/redlock"
	"example.com/redlock/postgres/internal/commit"
)

// SQLBeginner is the database/sql equivalent of [Beginner]. The driver must be pgx's stdlib or lib/pq.
type SQLBeginner interface {
	*sql.DB | *sql.Conn | *sql.Tx
}

// TransactSQL is like [Transact], for package database/sql. lib/pq cannot abandon a commit, so it waits for
// the outcome until the connection fails.
//
// If db is a transaction, write runs under a savepoint and the caller must commit. Use this to choose an
// isolation level, for example. If write fails and the savepoint cannot be restored, as happens when ctx
// has ended, the whole transaction is rolled back.
func TransactSQL[DB SQLBeginner](ctx context.Context, db DB, namespace string, lease *redlock.Lease, write func(*sql.Tx) error) error {
	if write == nil {
		return errNilWrite
	}
	p, err := newPin(namespace, lease)
	if err != nil {
		return err
	}
	checked := func(tx *sql.Tx) error {
		if err := p.check(tx.QueryRowContext(ctx, p.sql, p.name(), p.token())); err != nil {
			return err
		}
		return write(tx)
	}
	if tx, nested := any(db).(*sql.Tx); nested {
		return inSavepoint(ctx, tx, checked)
	}
	return commit.SQL(ctx, any(db).(commit.SQLBeginner), checked)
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
