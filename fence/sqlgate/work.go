package sqlgate

import (
	"context"
	"database/sql"
	"sync"

	"example.com/redlock/fence"
	"example.com/redlock/internal/shared/gatesql"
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

	mu       sync.Mutex // guards the fields below
	writes   int        // the gate's own writing statements
	openings gatesql.Openings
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
	return w.openings.Outcome(err)
}

func (w *workState) open(ctx context.Context, g *Gate, resource string, c fence.Claim) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	err := gatesql.CheckToken(c)
	if err == nil {
		err = w.openLocked(ctx, g, resource, c)
	}
	if w.openings.Failed == nil {
		w.openings.Failed = err
	}
	return err
}

func (w *workState) openLocked(ctx context.Context, g *Gate, resource string, c fence.Claim) error {
	if w.mysql {
		opened, err := openMySQL(ctx, w.tx, resource, c)
		if err == nil {
			w.openings.AddUnsaved(resource, opened, func(ctx context.Context) (int64, error) { return reopenMySQL(ctx, w.tx, resource, c) })
		}
		return err
	}
	opened, untouched, err := w.openByUpdate(ctx, g, resource, c)
	if err != nil {
		return err
	}
	if untouched {
		_, err = w.tx.ExecContext(ctx, gatesql.ReleaseSavepoint+"; "+gatesql.SetSavepoint)
		return wrapError("open", resource, err)
	}
	w.openings.AddUnsaved(resource, opened, func(ctx context.Context) (int64, error) {
		opened, _, err := w.openByUpdate(ctx, g, resource, c)
		return opened, err
	})
	return nil
}

// openByUpdate also reports whether PostgreSQL confirms that only the gate has written in the transaction.
func (w *workState) openByUpdate(ctx context.Context, g *Gate, resource string, c fence.Claim) (opened int64, untouched bool, err error) {
	writes, err := g.openByUpdate(ctx, w.tx, resource, c, keepLimits)
	if err != nil {
		return 0, false, err
	}
	w.writes += writes
	opened, allWrites, err := g.count(ctx, w.tx, resource)
	return opened, allWrites == w.writes, err
}

// reopen repeats the openings that the rollback to the savepoint has undone.
func (w *workState) reopen(ctx context.Context) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.openings.Repeat(ctx, w.resource)
}

// workError returns work's error, which stays unchanged if the gates could be kept open.
func workError(resource string, err, undoErr error) error {
	if undoErr == nil {
		return err
	}
	return gatesql.NotKeptOpen(markOldSnapshot(err), wrapError("keep open", resource, undoErr))
}
