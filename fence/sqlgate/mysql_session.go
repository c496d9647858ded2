package sqlgate

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"strings"
	"sync"
	"time"
)

// sessionState is what confine needs to know about a connection.
type sessionState struct {
	autocommit       int
	readOnlyVariable string // empty on TiDB, which has no read-only transactions
}

// sessionColumns selects a sessionState. The three comments are executed by TiDB, by MySQL from 5.7.20, and
// by MariaDB from 11.1.
const sessionColumns = `@@autocommit,
	COALESCE(/*T! '', */ /*!50720 'transaction_read_only', */ /*M!110100 'transaction_read_only', */ 'tx_read_only')`

// set returns the assignments that set both variables, each to 0 or 1.
func (s sessionState) set(readOnly, autocommit int) string {
	if s.readOnlyVariable == "" {
		return fmt.Sprintf("autocommit = %d", autocommit)
	}
	return fmt.Sprintf("%s = %d, autocommit = %d", s.readOnlyVariable, readOnly, autocommit)
}

// restoreTimeout is how long restoring a session may take before the connection is closed instead.
const restoreTimeout = 5 * time.Second

// session is a connection that Do has borrowed, with its latest transaction.
type session struct {
	conn *sql.Conn
	tx   *sql.Tx
	// rollbackTx returns only when tx has ended, even if another goroutine called it first.
	rollbackTx func() error
	// ended is false while a transaction may be open. If autocommit is off, even the probe begins one.
	ended   bool
	restore []string // the assignments that undo limitFrozen and confine
}

// begin starts a transaction that is rolled back when ctx ends. It does not leave that to database/sql,
// whose rollback cannot be waited for: restoring autocommit before the rollback would commit the work.
func (s *session) begin(ctx context.Context) error {
	s.tx, s.ended = nil, false
	txCtx, cancelTx := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, cancelTx)
	tx, err := s.conn.BeginTx(txCtx, nil)
	if !stop() {
		s.ended = err == nil // database/sql rolls it back, and may close conn at any moment
		return ctx.Err()
	}
	if err != nil {
		return err
	}
	rollback := sync.OnceValue(tx.Rollback)
	stop = context.AfterFunc(ctx, func() { _ = rollback() })
	s.tx = tx
	s.rollbackTx = func() error {
		stop()
		return rollback()
	}
	return nil
}

func (s *session) rollback() {
	if s.tx != nil && s.rollbackTx() == nil {
		s.ended = true
	}
}

// limitFrozen makes the server end the session if the holder freezes. It has its own round trip, because it must
// precede the row's lock, and confine cannot. MariaDB's idle_transaction_timeout takes precedence if it is set.
//
// A wait_timeout at or above the default of eight hours is meant for idle connections, and not for transactions.
func (s *session) limitFrozen(ctx context.Context, waitTimeout int64) error {
	const eightHours = 8 * 60 * 60
	s.restore = append(s.restore, fmt.Sprint("wait_timeout = ", waitTimeout)) // work may change it too
	if waitTimeout < eightHours {
		return nil
	}
	_, err := s.conn.ExecContext(ctx, "SET SESSION wait_timeout = 30")
	return err
}

// confine keeps further writes inside the current transaction. MySQL ends a transaction after a
// deadlock or a statement such as CREATE TABLE, and Galera can do so without any error. By default, each
// later statement would then commit by itself.
//
// With autocommit off, those statements wait for a commit that Do does not send. Statements such as TRUNCATE
// commit regardless, so the read-only setting refuses them. It takes effect at the next commit, including
// the one with which such a statement begins.
func (s *session) confine(ctx context.Context, state sessionState) error {
	s.restore = append(s.restore, state.set(0, state.autocommit)) // a read-only session could not have locked the row
	_, err := s.tx.ExecContext(ctx, "SET SESSION "+state.set(1, 0))
	return err
}

func (s *session) commit() error {
	err := s.tx.Commit()
	s.ended = err == nil
	return err
}

// close returns the connection to its pool as it was before, or else discards it. Once ctx has ended it
// finishes in the background, because a rollback cannot be interrupted.
func (s *session) close(ctx context.Context) {
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		if s.reset(context.WithoutCancel(ctx)) != nil {
			_ = s.conn.Raw(func(any) error { return driver.ErrBadConn })
		}
		_ = s.conn.Close()
	}()
	select {
	case <-closed:
	case <-ctx.Done():
	}
}

// reset ends the transaction and restores the variables.
func (s *session) reset(ctx context.Context) error {
	s.rollback()
	ctx, cancel := context.WithTimeout(ctx, restoreTimeout)
	defer cancel()
	if !s.ended { // for example after a failed commit
		if _, err := s.conn.ExecContext(ctx, "ROLLBACK"); err != nil && s.tx != nil { // without tx, this may be SQLite
			return err
		}
	}
	if len(s.restore) == 0 {
		return nil
	}
	_, err := s.conn.ExecContext(ctx, "SET SESSION "+strings.Join(s.restore, ", "))
	return err
}
