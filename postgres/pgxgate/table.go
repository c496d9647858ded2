package pgxgate

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"example.com/redlock/fence/sqlgate"
)

// CreateTable creates the gate's table unless the connection's search_path finds one, and is safe to call from several
// processes at once. If the table exists, the caller needs no permission to create tables. The gate itself needs SELECT,
// INSERT and UPDATE on it.
//
// It fails if the table exists only outside the search path, because two tables would not see each other's tokens. If each
// schema has its own data, execute [sqlgate.Schema] in each instead.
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

// sqlgate has the same two statements. The lock makes creators take turns even if their schemas differ.
const (
	lockCreators = limitSQL + "; SELECT pg_advisory_xact_lock(8243105109859593063)"
	findTable    = `SELECT nspname::text, nspname = ANY (current_schemas(true)) AS on_path
		FROM pg_class JOIN pg_namespace ON pg_namespace.oid = relnamespace
		WHERE relname = 'redlock_gate' AND relpersistence <> 't' ORDER BY on_path DESC LIMIT 1`
)

func createIfMissing(ctx context.Context, db Beginner) error {
	// At a higher isolation level, a creator would not see the table of the one that it has waited for.
	return pgx.BeginTxFunc(ctx, db, pgx.TxOptions{IsoLevel: pgx.ReadCommitted}, func(tx pgx.Tx) error {
		// IF NOT EXISTS looks only at the first schema of the search_path, where a new table would hide the real one.
		found, err := tx.Exec(ctx, "SELECT WHERE to_regclass('redlock_gate') IS NOT NULL")
		if err != nil || found.RowsAffected() > 0 {
			return err
		}
		if _, err := tx.Exec(ctx, lockCreators); err != nil {
			return err
		}
		var schema string
		var onPath bool
		err = tx.QueryRow(ctx, findTable, pgx.QueryExecModeExec).Scan(&schema, &onPath)
		switch {
		case errors.Is(err, pgx.ErrNoRows):
			_, err = tx.Exec(ctx, sqlgate.Schema)
		case err == nil && !onPath:
			err = fmt.Errorf("the schema %q already has one: add that schema to the search path and grant USAGE on it, "+
				"or execute sqlgate.Schema if that table guards other data", schema)
		}
		return err
	})
}

// collided reports whether a client without the lock may have created the table at the same time, which fails despite IF NOT EXISTS.
func collided(err error) bool {
	const uniqueViolation, duplicateTable, duplicateObject = "23505", "42P07", "42710"
	return hasCode(err, uniqueViolation, duplicateTable, duplicateObject)
}
