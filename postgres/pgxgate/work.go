package pgxgate

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/jackc/pgx/v5"

	"example.com/redlock/fence"
	"example.com/redlock/postgres/internal/commit"
)

// The savepoint keeps the gate open if work fails. This holder may already have read data, so an older holder must not be
// admitted before its next transaction.
const (
	setSavepoint        = "SAVEPOINT redlock_gate"
	releaseSavepoint    = "RELEASE SAVEPOINT redlock_gate"
	rollbackToSavepoint = "ROLLBACK TO SAVEPOINT redlock_gate"
)

// running maps the *pgx.Conn of each running work function to its *workState. The key is not the pgx.Tx, which work may wrap.
var running sync.Map

// workState keeps the gates that a work function opens from being undone with its changes. Like its transaction, it is used by
// one goroutine at a time.
//
// A rollback to the savepoint would unlock their rows, so Open moves the savepoint past each opening. That is impossible if work
// has sent anything else before, because even a query can notify or set a savepoint. Such a gate is opened again after the
// rollback, and its count shows whether another holder got in meanwhile.
type workState struct {
	tx      pgx.Tx
	sent    atomic.Bool  // work may have sent something other than an Open
	unsaved []secondGate // the openings that a rollback to the savepoint undoes
	failed  error        // from the Open that has ended tx
}

// secondGate is an opening by a work function.
type secondGate struct {
	resource string
	claim    fence.Claim
	opened   int64 // the row's count, which is the same after a repetition unless another holder came between
}

// workIn returns the state of the work function that is running in tx, or nil. tx must be running.
func workIn(ctx context.Context, tx pgx.Tx) *workState {
	value, _ := running.Load(tx.Conn())
	w, ok := value.(*workState)
	// A function can outlast its transaction, whose connection then serves others.
	if !ok || errors.Is(commit.CheckRunning(ctx, w.tx), pgx.ErrTxClosed) {
		return nil
	}
	return w
}

// run calls work. If an Open has ended the transaction, err includes the error of that Open and is final.
func (w *workState) run(work func(pgx.Tx) error) (ended bool, err error) {
	conn := w.tx.Conn()
	running.Store(conn, w)
	defer running.CompareAndDelete(conn, w)
	err = work(workTx{w})
	switch {
	case w.failed == nil || errors.Is(err, w.failed):
		return w.failed != nil, err
	case err == nil:
		return true, w.failed
	}
	return true, fmt.Errorf("%w (%w)", err, w.failed)
}

func (w *workState) open(ctx context.Context, resource string, c fence.Claim) error {
	if !w.sent.Load() {
		return admit(ctx, w.tx, resource, c, releaseSavepoint, setSavepoint)
	}
	opened, err := admitAndCount(ctx, w.tx, resource, c)
	if err == nil {
		w.unsaved = append(w.unsaved, secondGate{resource, c, opened})
	}
	return err
}

// undo rolls back the work, and commits only the tokens.
func (w *workState) undo(ctx context.Context) error {
	if _, err := w.tx.Exec(ctx, rollbackToSavepoint); err != nil {
		return err
	}
	for _, s := range w.unsaved {
		opened, err := admitAndCount(ctx, w.tx, s.resource, s.claim)
		if err != nil {
			return err
		}
		if opened != s.opened {
			return fmt.Errorf("another holder has passed the gate of %q", s.resource)
		}
	}
	err := commit.Pgx(ctx, w.tx)
	if errors.Is(err, fence.ErrUnknownOutcome) {
		return errors.New(err.Error()) // not wrapped, because the work is undone whatever became of the tokens
	}
	return err
}
