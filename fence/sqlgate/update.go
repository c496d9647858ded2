package sqlgate

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"

	"example.com/redlock/fence"
	"example.com/redlock/internal/shared/gatesql"
	"example.com/redlock/internal/shared/sqltx"
)

// limitFrozen gives no tcp_user_timeout to a user who has chosen an idle limit, because it could end a healthy holder within
// that limit. The subquery is evaluated once, before anything is set.
const limitFrozen = gatesql.LimitFrozen + " AND (SELECT current_setting('idle_in_transaction_session_timeout', true) IN ('0', '1d'))"

// andLimitFrozen is a condition that is always true. The server evaluates it before it looks for a row, so the limit needs no
// round trip, and is in force before the transaction has any lock.
const andLimitFrozen = " AND (" + limitFrozen + ") >= 0"

// limits says whether an opening executes limitFrozen on PostgreSQL.
type limits bool

const (
	setLimits  limits = true
	keepLimits limits = false // inside Do, where work may have turned them off
)

const openTries = 3

// doByUpdate is Do on all databases except MySQL and its relatives.
func (g *Gate) doByUpdate(ctx context.Context, db sqltx.Beginner, resource string, c fence.Claim, work func(*sql.Tx) error) error {
	tx, err := g.database.Begin(ctx, db)
	if err != nil {
		return wrapError("begin", resource, err)
	}
	defer tx.Close()
	w := &workState{tx: tx.Tx, resource: resource}
	if w.writes, err = g.openByUpdate(ctx, tx.Tx, resource, c, setLimits); err != nil {
		return err
	}
	prepare := gatesql.SetSavepoint
	if c.Shared && g.postgres {
		prepare += "; SET TRANSACTION READ ONLY"
	}
	if _, err := tx.ExecContext(ctx, prepare); err != nil {
		return wrapError("open", resource, err)
	}
	ended, err := w.run(work)
	if ended {
		return err
	}
	if err != nil {
		return workError(resource, err, undo(ctx, tx, w))
	}
	// COMMIT succeeds even if the transaction has ended, and with bun's driver if it was aborted.
	if _, err := tx.ExecContext(ctx, gatesql.ReleaseSavepoint); err != nil {
		return wrapError("commit", resource, cmp.Or(gatesql.ContextError(ctx), err))
	}
	return wrapError("commit", resource, tx.Finish(ctx))
}

// undo rolls back the work, and commits only the tokens.
func undo(ctx context.Context, tx sqltx.Tx, w *workState) error {
	if _, err := tx.ExecContext(ctx, gatesql.RollbackToSavepoint); err != nil {
		return err
	}
	if err := w.reopen(ctx); err != nil {
		return err
	}
	return tx.Finish(ctx)
}

// openByUpdate needs only one statement if the row exists and the token is admitted. It returns the number of UPDATE and INSERT
// statements that it has sent.
func (g *Gate) openByUpdate(ctx context.Context, tx *sql.Tx, resource string, c fence.Claim, l limits) (writes int, err error) {
	// The second try is conclusive, unless the row is deleted in the meantime.
	for range openTries {
		writes++
		if ok, err := g.raiseToken(ctx, tx, resource, c, l); ok || err != nil {
			return writes, err
		}
		stored, err := g.tokens(ctx, tx, resource)
		if errors.Is(err, sql.ErrNoRows) {
			writes++
			if _, err = execOnRow(ctx, tx, g.insert, resource); err == nil {
				continue
			}
		}
		if err != nil {
			return writes, wrapError("open", resource, err)
		}
		// If the token is admitted, another transaction added the row after raiseToken ran, so try again.
		if _, err := stored.Open(c); err != nil {
			return writes, gatesql.NameResource(err, resource)
		}
	}
	return writes, wrapError("open", resource, errors.New("its row was deleted while it was being opened"))
}

// raiseToken records c's token if the row exists and admits it, and reports whether it did.
func (g *Gate) raiseToken(ctx context.Context, tx *sql.Tx, resource string, c fence.Claim, l limits) (ok bool, err error) {
	t := int64(c.Token)
	query, args := g.openExclusive, []any{t, resource, t, t}
	if c.Shared {
		query, args = g.openShared, []any{t, t, resource, t}
	}
	if g.postgres && l == setLimits {
		query += andLimitFrozen
	}
	result, err := execOnRow(ctx, tx, query, args...)
	if g.postgres && err != nil && otherDialect(err) {
		err = fmt.Errorf("%w; on MySQL, MariaDB and SQLite, set Options.Placeholders to sqlgate.Question", err)
	}
	if err != nil {
		return false, wrapError("open", resource, err)
	}
	n, err := result.RowsAffected()
	return n == 1, wrapError("open", resource, err)
}

func (g *Gate) tokens(ctx context.Context, tx *sql.Tx, resource string) (fence.Gate, error) {
	var w, r int64
	err := tx.QueryRowContext(ctx, g.selectTokens, resource).Scan(&w, &r)
	return fence.Gate{Exclusive: fence.Token(w), Shared: fence.Token(r)}, err
}

// count returns how often the gate has been opened. On PostgreSQL it also returns how many writing statements the transaction had
// sent up to its latest opening of this gate, which the server numbers from 0 in the column cmin.
func (g *Gate) count(ctx context.Context, tx *sql.Tx, resource string) (opened int64, writes int, err error) {
	query := "SELECT opened, 0 FROM redlock_gate WHERE resource = ?"
	if g.postgres {
		query = "SELECT opened, cmin::text::bigint + 1 FROM redlock_gate WHERE resource = $1"
	}
	err = tx.QueryRowContext(ctx, query, resource).Scan(&opened, &writes)
	return opened, writes, wrapError("open", resource, err)
}
