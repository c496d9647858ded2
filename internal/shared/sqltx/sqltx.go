// Package sqltx ends SQL transactions so that their callers learn the outcome. Interrupting a commit does not undo it, but only
// hides its outcome, so the end of the caller's context does not interrupt a commit that has begun.
package sqltx

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"example.com/redlock/fence"
)

// grace is how long a commit may continue after its caller's context has ended.
const grace = 5 * time.Second

// Database says how to interpret the result of a commit. The zero value suits PostgreSQL.
type Database struct {
	// RolledBack, unless nil, reports whether an error without an SQLSTATE shows that nothing was committed.
	RolledBack func(error) bool
	// SuccessIsFinal is set if a commit that succeeds is complete even though it was interrupted. On PostgreSQL it may not be: a
	// cancel request, which lib/pq sends, ends the wait for a synchronous standby, and the server then reports success.
	SuccessIsFinal bool
}

// Commit calls commit, whose driver watches driverCtx. It calls interrupt, which ends driverCtx, if ctx ends and the grace passes.
func (d Database) Commit(ctx, driverCtx context.Context, interrupt context.CancelFunc, commit func() error) error {
	defer context.AfterFunc(ctx, func() { time.AfterFunc(grace, interrupt) })()
	err := commit()
	if err == nil && !d.SuccessIsFinal {
		err = driverCtx.Err()
	}
	return d.MarkUnknown(ctx, err)
}

// MarkUnknown explains an error from a commit that may have taken effect. ctx is the caller's context.
func (d Database) MarkUnknown(ctx context.Context, err error) error {
	switch {
	case err == nil || d.rolledBack(err):
		return err
	case errors.Is(err, sql.ErrTxDone):
		return cmp.Or(ctx.Err(), err)
	case errors.Is(err, context.Canceled): // not wrapped, so that a context's error always means a rollback
		err = fmt.Errorf("the database had not answered %v after the context ended", grace)
	}
	return fmt.Errorf("%w: %w", fence.ErrUnknownOutcome, err)
}

func (d Database) rolledBack(err error) bool {
	if state := State(err); state != "" {
		// These mean that the connection, the server or its disk has failed, which can also happen after the commit.
		return !slices.ContainsFunc([]string{"08", "40003", "53", "57P", "58", "XX"}, func(class string) bool { return strings.HasPrefix(state, class) })
	}
	return d.RolledBack != nil && d.RolledBack(err)
}

// State returns the SQLSTATE of an error from PostgreSQL, or "".
func State(err error) string {
	var common interface{ SQLState() string }
	if errors.As(err, &common) {
		return common.SQLState()
	}
	var bun interface{ Field(byte) string }
	if errors.As(err, &bun) {
		return bun.Field('C')
	}
	return ""
}

// Beginner is a *sql.DB or a *sql.Conn.
type Beginner interface {
	BeginTx(ctx context.Context, o *sql.TxOptions) (*sql.Tx, error)
}

// Tx is rolled back when its caller's context ends, unless the commit has begun. It has a context of its own, because drivers
// also commit under the context of BeginTx.
type Tx struct {
	*sql.Tx
	database  Database
	driverCtx context.Context
	interrupt context.CancelFunc // ends driverCtx
	detach    func() bool        // stops the caller's context from calling interrupt
}

// Begin begins a transaction, which the caller must close.
func (d Database) Begin(ctx context.Context, db Beginner) (t Tx, err error) {
	if err := ctx.Err(); err != nil {
		return Tx{}, err
	}
	t.database = d
	t.driverCtx, t.interrupt = context.WithCancel(context.WithoutCancel(ctx))
	t.detach = context.AfterFunc(ctx, t.interrupt)
	if t.Tx, err = db.BeginTx(t.driverCtx, nil); err != nil {
		t.Close()
		return Tx{}, cmp.Or(ctx.Err(), err)
	}
	return t, nil
}

// Close rolls the transaction back, unless it has been committed.
func (t Tx) Close() {
	if t.Tx != nil {
		_ = t.Rollback()
	}
	t.detach()
	t.interrupt()
}

// Finish commits the transaction, unless ctx has ended.
func (t Tx) Finish(ctx context.Context) error {
	if ctx.Err() != nil || !t.detach() {
		return ctx.Err()
	}
	return t.database.Commit(ctx, t.driverCtx, t.interrupt, t.Commit)
}
