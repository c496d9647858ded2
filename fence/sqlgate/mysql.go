package sqlgate

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"

	"example.com/redlock/fence"
	"example.com/redlock/internal/shared/gatesql"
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

const seeMySQLSchema = "convert the table as described at sqlgate.MySQLSchema"

// mysqlRow is a resource's row, which the transaction has locked.
type mysqlRow struct {
	// key is the resource in the column's character set. As a hexadecimal literal, it saves the round trip
	// that prepares a statement with parameters.
	key    []byte
	tokens fence.Gate
	// On MySQL, opened counts only the openings by writers, because a reader cannot make a snapshot out of date.
	opened int64
	// session is read with the row to save a round trip.
	session sessionState
}

// opening is a claim that a locked row has admitted, but that has not been written to the row yet.
type opening struct {
	row    mysqlRow
	tokens fence.Gate // including the claim's token
	writes bool       // the transaction may change data
}

// openMySQL opens the gate in a transaction that may already have a snapshot. It returns the count that the row had.
func openMySQL(ctx context.Context, tx *sql.Tx, resource string, c fence.Claim) (opened int64, err error) {
	o, err := lockAndAdmit(ctx, tx, resource, c)
	if err != nil {
		return 0, err
	}
	seen, err := o.row.countInSnapshot(ctx, tx)
	if err != nil {
		return 0, wrapError("open", resource, err)
	}
	if seen != o.row.opened {
		return 0, wrapError("open", resource, ErrOldSnapshot)
	}
	return o.row.opened, wrapError("open", resource, o.record(ctx, tx))
}

// reopenMySQL is like openMySQL for a transaction that neither reads nor writes any more data.
func reopenMySQL(ctx context.Context, tx *sql.Tx, resource string, c fence.Claim) (opened int64, err error) {
	o, err := lockAndAdmit(ctx, tx, resource, c)
	if err != nil {
		return 0, err
	}
	o.writes = false
	return o.row.opened, wrapError("open", resource, o.record(ctx, tx))
}

func lockAndAdmit(ctx context.Context, tx *sql.Tx, resource string, c fence.Claim) (opening, error) {
	if err := lockRow(ctx, tx, resource); err != nil {
		return opening{}, wrapError("open", resource, err)
	}
	return admitMySQL(ctx, tx, resource, c)
}

// admitMySQL checks a claim after lockRow.
func admitMySQL(ctx context.Context, tx *sql.Tx, resource string, c fence.Claim) (opening, error) {
	row, err := readRow(ctx, tx, resource)
	if err == nil {
		err = checkEngine(ctx, tx)
	}
	if err != nil {
		return opening{}, wrapError("open", resource, err)
	}
	tokens, err := row.tokens.Open(c)
	return opening{row: row, tokens: tokens, writes: !c.Shared}, gatesql.NameResource(err, resource)
}

// lockRow adds the row if it is missing, and locks it. That must precede the transaction's first plain read,
// which fixes its snapshot, because the snapshot must include the previous holder's changes.
//
// The insert comes first, because a search for a missing row locks the gap between its neighbours, where
// other transactions want to insert theirs. INSERT IGNORE would take a shared lock on an existing row, and
// two transactions that hold one deadlock when they update the row.
func lockRow(ctx context.Context, tx *sql.Tx, resource string) error {
	_, err := execOnRow(ctx, tx, `INSERT INTO redlock_gate (resource, exclusive_token, shared_token, opened) VALUES (?, 0, 0, 0)
		ON DUPLICATE KEY UPDATE opened = opened`, resource)
	return err
}

// readRow reads the latest version of the row, without taking a snapshot.
func readRow(ctx context.Context, tx *sql.Tx, resource string) (row mysqlRow, err error) {
	var name string
	err = tx.QueryRowContext(ctx, `SELECT resource, CAST(resource AS BINARY), exclusive_token, shared_token, opened, `+sessionColumns+`
		FROM redlock_gate WHERE resource = ? FOR UPDATE`, resource).
		Scan(&name, &row.key, &row.tokens.Exclusive, &row.tokens.Shared, &row.opened, &row.session.autocommit, &row.session.readOnlyVariable)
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

// countInSnapshot returns r.opened as a plain read sees it. At REPEATABLE READ, PostgreSQL refuses to lock
// a row that is newer than the snapshot, but MySQL allows it and continues to show the old data. The read
// must precede record, because a transaction always sees its own changes.
func (r mysqlRow) countInSnapshot(ctx context.Context, tx *sql.Tx) (seen int64, err error) {
	err = tx.QueryRowContext(ctx, selectOpened(r.key)).Scan(&seen)
	if errors.Is(err, sql.ErrNoRows) { // the row is newer than the snapshot
		return 0, nil
	}
	return seen, err
}

func selectOpened(key []byte) string {
	return fmt.Sprintf("SELECT opened FROM redlock_gate WHERE resource = X'%x'", key)
}

// record writes the opening to the row. It compares the tokens again, because Galera can take the row's lock
// away without an error, and a newer token must never be lowered.
func (o opening) record(ctx context.Context, tx *sql.Tx) error {
	increment := 0
	if o.writes {
		increment = 1
	} else if o.tokens == o.row.tokens {
		return nil
	}
	result, err := tx.ExecContext(ctx, fmt.Sprintf(`UPDATE redlock_gate SET exclusive_token = %d, shared_token = %d, opened = opened + %d
		WHERE resource = X'%x' AND exclusive_token <= %d AND shared_token <= %d`,
		o.tokens.Exclusive, o.tokens.Shared, increment, o.row.key, o.tokens.Exclusive, o.tokens.Shared))
	if err != nil {
		return err
	}
	n, err := result.RowsAffected()
	if err == nil && n == 0 && o.writes { // a reader's token may be there already, from another Open
		return errEnded
	}
	return err
}
