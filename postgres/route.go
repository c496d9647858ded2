package postgres

import (
	"context"
	"errors"
	"strings"
	"time"
)

// kind is what a request is for.
type kind int

const (
	// inquiry changes no lease that is in force. It is sent also while a standby is down.
	inquiry kind = iota
	// change takes, moves, breaks or ends a lease or a place.
	change
	// renewal goes before all others.
	renewal
)

// answerWait is how long a request has for its answer even if nobody wants that any more. So a
// caller's short deadline costs no connection.
const answerWait = time.Second

// route sends requests through one pool.
type route struct {
	pool   *pool
	census *census
}

// request returns the first value of each row that sql returns.
func (r route) request(ctx context.Context, k kind, sql string) ([][]byte, error) {
	return r.use(ctx, k, func(*link) (string, error) { return sql, nil })
}

// use is request for a statement that depends on the link. Its errors are classified.
func (r route) use(ctx context.Context, k kind, statement func(*link) (string, error)) ([][]byte, error) {
	l, err := r.pool.take(ctx, k == renewal)
	if err != nil {
		return nil, judge(err)
	}
	replies := make(chan reply, 1)
	awaited, giveUp := context.WithCancel(r.pool.life)
	begun := time.Now()
	r.pool.tasks.start(func() {
		defer giveUp()
		rows, err := r.run(ctx, awaited, l, k, statement)
		err = judge(err)
		r.pool.giveBack(l, l.broken() || errors.Is(err, errReadOnly)) // the next may reach a new primary
		replies <- reply{rows: rows, refusal: err}
	})
	select {
	case got := <-replies:
		return got.rows, got.refusal
	case <-ctx.Done():
		time.AfterFunc(answerWait-time.Since(begun), giveUp)
		return nil, judge(ctx.Err())
	}
}

// run sends nothing more once ctx has ended, and reads until awaited ends.
func (r route) run(ctx, awaited context.Context, l *link, k kind, statement func(*link) (string, error)) ([][]byte, error) {
	if err := r.census.admit(awaited, l, k); err != nil {
		return nil, unsent{err}
	}
	if ctx.Err() != nil {
		return nil, unsent{ctx.Err()}
	}
	sql, err := statement(l)
	if err != nil {
		return nil, err
	}
	label := r.census.label()
	rows, err := l.exchange(awaited, label+sql)
	switch {
	case l.broken():
		r.census.orphan(label)
	case err != nil && strings.Contains(sql, nextTransaction):
		r.rollBack(awaited, l)
	}
	return rows, err
}

// rollBack ends the transaction that stays open if a timeout or a cancel request strikes after a
// BEGIN. The server would refuse all later requests on l.
func (r route) rollBack(ctx context.Context, l *link) {
	if _, err := l.exchange(ctx, "ROLLBACK"); err != nil {
		r.pool.distrust()
	}
}

// first returns the value of the first row, or nil.
func first(rows [][]byte) []byte {
	if len(rows) == 0 {
		return nil
	}
	return rows[0]
}
