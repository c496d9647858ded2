package postgres

import (
	"context"
	"errors"
	"strings"
	"time"

	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/shared/cmdline"
)

// requestKind is what a request is for.
type requestKind int

const (
	// kindQuery does not change an active lease, so it is admitted even while a synchronous standby is down.
	kindQuery requestKind = iota
	// kindChange acquires, moves, breaks or releases a lease, or updates a place in the queue.
	kindChange
	// kindRenewal renews leases, and has priority over the other kinds.
	kindRenewal
)

// answerWait is how long a request may take in total before its link is suspected, if its caller has
// given up. It keeps a caller's short deadline from forcing a reconnect.
const answerWait = time.Second

// route sends requests through one pool.
type route struct {
	pool      *pool
	admission *admission
	auth      *authenticator // nil without Options.Authenticator
	// shortage is nil unless pool borrows from the caller's pool.
	shortage *shortage
	// spare, unless nil, takes the requests while the caller's pool is full.
	spare *route
	// commands writes the commands that errors suggest.
	commands cmdline.Writer
}

// request returns the first value of each row that sql returns.
func (r route) request(ctx context.Context, k requestKind, sql string) ([][]byte, error) {
	return r.use(ctx, k, func(*link) (string, error) { return sql, nil })
}

// use is like request, for a statement that depends on the link. Its errors have been through classify.
func (r route) use(ctx context.Context, k requestKind, statement func(*link) (string, error)) (rows [][]byte, err error) {
	err = r.auth.request(ctx, r.pool.invalidate, func() (err error) {
		rows, err = r.useOnce(ctx, k, statement)
		return err
	})
	return rows, withInitAdvice(err, r.commands)
}

func (r route) useOnce(ctx context.Context, k requestKind, statement func(*link) (string, error)) ([][]byte, error) {
	via, l, err := r.borrow(ctx, k)
	if err != nil {
		return nil, classifyOnce(err)
	}
	if via.pool != r.pool {
		r, statement = via, forSpare(statement)
	}
	replies := make(chan reply, 1)
	readCtx, giveUp := context.WithCancel(r.pool.lifeCtx)
	begun := time.Now()
	// Check this before sending, because during a stall, hanging logins make the caller's pool look full.
	borrowed, is := l.session.(borrowedSession)
	blocksReplacement := is && !borrowed.replaceable()
	r.pool.tasks.start(func() {
		rows, err := r.run(ctx, readCtx, l, k, statement)
		err = r.markDroppedRole(readCtx, l, classifyOnce(err))
		giveUp() // clears a suspicion before put looks at it
		// After these errors, a new link may reach a new primary.
		invalidate := errors.Is(err, errDeadConnection) || errors.Is(err, errReadOnly)
		if invalidate || l.broken() {
			l.failure = err
		} else {
			l.served = !errors.Is(err, driver.ErrUnsent)
		}
		r.pool.put(l, invalidate)
		replies <- reply{rows: rows, err: err}
	})
	select {
	case got := <-replies:
		return got.rows, got.err
	case <-ctx.Done():
		time.AfterFunc(answerWait-time.Since(begun), func() {
			if blocksReplacement {
				giveUp()
				return
			}
			r.pool.suspect(l, func() bool { return readCtx.Err() != nil }, giveUp)
		})
		return nil, classifyOnce(ctx.Err())
	}
}

// run sends one statement on l. It sends nothing once ctx has ended, and reads the answer until readCtx ends.
func (r route) run(ctx, readCtx context.Context, l *link, k requestKind, statement func(*link) (string, error)) ([][]byte, error) {
	if err := r.admission.admit(readCtx, l, k); err != nil {
		return nil, unsent{err}
	}
	if ctx.Err() != nil {
		return nil, unsent{ctx.Err()}
	}
	sql, err := statement(l)
	if err != nil {
		return nil, err
	}
	label := r.admission.newLabel()
	rows, err := r.pool.exchange(readCtx, l, label, sql)
	switch {
	case l.broken():
		r.admission.addOrphan(label)
	case err != nil && strings.Contains(sql, nextTransactionSQL):
		r.rollBack(readCtx, l)
	}
	return rows, err
}

// rollBack ends the transaction that stays open if a timeout or a cancel request strikes after a
// BEGIN. The server would refuse all later requests on l.
func (r route) rollBack(ctx context.Context, l *link) {
	if _, err := l.exchange(ctx, "ROLLBACK"); err != nil {
		r.pool.retire(l)
	}
}

// first returns the value of the first row, or nil.
func first(rows [][]byte) []byte {
	if len(rows) == 0 {
		return nil
	}
	return rows[0]
}
