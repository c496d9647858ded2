package sqlgate

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"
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
	state := sqlState(err)
	return state == lockNotAvailable || state == queryCanceled || errorNumber(err) == lockWaitTimeout || sqliteBusy(err) ||
		errors.Is(err, os.ErrDeadlineExceeded)
}

// rolledBack reports whether an error from COMMIT shows that nothing was committed.
func rolledBack(err error) bool {
	if state := sqlState(err); state != "" {
		// These mean that the connection, the server or its disk has failed, which can also happen after the commit.
		return !slices.ContainsFunc([]string{"08", "40003", "53", "57P", "58", "XX"}, func(class string) bool { return strings.HasPrefix(state, class) })
	}
	number := errorNumber(err)
	return number == deadlock || number == recordChanged || sqliteBusy(err) || strings.Contains(err.Error(), "FOREIGN KEY constraint failed")
}

// sqlState returns the code of an error from PostgreSQL, or "".
func sqlState(err error) string {
	var common interface{ SQLState() string }
	if errors.As(err, &common) {
		return common.SQLState()
	}
	var bun interface{ Field(byte) string }
	if errors.As(err, &bun) {
		return bun.Field('C')
	}
	return ""
}

// sqliteBusy recognises SQLITE_BUSY by SQLite's own text, which is all that its drivers have in common.
func sqliteBusy(err error) bool { return strings.Contains(err.Error(), "database is locked") }

// otherDialect reports whether MySQL or SQLite has failed to parse a statement.
func otherDialect(err error) bool {
	return errorNumber(err) == syntaxError || strings.Contains(err.Error(), `": syntax error`)
}
