package sqlgate

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"

	"example.com/redlock/fence"
)

// MySQLSchema replaces [Schema] on MySQL and MariaDB. Its names are binary, because these databases
// otherwise ignore letter case, accents or trailing spaces when they compare text.
//
// A table that was created from Schema still works, but the gate returns an error for a name that the
// table confuses with another, and for all names if the engine is not InnoDB. These statements convert
// such a table and keep its tokens. If two names have shared a row, stop their holders first, because
// one of the names will start without a token.
//
//	ALTER TABLE redlock_gate ENGINE = InnoDB, ROW_FORMAT = DYNAMIC, CONVERT TO CHARACTER SET utf8mb4 COLLATE utf8mb4_bin;
//	ALTER TABLE redlock_gate MODIFY resource VARBINARY(2048) NOT NULL;
const MySQLSchema = `CREATE TABLE IF NOT EXISTS redlock_gate (
	resource        VARBINARY(2048) NOT NULL PRIMARY KEY,
	exclusive_token BIGINT          NOT NULL,
	shared_token    BIGINT          NOT NULL,
	opened          BIGINT          NOT NULL
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC`

// ErrOldSnapshot means that a transaction on MySQL or MariaDB would not see the previous holder's
// changes, because it read data or opened another gate before they were committed. Run the transaction
// again, or use sql.LevelReadCommitted.
var ErrOldSnapshot = errors.New("the transaction's snapshot is older than the last write through the gate; try again")

const seeMySQLSchema = "convert the table as described at sqlgate.MySQLSchema"

// rowQuerier is a transaction or a connection.
type rowQuerier interface {
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
}

// isMySQL asks the server, because MySQL and SQLite have the same Options. Only MySQL and MariaDB execute
// a comment that begins with "!". If they fail the statement, for example after KILL QUERY, their error
// identifies them. Any other error means either another database or that the next statement on q fails too.
func isMySQL(ctx context.Context, q rowQuerier) bool {
	var executed bool
	err := q.QueryRowContext(ctx, "SELECT 0 /*! + 1 */").Scan(&executed)
	return executed || errorNumber(err) != 0
}

// The numbers of MySQL's errors.
const (
	recordChanged = 1020
	unknownColumn = 1054
	deadlock      = 1213
	noSavepoint   = 1305
)

// errorNumber returns the number of an error from MySQL, or 0. Without importing the driver, only the
// error's text reveals it.
func errorNumber(err error) (number int) {
	for ; err != nil && number == 0; err = errors.Unwrap(err) {
		_, _ = fmt.Sscanf(err.Error(), "Error %d", &number)
	}
	return number
}

// mysqlRow is a resource's row, which the transaction has locked.
type mysqlRow struct {
	tokens fence.Gate
	// opened counts only exclusive openings here, because readers do not outdate a snapshot.
	opened int64
}

// openMySQL locks the row before anything else, because the transaction's first plain read fixes its
// snapshot, which must include the previous holder's changes. Only a transaction that the caller has
// begun may already have a snapshot.
func openMySQL(ctx context.Context, tx *sql.Tx, resource string, c fence.Claim, mayHaveRead bool) error {
	row, err := lockRow(ctx, tx, resource)
	if err == nil {
		err = checkEngine(ctx, tx)
	}
	if err != nil {
		return wrapError("open", resource, err)
	}
	row.tokens, err = admit(row.tokens, resource, c)
	if err != nil {
		return err
	}
	if mayHaveRead {
		if err := checkSnapshot(ctx, tx, resource, row.opened); err != nil {
			return wrapError("open", resource, err)
		}
	}
	if !c.Shared {
		row.opened++
	}
	_, err = tx.ExecContext(ctx, "UPDATE redlock_gate SET exclusive_token = ?, shared_token = ?, opened = ? WHERE resource = ?",
		int64(row.tokens.Exclusive), int64(row.tokens.Shared), row.opened, resource)
	return wrapError("open", resource, err)
}

// lockRow adds the row if it is missing, and locks it.
//
// The insert comes first, because a search for a missing row locks the gap between its neighbours, where
// other transactions want to insert theirs. INSERT IGNORE would take a shared lock on an existing row, and
// two transactions that hold one deadlock when they update the row.
func lockRow(ctx context.Context, tx *sql.Tx, resource string) (row mysqlRow, err error) {
	_, err = tx.ExecContext(ctx, `INSERT INTO redlock_gate (resource, exclusive_token, shared_token, opened) VALUES (?, 0, 0, 0)
		ON DUPLICATE KEY UPDATE opened = opened`, resource)
	if err != nil {
		return row, err
	}
	var name string
	err = tx.QueryRowContext(ctx, "SELECT resource, exclusive_token, shared_token, opened FROM redlock_gate WHERE resource = ? FOR UPDATE",
		resource).Scan(&name, &row.tokens.Exclusive, &row.tokens.Shared, &row.opened)
	switch {
	case errors.Is(err, sql.ErrNoRows): // outside the strict SQL modes, the server alters a value to fit
		return row, errors.New("the name is too long for redlock_gate, or has characters that the table cannot store")
	case err == nil && name != resource:
		return row, fmt.Errorf("redlock_gate confuses this name with %q; %s", name, seeMySQLSchema)
	}
	return row, err
}

// checkEngine refuses engines such as MyISAM, which accept FOR UPDATE but lock nothing.
func checkEngine(ctx context.Context, tx *sql.Tx) error {
	var table, definition, engine string
	err := tx.QueryRowContext(ctx, "SHOW CREATE TABLE redlock_gate").Scan(&table, &definition)
	if err != nil || strings.Contains(definition, "\n) ENGINE=InnoDB") {
		return err
	}
	// Some SQL modes omit the engine above. This query comes second because it takes a snapshot on MySQL.
	err = tx.QueryRowContext(ctx, `SELECT engine FROM information_schema.tables
		WHERE table_schema = DATABASE() AND table_name = 'redlock_gate'`).Scan(&engine)
	if err == nil && engine != "InnoDB" {
		return fmt.Errorf("redlock_gate has the engine %s instead of InnoDB; %s", engine, seeMySQLSchema)
	}
	return err
}

// checkSnapshot compares what a plain read sees with the count of the locked row. At REPEATABLE READ,
// PostgreSQL refuses to lock a row that is newer than the snapshot, but MySQL allows it and continues to
// show the old data.
func checkSnapshot(ctx context.Context, tx *sql.Tx, resource string, opened int64) error {
	var seen int64 // stays zero if the row is newer than the snapshot
	err := tx.QueryRowContext(ctx, "SELECT opened FROM redlock_gate WHERE resource = ?", resource).Scan(&seen)
	if err != nil && !errors.Is(err, sql.ErrNoRows) {
		return err
	}
	if seen != opened {
		return ErrOldSnapshot
	}
	return nil
}

// lostRace reports whether MySQL refused a statement so that another transaction could continue. That
// happens to the waiters when a new row is rolled back (a deadlock), and at SERIALIZABLE with MariaDB's
// innodb_snapshot_isolation when the row has changed.
func lostRace(err error) bool {
	number := errorNumber(err)
	return number == deadlock || number == recordChanged
}

// checkStillOpen fails if the transaction that set the savepoint has ended. After a deadlock or a
// statement such as CREATE TABLE, MySQL commits each further statement by itself and accepts COMMIT.
func checkStillOpen(ctx context.Context, tx *sql.Tx) error {
	_, err := tx.ExecContext(ctx, "RELEASE SAVEPOINT redlock_gate")
	if errorNumber(err) == noSavepoint {
		return fmt.Errorf("the transaction ended before the work did: %w", err)
	}
	return err
}
