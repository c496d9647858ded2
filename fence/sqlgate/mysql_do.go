package sqlgate

import (
	"cmp"
	"context"
	"database/sql"

	"example.com/redlock/fence"
	"example.com/redlock/internal/shared/gatesql"
)

// mysqlCall is one call of Do on MySQL or a relative.
//
// Work must see every earlier write through the gate. InnoDB takes a transaction's snapshot at the first plain
// read, when the row is already locked, but TiDB takes it at BEGIN. Do cannot simply check the snapshot first, as
// Open does, because on InnoDB that would take it, and work may rely on locking rows of its own before it reads.
// Instead, Do compares the locked row with the count that it read before BEGIN. If the count is the same, any
// snapshot is recent enough. Otherwise Do checks the snapshot after the work, and only then updates the row.
type mysqlCall struct {
	session
	opening  opening
	overlaps bool // the call overlaps with another writer, so the snapshot needs that check
}

// doMySQL closes conn.
func doMySQL(ctx context.Context, conn *sql.Conn, resource string, c fence.Claim, found probeResult, work func(*sql.Tx) error) error {
	call := &mysqlCall{session: session{conn: conn}}
	defer call.close(ctx)
	if err := call.limitFrozen(ctx, found.waitTimeout); err != nil {
		return wrapError("begin", resource, err)
	}
	err := call.open(ctx, resource, c, found.opened)
	for lostRace(err) { // work has not run yet
		call.rollback()
		err = call.open(ctx, resource, c, found.opened)
	}
	if err != nil {
		return err
	}
	if err := call.confine(ctx, call.opening.row.session); err != nil {
		return wrapError("open", resource, err)
	}
	w := &workState{tx: call.tx, resource: resource, mysql: true}
	ended, err := w.run(work)
	if ended {
		return err
	}
	invalid := call.checkSnapshot(ctx)
	if err == nil && invalid == nil {
		return wrapError("commit", resource, markEnded(call.finish(ctx)))
	}
	// The token is also committed after an old snapshot, so that older holders cannot spoil the next try.
	undoErr := cmp.Or(invalid, markEnded(call.undo(ctx, w)))
	if err == nil {
		return wrapError("commit", resource, undoErr)
	}
	return workError(resource, err, undoErr)
}

// open begins a transaction and opens the gate. opened is the row's count as read before the call.
func (m *mysqlCall) open(ctx context.Context, resource string, c fence.Claim, opened int64) (err error) {
	if err := m.begin(ctx); err != nil {
		return wrapError("begin", resource, err)
	}
	if err := lockRow(ctx, m.tx, resource); err != nil {
		return wrapError("open", resource, err)
	}
	// The savepoint ends with the transaction. It precedes the check of the token, so while it exists, that check holds.
	if _, err := m.tx.ExecContext(ctx, gatesql.SetSavepoint); err != nil {
		return wrapError("open", resource, err)
	}
	m.opening, err = admitMySQL(ctx, m.tx, resource, c)
	if err != nil {
		return err
	}
	m.overlaps = m.opening.row.opened != opened
	if m.overlaps {
		return nil
	}
	return wrapError("open", resource, m.opening.record(ctx, m.tx))
}

func (m *mysqlCall) checkSnapshot(ctx context.Context) error {
	if !m.overlaps {
		return nil
	}
	seen, err := m.opening.row.countInSnapshot(ctx, m.tx)
	if err == nil && seen < m.opening.row.opened { // it is higher if work has called Open for the same resource
		return ErrOldSnapshot
	}
	return err
}

// finish commits the work, provided that it ran in the transaction that opened the gate.
func (m *mysqlCall) finish(ctx context.Context) error {
	if m.overlaps {
		if err := m.opening.record(ctx, m.tx); err != nil {
			return err
		}
	}
	return m.commitIfRunning(ctx)
}

// undo rolls back the work, and commits only the tokens.
func (m *mysqlCall) undo(ctx context.Context, w *workState) error {
	if _, err := m.tx.ExecContext(ctx, gatesql.RollbackToSavepoint); err != nil {
		return err
	}
	m.opening.writes = false
	if err := m.opening.record(ctx, m.tx); err != nil {
		return err
	}
	if err := w.reopen(ctx); err != nil {
		return err
	}
	return m.commitIfRunning(ctx)
}

func (m *mysqlCall) commitIfRunning(ctx context.Context) error {
	// COMMIT succeeds even if the transaction has ended.
	if _, err := m.tx.ExecContext(ctx, gatesql.ReleaseSavepoint); err != nil {
		return err
	}
	return notPostgres.MarkUnknown(ctx, m.commit())
}
