// Package commit applies the rules of package sqltx to the transactions of pgx.
package commit

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"

	"example.com/redlock/internal/shared/sqltx"
)

var database = sqltx.Database{RolledBack: func(err error) bool { return errors.Is(err, pgx.ErrTxCommitRollback) }}

// Pgx commits tx, unless ctx or tx has already ended.
func Pgx(ctx context.Context, tx pgx.Tx) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := CheckRunning(ctx, tx); err != nil { // outside a transaction, COMMIT would only warn
		return err
	}
	committing, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	return database.Commit(ctx, committing, cancel, func() error { return tx.Commit(committing) })
}

// CheckRunning returns pgx.ErrTxClosed if tx has ended, whether by a method, by a statement or with its connection. It sends nothing.
func CheckRunning(ctx context.Context, tx pgx.Tx) error {
	// An empty batch fails if pgx knows that tx has ended, in which case another goroutine may have its connection.
	if err := tx.SendBatch(ctx, new(pgx.Batch)).Close(); err != nil {
		return err
	}
	const idle = 'I'
	if conn := tx.Conn().PgConn(); conn.IsClosed() || conn.TxStatus() == idle {
		return pgx.ErrTxClosed
	}
	return nil
}
