package sqlgate

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"sync"

	"example.com/redlock/fence"
)

// The savepoint keeps the gate open if work fails. This holder may already have read data, so an older holder
// must not be admitted before its next transaction.
const (
	setSavepoint        = "SAVEPOINT redlock_gate"
	rollbackToSavepoint = "ROLLBACK TO SAVEPOINT redlock_gate"
	releaseSavepoint    = "RELEASE SAVEPOINT redlock_gate"
)

// running maps the *sql.Tx of each running work function to its *workState, because a *sql.Tx cannot carry a value.
var running sync.Map

// workState keeps the gates that a work function opens from being undone with its changes.
//
// SQLite and InnoDB keep their locks when they roll back to a savepoint, so Do can simply open those gates again. PostgreSQL
// releases them, so there Open moves the savepoint past the opening instead.
//
// Two cases remain in which a row is unlocked: on PostgreSQL if work has written before Open, because those changes
// must stay behind the savepoint, and on InnoDB if the row is new. The row's count shows whether another holder got in then.
//
// Moving the savepoint also keeps an earlier NOTIFY of work, and releases its savepoints. Open cannot detect either, because the
// server does not show them, and a *sql.Tx cannot be wrapped as pgxgate wraps a pgx.Tx.
type workState struct {
	tx       *sql.Tx
	resource string // whose gate Do has opened
	mysql    bool

	mu      sync.Mutex   // guards the fields below
	writes  int          // the gate's own writing statements
	unsaved []secondGate // the openings that a rollback to the savepoint undoes
	failed  error        // from the first Open that failed, and thus ended tx
}

// secondGate is an opening by a work function.
type secondGate struct {
	gate     *Gate
	resource string
	claim    fence.Claim
	opened   int64 // the row's count, which is the same after a repetition unless another holder came between
}

// workIn returns the state of the work function that is running in tx, or nil.
func workIn(tx *sql.Tx) *workState {
	value, _ := running.Load(tx)
	w, _ := value.(*workState)
	return w
}

// run calls work. If an Open has ended the transaction, err includes the error of that Open and is final.
func (w *workState) run(work func(*sql.Tx) error) (ended bool, err error) {
	running.Store(w.tx, w)
	defer running.Delete(w.tx)
	err = work(w.tx)
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case w.failed == nil || errors.Is(err, w.failed):
		return w.failed != nil, err
	case err == nil:
		return true, w.failed
	}
	return true, fmt.Errorf("%w (%w)", err, w.failed)
}

func (w *workState) open(ctx context.Context, g *Gate, resource string, c fence.Claim) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	err := checkToken(c)
	if err == nil {
		err = w.openLocked(ctx, secondGate{gate: g, resource: resource, claim: c})
	}
	if w.failed == nil {
		w.failed = err
	}
	return err
}

func (w *workState) openLocked(ctx context.Context, s secondGate) (err error) {
	untouched := false
	if w.mysql {
		s.opened, err = openMySQL(ctx, w.tx, s.resource, s.claim)
	} else {
		s.opened, untouched, err = w.openByUpdate(ctx, s)
	}
	if err != nil {
		return err
	}
	if !untouched {
		w.unsaved = append(w.unsaved, s)
		return nil
	}
	_, err = w.tx.ExecContext(ctx, releaseSavepoint+"; "+setSavepoint)
	return wrapError("open", s.resource, err)
}

// openByUpdate also reports whether PostgreSQL confirms that only the gate has written in the transaction.
func (w *workState) openByUpdate(ctx context.Context, s secondGate) (opened int64, untouched bool, err error) {
	writes, err := s.gate.openByUpdate(ctx, w.tx, s.resource, s.claim, keepLimits)
	if err != nil {
		return 0, false, err
	}
	w.writes += writes
	opened, allWrites, err := s.gate.count(ctx, w.tx, s.resource)
	return opened, allWrites == w.writes, err
}

// reopen repeats the openings that the rollback to the savepoint has undone.
func (w *workState) reopen(ctx context.Context) (err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	locked := map[string]bool{w.resource: true}
	for _, s := range w.unsaved {
		var opened int64
		if w.mysql {
			opened, err = reopenMySQL(ctx, w.tx, s.resource, s.claim)
		} else {
			opened, _, err = w.openByUpdate(ctx, s)
		}
		if err != nil {
			return err
		}
		if !locked[s.resource] && opened != s.opened {
			return fmt.Errorf("another holder has passed the gate of %q", s.resource)
		}
		locked[s.resource] = true
	}
	return nil
}

// workError returns work's error, which stays unchanged if the gates could be kept open.
func workError(resource string, err, undoErr error) error {
	if undoErr == nil {
		return err
	}
	if errors.Is(undoErr, fence.ErrUnknownOutcome) {
		undoErr = errors.New(undoErr.Error()) // not wrapped, because the work is undone whatever became of the tokens
	}
	return fmt.Errorf("%w (%w)", markOldSnapshot(err), wrapError("keep open", resource, undoErr))
}
