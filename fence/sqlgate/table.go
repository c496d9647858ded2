package sqlgate

import (
	"context"
	"database/sql"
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
// If the clients' search paths on PostgreSQL differ, use Schema in a migration instead, as docs/gates.md
// explains.
func CreateTable(ctx context.Context, db *sql.DB) error {
	backoff := createBackoff
	for try := 1; ; try++ {
		err := createIfMissing(ctx, db)
		if err == nil {
			return nil
		}
		if try == createTries {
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
	if _, err := conn.ExecContext(ctx, "SELECT exclusive_token, shared_token, opened FROM redlock_gate WHERE 1 = 0"); err == nil {
		return nil
	}
	schema := Schema
	if isMySQL(ctx, conn) {
		schema = MySQLSchema
	} else if found, err := onSearchPath(ctx, conn); found || err != nil {
		return err
	}
	_, err = conn.ExecContext(ctx, schema)
	return err
}

// onSearchPath reports whether PostgreSQL finds the table, even one that is locked or that this role may not read. On other
// databases it returns false.
func onSearchPath(ctx context.Context, conn *sql.Conn) (found bool, err error) {
	tx, err := conn.BeginTx(ctx, nil)
	if err != nil {
		return false, err
	}
	defer func() { _ = tx.Rollback() }()
	err = tx.QueryRowContext(ctx, "SELECT to_regclass('redlock_gate') IS NOT NULL").Scan(&found)
	if err != nil {
		// PostgreSQL aborts a transaction after any error. If this one continues, the database merely lacks the function.
		if _, aborted := tx.ExecContext(ctx, "SELECT 1"); aborted == nil {
			return false, nil
		}
	}
	return found, err
}
