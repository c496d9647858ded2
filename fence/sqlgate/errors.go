package sqlgate

import (
	"context"
	"database/sql"
	"fmt"
	"strings"
	"time"

	"example.com/redlock/internal/shared/gatesql"
	"example.com/redlock/internal/shared/sqltx"
)

func wrapError(op, resource string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("sqlgate: %s %q: %w", op, resource, markOldSnapshot(err))
}

// execOnRow executes a statement that locks the gate's row, and explains its error if it gives up waiting.
func execOnRow(ctx context.Context, tx *sql.Tx, query string, args ...any) (sql.Result, error) {
	if err := gatesql.ContextError(ctx); err != nil {
		return nil, err
	}
	began := time.Now()
	result, err := tx.ExecContext(ctx, query, args...)
	if err == nil {
		return result, nil
	}
	return nil, gatesql.ExplainWait(ctx, err, began, errorNumber(err) == lockWaitTimeout || sqliteBusy(err))
}

// notPostgres interprets the commits of SQLite, MySQL and their relatives.
var notPostgres = sqltx.Database{SuccessIsFinal: true, RolledBack: func(err error) bool {
	number := errorNumber(err)
	return number == deadlock || number == recordChanged || sqliteBusy(err) || strings.Contains(err.Error(), "FOREIGN KEY constraint failed")
}}

// sqliteBusy recognises SQLITE_BUSY by SQLite's own text, which is all that its drivers have in common.
func sqliteBusy(err error) bool { return strings.Contains(err.Error(), "database is locked") }

// otherDialect reports whether MySQL or SQLite has failed to parse a statement.
func otherDialect(err error) bool {
	return errorNumber(err) == syntaxError || strings.Contains(err.Error(), `": syntax error`)
}
