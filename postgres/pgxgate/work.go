package pgxgate

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/jackc/pgx/v5"

	"example.com/redlock/fence"
	"example.com/redlock/internal/shared/gatesql"
	"example.com/redlock/postgres/internal/commit"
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
	tx       pgx.Tx
	sent     atomic.Bool // work may have sent something other than an Open
	openings gatesql.Openings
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
	return w.openings.Outcome(work(workTx{w}))
}

func (w *workState) open(ctx context.Context, resource string, c fence.Claim) error {
	if !w.sent.Load() {
		_, err := admit(ctx, w.tx, resource, c, gatesql.ReleaseSavepoint, gatesql.SetSavepoint)
		return err
	}
	open := func(ctx context.Context) (int64, error) { return admit(ctx, w.tx, resource, c) }
	opened, err := open(ctx)
	if err == nil {
		w.openings.AddUnsaved(resource, opened, open)
	}
	return err
}

// undo rolls back the work, and commits only the tokens.
func (w *workState) undo(ctx context.Context, resource string) error {
	if _, err := w.tx.Exec(ctx, gatesql.RollbackToSavepoint); err != nil {
		return err
	}
	if err := w.openings.Repeat(ctx, resource); err != nil {
		return err
	}
	return commit.Pgx(ctx, w.tx)
}
