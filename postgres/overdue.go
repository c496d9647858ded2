package postgres

import (
	"context"
	"errors"
	"fmt"
)

// maxShareForCheck leaves room on the server even if a stall makes every client open a second connection.
const maxShareForCheck = 0.4

var errDeadConnection = errors.New("the connection is dead: the request has not reached the server")

// neverArrivedSQL returns a row if no session's latest query starts with the given label. It also
// requires its own text to be visible in pg_stat_activity, because every request would appear lost if
// track_activities were off or the user could not see the queries.
const neverArrivedSQL = "/* redlock */ " + beginSQL + `SELECT 1 FROM pg_stat_activity
HAVING bool_or(pid = pg_backend_pid() AND starts_with(query, '/* redlock')) AND NOT bool_or(starts_with(query, '%s'))`

// exchange sends sql on l, prefixed with label. It fails early if l turns out to be dead.
func (p *pool) exchange(ctx context.Context, l *link, label, sql string) ([][]byte, error) {
	switch s := l.session.(type) {
	case *ownSession:
		defer p.watchdog.Watch(p.lifeCtx, sentRequest{p, s, l.generation, label})()
	case borrowedSession:
		var stop func()
		ctx, stop = s.watch(ctx, fmt.Sprintf(neverArrivedSQL, label))
		defer stop()
	}
	rows, err := l.exchange(ctx, label+sql)
	if err != nil && errors.Is(context.Cause(ctx), errDeadConnection) {
		err = errDeadConnection
	}
	return rows, err
}

// sentRequest is a driver.Watched: a request that waits for its answer.
type sentRequest struct {
	pool       *pool
	session    *ownSession
	generation int
	label      string
}

func (r sentRequest) Received() uint64 { return r.session.received.Load() }

// Check asks the server whether it has the request. An answer on a new connection proves nothing by
// itself, because the request may be waiting for a lock, the disk or a standby.
func (r sentRequest) Check(ctx context.Context, staysSilent func() bool) {
	if r.pool.usedShare() > maxShareForCheck {
		return
	}
	// Unlike ctx, lifeCtx lets the comparison of several hosts continue after the login.
	fresh, err := r.pool.source(r.pool.lifeCtx)
	if err != nil {
		return
	}
	rows, err := fresh.exchange(ctx, fmt.Sprintf(neverArrivedSQL, r.label))
	if err != nil || len(rows) == 0 || !staysSilent() {
		fresh.end(fresh.broken())
		return
	}
	r.pool.replace(r.generation, fresh)
	r.session.fail(errDeadConnection)
}
