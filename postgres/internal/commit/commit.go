// Package commit ends transactions so that their callers learn the outcome. Interrupting a commit does not undo it, but only
// hides its outcome, so the end of the caller's context does not interrupt a commit that has begun.
//
// Package sqlgate, which is in another module, follows the same rule.
package commit

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"example.com/redlock/fence"
)

// grace is how long a commit may continue after its caller's context has ended.
const grace = 5 * time.Second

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
	return await(ctx, cancel, func() error { return tx.Commit(committing) })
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

// SQLBeginner is a *sql.DB or a *sql.Conn.
type SQLBeginner interface {
	BeginTx(ctx context.Context, o *sql.TxOptions) (*sql.Tx, error)
}

// SQL runs work in a transaction, and commits if it returns nil. It begins the transaction itself, because drivers also commit
// under the context of BeginTx.
func SQL(ctx context.Context, db SQLBeginner, work func(*sql.Tx) error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	txCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	detach := context.AfterFunc(ctx, cancel)
	defer detach()
	tx, err := db.BeginTx(txCtx, nil)
	if err != nil {
		return cmp.Or(ctx.Err(), err)
	}
	defer func() { _ = tx.Rollback() }() // also runs if work panics
	if err := work(tx); err != nil {
		return err
	}
	// Unlike COMMIT, this fails with every driver if the transaction has ended or was aborted.
	if _, err := tx.ExecContext(ctx, "SAVEPOINT redlock"); err != nil || ctx.Err() != nil || !detach() {
		return cmp.Or(ctx.Err(), err)
	}
	return await(ctx, cancel, tx.Commit)
}

// await calls commit, which interrupt can end, and explains an error that leaves the outcome open.
func await(ctx context.Context, interrupt context.CancelFunc, commit func() error) error {
	defer context.AfterFunc(ctx, func() { time.AfterFunc(grace, interrupt) })()
	err := commit()
	if err == nil || rolledBack(err) {
		return err
	}
	if errors.Is(err, context.Canceled) { // not wrapped, so that a context's error always means a rollback
		err = fmt.Errorf("the database had not answered %v after the context ended", grace)
	}
	return fmt.Errorf("%w: %w", fence.ErrUnknownOutcome, err)
}

// rolledBack reports whether an error from COMMIT shows that nothing was committed.
func rolledBack(err error) bool {
	var answer interface{ SQLState() string }
	if !errors.As(err, &answer) {
		return errors.Is(err, pgx.ErrTxCommitRollback)
	}
	// These mean that the connection, the server or its disk has failed, which can also happen after the commit.
	return !slices.ContainsFunc([]string{"08", "40003", "53", "57P", "58", "XX"}, func(class string) bool {
		return strings.HasPrefix(answer.SQLState(), class)
	})
}
