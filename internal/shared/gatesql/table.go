package gatesql

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"
)

const (
	createTries = 6
	// createBackoff doubles with each try, which adds up to a third of a second.
	createBackoff = 10 * time.Millisecond
)

// CreateTable calls create, and retries after a failure, because concurrent attempts can collide despite IF NOT EXISTS.
// gate is the name of the calling package.
func CreateTable(ctx context.Context, gate string, create func() error) error {
	backoff := createBackoff
	for try := 1; ; try++ {
		err := create()
		if err == nil {
			return nil
		}
		if try == createTries || errors.Is(err, errOutsidePath) {
			return fmt.Errorf("%s: create the table: %w", gate, err)
		}
		select {
		case <-time.After(backoff):
		case <-ctx.Done():
			return fmt.Errorf("%s: create the table: %w (%w)", gate, ctx.Err(), err)
		}
		backoff *= 2
	}
}

// The lock, whose key spells "redlockg", makes creators take turns even if their schemas differ. At a higher isolation level, a
// creator would not see the table of the one that it has waited for.
const (
	readCommitted = "SET TRANSACTION ISOLATION LEVEL READ COMMITTED"
	lockCreators  = LimitFrozen + "; SELECT pg_advisory_xact_lock(8243105109859593063)"
	findTable     = `SELECT nspname::text, nspname = ANY (current_schemas(true)) AS on_path
		FROM pg_class JOIN pg_namespace ON pg_namespace.oid = relnamespace
		WHERE relname = 'redlock_gate' AND relpersistence <> 't' ORDER BY on_path DESC LIMIT 1`
)

// ErrNotPostgres means that CreateOnPostgres has met another database, and has changed nothing.
var ErrNotPostgres = errors.New("the database is not PostgreSQL")

var errOutsidePath = errors.New("add that schema to the search path and grant USAGE on it, or execute sqlgate.Schema if that table guards other data")

// CreateOnPostgres executes the statement create, unless any schema has the table. IF NOT EXISTS considers only the schema in which
// it would create the table, and a new, empty table there would hide the real one.
//
// exec and scan must use one new transaction, which the caller then commits. scan reads a query's only row.
func CreateOnPostgres(create string, exec func(statement string) error, scan func(query string, columns ...any) error) error {
	var onPath bool
	err := exec(readCommitted)
	if err == nil { // this also finds a table that is locked, or that this role may not read
		err = scan("SELECT to_regclass('redlock_gate') IS NOT NULL", &onPath)
	}
	if err != nil && exec("SELECT 1") == nil { // PostgreSQL aborts a transaction after any error
		return fmt.Errorf("%w: %w", ErrNotPostgres, err)
	}
	if err != nil || onPath {
		return err
	}
	if err := exec(lockCreators); err != nil {
		return err
	}
	var schema string
	switch err = scan(findTable, &schema, &onPath); {
	case errors.Is(err, sql.ErrNoRows):
		return exec(create)
	case err == nil && !onPath:
		return fmt.Errorf("the schema %q already has one: %w", schema, errOutsidePath)
	}
	return err
}
