package sqlgate

import (
	"context"
	"database/sql"
	"errors"

	"example.com/redlock/internal/shared/gatesql"
	"example.com/redlock/internal/shared/sqltx"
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

// CreateTable executes Schema or MySQLSchema, whichever suits the database, and is safe to call from
// several processes at once. It retries after a failure, because concurrent attempts can collide in
// PostgreSQL despite IF NOT EXISTS. If the table exists, it is not changed, and the caller needs no
// permission to create tables.
//
// On PostgreSQL it fails if the table exists only outside the search path, because two tables would not
// see each other's tokens. If each schema has its own data, execute Schema in each instead.
func CreateTable(ctx context.Context, db *sql.DB) error {
	return gatesql.CreateTable(ctx, "sqlgate", func() error { return createIfMissing(ctx, db) })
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
	if err = createOnPostgres(ctx, conn); errors.Is(err, gatesql.ErrNotPostgres) {
		_, err = conn.ExecContext(ctx, Schema)
	}
	return err
}

func createOnPostgres(ctx context.Context, conn *sql.Conn) error {
	tx, err := sqltx.Database{}.Begin(ctx, conn)
	if err != nil {
		return err
	}
	defer tx.Close()
	exec := func(statement string) error {
		_, err := tx.ExecContext(ctx, statement)
		return err
	}
	scan := func(query string, columns ...any) error { return tx.QueryRowContext(ctx, query).Scan(columns...) }
	if err := gatesql.CreateOnPostgres(Schema, exec, scan); err != nil {
		return err
	}
	return tx.Finish(ctx)
}
