package sqlgate

import (
	"errors"
	"fmt"
)

// ErrOldSnapshot means that a transaction on MySQL, MariaDB or TiDB does not see the latest changes,
// because it took its snapshot before they were committed. The first read or Open takes the snapshot, except
// on TiDB, where BEGIN does. Run the transaction again, or use sql.LevelReadCommitted.
//
// If MariaDB notices this itself, with innodb_snapshot_isolation, the error also wraps its error 1020.
var ErrOldSnapshot = errors.New("the transaction's snapshot is older than the last write through the gate; try again")

var errEnded = errors.New("the transaction ended before the work did")

// The numbers of MySQL's errors.
const (
	recordChanged   = 1020
	syntaxError     = 1064
	lockWaitTimeout = 1205
	deadlock        = 1213
	noSavepoint     = 1305
	readOnly        = 1792
)

// errorNumber returns the number of an error from MySQL, or 0. Without importing the driver, only the
// error's text reveals it.
func errorNumber(err error) (number int) {
	for ; err != nil && number == 0; err = errors.Unwrap(err) {
		_, _ = fmt.Sscanf(err.Error(), "Error %d", &number)
	}
	return number
}

// markOldSnapshot makes MariaDB's error for an old snapshot match ErrOldSnapshot.
func markOldSnapshot(err error) error {
	if errorNumber(err) == recordChanged {
		return fmt.Errorf("%w: %w", ErrOldSnapshot, err)
	}
	return err
}

// markEnded explains the errors that the gate's own statements get after the end of a confined transaction.
func markEnded(err error) error {
	if number := errorNumber(err); number == noSavepoint || number == readOnly {
		return fmt.Errorf("%w: %w", errEnded, err)
	}
	return err
}

// lostRace reports whether an opening failed because it lost a race with another transaction. The waiters
// deadlock when a new row is rolled back, and Galera reports a conflict between nodes in the same way.
func lostRace(err error) bool {
	return errorNumber(err) == deadlock || errors.Is(err, ErrOldSnapshot)
}
