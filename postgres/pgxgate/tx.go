package pgxgate

import (
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// workTx is the transaction that a work function gets. Every call counts as having sent something, including those that only
// hand out another way to send.
type workTx struct{ state *workState }

func (t workTx) use() pgx.Tx {
	t.state.sent.Store(true)
	return t.state.tx
}

func (t workTx) Begin(ctx context.Context) (pgx.Tx, error) { return t.use().Begin(ctx) }
func (t workTx) Commit(ctx context.Context) error          { return t.use().Commit(ctx) }
func (t workTx) Rollback(ctx context.Context) error        { return t.use().Rollback(ctx) }
func (t workTx) LargeObjects() pgx.LargeObjects            { return t.use().LargeObjects() }
func (t workTx) Conn() *pgx.Conn                           { return t.use().Conn() }

func (t workTx) CopyFrom(ctx context.Context, table pgx.Identifier, columns []string, rows pgx.CopyFromSource) (int64, error) {
	return t.use().CopyFrom(ctx, table, columns, rows)
}

func (t workTx) SendBatch(ctx context.Context, b *pgx.Batch) pgx.BatchResults {
	return t.use().SendBatch(ctx, b)
}

func (t workTx) Prepare(ctx context.Context, name, sql string) (*pgconn.StatementDescription, error) {
	return t.use().Prepare(ctx, name, sql)
}

func (t workTx) Exec(ctx context.Context, sql string, args ...any) (pgconn.CommandTag, error) {
	return t.use().Exec(ctx, sql, args...)
}

func (t workTx) Query(ctx context.Context, sql string, args ...any) (pgx.Rows, error) {
	return t.use().Query(ctx, sql, args...)
}

func (t workTx) QueryRow(ctx context.Context, sql string, args ...any) pgx.Row {
	return t.use().QueryRow(ctx, sql, args...)
}
