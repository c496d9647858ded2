package pgxgate

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"example.com/redlock/fence/sqlgate"
)

// CreateTable creates the gate's table unless the connection's search_path finds one, and is safe to call from several
// processes at once. If the table exists, the caller needs no permission to create tables. The gate itself needs SELECT,
// INSERT and UPDATE on it.
//
// If the clients' search paths differ, use [sqlgate.Schema] in a migration instead, as docs/gates.md explains.
func CreateTable(ctx context.Context, db Beginner) error {
	err := createIfMissing(ctx, db)
	if collided(err) {
		err = createIfMissing(ctx, db) // the winner has committed by now
	}
	if err != nil {
		return fmt.Errorf("pgxgate: create the table: %w", err)
	}
	return nil
}

func createIfMissing(ctx context.Context, db Beginner) error {
	return pgx.BeginTxFunc(ctx, db, pgx.TxOptions{}, func(tx pgx.Tx) error {
		// IF NOT EXISTS looks only at the first schema of the search_path, where a new table would hide the real one.
		found, err := tx.Exec(ctx, "SELECT WHERE to_regclass('redlock_gate') IS NOT NULL")
		if err != nil || found.RowsAffected() > 0 {
			return err
		}
		_, err = tx.Exec(ctx, limitSQL+"; "+sqlgate.Schema)
		return err
	})
}

// collided reports whether another client may have created the table at the same time, which fails despite IF NOT EXISTS.
func collided(err error) bool {
	const uniqueViolation, duplicateTable, duplicateObject = "23505", "42P07", "42710"
	failure, ok := errors.AsType[*pgconn.PgError](err)
	return ok && (failure.Code == uniqueViolation || failure.Code == duplicateTable || failure.Code == duplicateObject)
}
