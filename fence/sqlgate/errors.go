package sqlgate

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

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
	if err := contextError(ctx); err != nil {
		return nil, err
	}
	began := time.Now()
	result, err := tx.ExecContext(ctx, query, args...)
	if err == nil {
		return result, nil
	}
	if ended := contextError(ctx); ended != nil || timedOut(err) {
		err = fmt.Errorf("waited %v for the gate's row, so an earlier holder may still be inside the gate: %w",
			time.Since(began).Round(time.Millisecond), cmp.Or(ended, err))
	}
	return nil, err
}

// contextError is like ctx.Err, but does not lag behind a driver that has put the deadline on its socket. Such a driver, and
// lib/pq, report the end of the context in their own words.
func contextError(ctx context.Context) error {
	if deadline, ok := ctx.Deadline(); ok && !time.Now().Before(deadline) {
		return cmp.Or(ctx.Err(), context.DeadlineExceeded)
	}
	return ctx.Err()
}

// timedOut reports whether a time limit of the server or the driver has ended a statement.
func timedOut(err error) bool {
	const lockNotAvailable, queryCanceled = "55P03", "57014"
	state := sqltx.State(err)
	return state == lockNotAvailable || state == queryCanceled || errorNumber(err) == lockWaitTimeout || sqliteBusy(err) ||
		errors.Is(err, os.ErrDeadlineExceeded)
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
