package pgxgate

import (
	"context"

	"github.com/jackc/pgx/v5"

	"example.com/redlock/fence/sqlgate"
	"example.com/redlock/internal/shared/gatesql"
)

// CreateTable creates the gate's table unless the connection's search_path finds one, and is safe to call from several
// processes at once. If the table exists, the caller needs no permission to create tables. The gate itself needs SELECT,
// INSERT and UPDATE on it.
//
// It fails if the table exists only outside the search path, because two tables would not see each other's tokens. If each
// schema has its own data, execute [sqlgate.Schema] in each instead.
func CreateTable(ctx context.Context, db Beginner) error {
	return gatesql.CreateTable(ctx, "pgxgate", func() error {
		return pgx.BeginTxFunc(ctx, db, pgx.TxOptions{}, func(tx pgx.Tx) error {
			exec := func(statement string) error {
				_, err := tx.Exec(ctx, statement)
				return err
			}
			scan := func(query string, columns ...any) error {
				return tx.QueryRow(ctx, query, pgx.QueryExecModeExec).Scan(columns...)
			}
			return gatesql.CreateOnPostgres(sqlgate.Schema, exec, scan)
		})
	})
}
