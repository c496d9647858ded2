package sqlgate

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"example.com/redlock/fence"
)

// commitGrace is how long Do waits for the outcome of a commit after its context has ended.
const commitGrace = 5 * time.Second

// beginner is a database or a connection.
type beginner interface {
	BeginTx(ctx context.Context, opts *sql.TxOptions) (*sql.Tx, error)
}

// transaction is rolled back when its caller's context ends, unless the commit has begun. Drivers also commit under the
// context of BeginTx, and interrupting a commit does not undo it, but only hides its outcome.
//
// postgres/internal/commit follows the same rule.
type transaction struct {
	*sql.Tx
	cancel context.CancelFunc // ends the context that the driver has
	detach func() bool        // stops the caller's context from calling cancel
}

func begin(ctx context.Context, db beginner) (transaction, error) {
	if err := ctx.Err(); err != nil {
		return transaction{}, err
	}
	txCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	t := transaction{cancel: cancel, detach: context.AfterFunc(ctx, cancel)}
	var err error
	if t.Tx, err = db.BeginTx(txCtx, nil); err != nil {
		t.close()
		return transaction{}, cmp.Or(ctx.Err(), err)
	}
	return t, nil
}

// close rolls the transaction back, unless it has been committed.
func (t transaction) close() {
	if t.Tx != nil {
		_ = t.Rollback()
	}
	t.detach()
	t.cancel()
}

func (t transaction) commit(ctx context.Context) error {
	if ctx.Err() != nil || !t.detach() {
		return ctx.Err()
	}
	defer context.AfterFunc(ctx, func() { time.AfterFunc(commitGrace, t.cancel) })()
	return markUnknown(ctx, t.Commit())
}

// markUnknown explains an error from a commit that may have taken effect. ctx is the caller's context.
func markUnknown(ctx context.Context, err error) error {
	switch {
	case err == nil || rolledBack(err):
		return err
	case errors.Is(err, sql.ErrTxDone):
		return cmp.Or(ctx.Err(), err)
	case errors.Is(err, context.Canceled): // not wrapped, so that a context's error always means a rollback
		err = fmt.Errorf("the database had not answered %v after the context ended", commitGrace)
	}
	return fmt.Errorf("%w: %w", fence.ErrUnknownOutcome, err)
}
