package sqlgate

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"
)

// Schema is the statement that creates the gate's table if it does not exist. Use it in migrations
// for PostgreSQL and SQLite, and [MySQLSchema] for MySQL and MariaDB. Programs that may start
// concurrently should call CreateTable instead.
//
// Do not delete a row while a late holder may exist, because the gate would accept any token next.
// docs/gates.md shows how to remove old rows.
const Schema = `CREATE TABLE IF NOT EXISTS redlock_gate (
	resource        VARCHAR(512) NOT NULL PRIMARY KEY,
	exclusive_token BIGINT       NOT NULL,
	shared_token    BIGINT       NOT NULL,
	opened          BIGINT       NOT NULL
)`

const (
	createTries = 6
	// createBackoff doubles with each try, which adds up to a third of a second.
	createBackoff = 10 * time.Millisecond
)

// CreateTable executes Schema or MySQLSchema, whichever suits the database, and is safe to call from
// several processes at once. It retries after a failure, because concurrent attempts can collide in
// PostgreSQL despite IF NOT EXISTS. If the table exists, it is not changed, and the caller needs no
// permission to create tables.
//
// On PostgreSQL it fails if the table exists only outside the search path, because two tables would not
// see each other's tokens. If each schema has its own data, execute Schema in each instead.
func CreateTable(ctx context.Context, db *sql.DB) error {
	backoff := createBackoff
	for try := 1; ; try++ {
		err := createIfMissing(ctx, db)
		if err == nil {
			return nil
		}
		if try == createTries || errors.Is(err, errOutsidePath) {
			return fmt.Errorf("sqlgate: create the table: %w", err)
		}
		select {
		case <-time.After(backoff):
		case <-ctx.Done():
			return fmt.Errorf("sqlgate: create the table: %w (%w)", ctx.Err(), err)
		}
		backoff *= 2
	}
}

// createIfMissing looks for the table first, because IF NOT EXISTS considers only the schema in which it would create the
// table. A new, empty table there would hide the real one.
func createIfMissing(ctx context.Context, db *sql.DB) error {
	conn, err := db.Conn(ctx) // isMySQL's answer holds only for one connection
	if err != nil {
		return err
	}
	defer conn.Close()
	_, err = conn.ExecContext(ctx, "SELECT exclusive_token, shared_token, opened FROM redlock_gate WHERE 1 = 0")
	if err == nil || sqliteBusy(err) {
		return err
	}
	if isMySQL(ctx, conn) {
		_, err = conn.ExecContext(ctx, MySQLSchema)
		return err
	}
	postgres, found, err := onSearchPath(ctx, conn)
	switch {
	case found || err != nil:
		return err
	case postgres:
		return createOnlyTable(ctx, conn)
	}
	_, err = conn.ExecContext(ctx, Schema)
	return err
}

// onSearchPath reports whether the database is PostgreSQL and finds the table, even one that is locked or that this role may
// not read.
func onSearchPath(ctx context.Context, conn *sql.Conn) (postgres, found bool, err error) {
	tx, err := conn.BeginTx(ctx, nil)
	if err != nil {
		return false, false, err
	}
	defer func() { _ = tx.Rollback() }()
	err = tx.QueryRowContext(ctx, "SELECT to_regclass('redlock_gate') IS NOT NULL").Scan(&found)
	if err != nil {
		// PostgreSQL aborts a transaction after any error. If this one continues, the database merely lacks the function.
		if _, aborted := tx.ExecContext(ctx, "SELECT 1"); aborted == nil {
			return false, false, nil
		}
	}
	return true, found, err
}

// pgxgate has the same two statements. The lock, whose key spells "redlockg", makes creators take turns even if their schemas
// differ. At a higher isolation level, a creator would not see the table of the one that it has waited for.
const (
	lockCreators = "SET TRANSACTION ISOLATION LEVEL READ COMMITTED; " + limitFrozen + "; SELECT pg_advisory_xact_lock(8243105109859593063)"
	findTable    = `SELECT nspname::text, nspname = ANY (current_schemas(true)) AS on_path
		FROM pg_class JOIN pg_namespace ON pg_namespace.oid = relnamespace
		WHERE relname = 'redlock_gate' AND relpersistence <> 't' ORDER BY on_path DESC LIMIT 1`
)

var errOutsidePath = errors.New("add that schema to the search path and grant USAGE on it, or execute sqlgate.Schema if that table guards other data")

// createOnlyTable creates the table on PostgreSQL, unless any schema has one.
func createOnlyTable(ctx context.Context, conn *sql.Conn) error {
	tx, err := conn.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }()
	if _, err := tx.ExecContext(ctx, lockCreators); err != nil {
		return err
	}
	var schema string
	var onPath bool
	err = tx.QueryRowContext(ctx, findTable).Scan(&schema, &onPath)
	if err == nil && !onPath {
		return fmt.Errorf("the schema %q already has one: %w", schema, errOutsidePath)
	}
	if !errors.Is(err, sql.ErrNoRows) {
		return err
	}
	if _, err := tx.ExecContext(ctx, Schema); err != nil {
		return err
	}
	return tx.Commit()
}
