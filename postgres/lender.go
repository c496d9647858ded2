package postgres

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"example.com/redlock/internal/driver"
)

const (
	// pingSQL returns a row.
	pingSQL = "/* redlock */ SELECT 1"
	// idleHeadStart is how long one idle connection of a *sql.DB has to answer before all of them are probed.
	idleHeadStart = 100 * time.Millisecond
)

// callerPool is the application's connection pool, which was passed to New or NewDB.
type callerPool interface {
	// hasIdle reports whether the next borrower would get an idle connection.
	hasIdle() bool
	// exhausted reports whether the next borrower would have to wait for a connection that is in use.
	exhausted() bool
	// canGrow reports whether the pool may open another connection.
	canGrow() bool
	// canReplace reports whether a borrower can expect another connection without closing the one that it has.
	canReplace() bool
	// canConfirmDead reports whether confirmDead could get a new connection.
	canConfirmDead() bool
	// confirmDead checks a silent connection by sending query on another connection. If the query returns a
	// row and staysSilent returns true, the silent connection is dead. confirmDead then discards idle
	// connections and returns true.
	confirmDead(ctx context.Context, query string, staysSilent func() bool) (dead bool)
}

// lender detects dead connections in the caller's pool, each of which would otherwise make a request time out.
type lender struct {
	callerPool
	// lifeCtx is the poolSet's.
	lifeCtx  context.Context
	watchdog driver.Watchdog
}

// loan is the part that all borrowed sessions have in common.
type loan struct {
	lender *lender
	// received counts the messages from the server, and failed reads too. A request that times out in a
	// pooler's queue also never reaches the server, but mistaking it for a dead connection would discard the
	// connections of a busy application.
	received atomic.Uint64
}

// borrowedSession is a session that embeds a loan.
type borrowedSession interface {
	watch(ctx context.Context, query string) (watched context.Context, stop func())
	replaceable() bool
}

func (l *loan) replaceable() bool { return l.lender.canReplace() }

// watch returns a context that ends with errDeadConnection if nothing is received, although query
// returns a row on another connection.
func (l *loan) watch(ctx context.Context, query string) (watched context.Context, stop func()) {
	if !l.lender.canConfirmDead() {
		return ctx, func() {}
	}
	watched, giveUp := context.WithCancelCause(ctx)
	stopWatching := l.lender.watchdog.Watch(l.lender.lifeCtx, watchedLoan{l, query, giveUp})
	return watched, func() {
		stopWatching()
		giveUp(nil)
	}
}

// watchedLoan is a driver.Watched.
type watchedLoan struct {
	*loan
	query  string
	giveUp context.CancelCauseFunc
}

func (w watchedLoan) Received() uint64 { return w.received.Load() }

func (w watchedLoan) Check(ctx context.Context, staysSilent func() bool) {
	// A borrower that waits for a free connection is silent too.
	queued := func() bool { return w.query == pingSQL && w.lender.exhausted() }
	if !queued() && w.lender.confirmDead(ctx, w.query, func() bool { return !queued() && staysSilent() }) {
		w.giveUp(errDeadConnection)
	}
}

// borrowConn waits up to borrowTimeout for acquire, which takes a connection from the caller's pool.
//
// pgx first pings a connection that has been idle, and closes it if the ping is cancelled. If the pool has room for
// another connection, a slow ping therefore continues in the background, and release returns its connection.
func borrowConn[C any](lifeCtx context.Context, from *lender, acquire func(context.Context) (C, error), release func(C)) (C, error) {
	ctx, cancel := context.WithTimeout(lifeCtx, borrowTimeout)
	defer cancel()
	conn, err := awaitConn(ctx, func() (C, error) {
		if !from.hasIdle() || !from.canGrow() {
			return acquireLive(ctx, from, acquire)
		}
		pingCtx, cancel := context.WithTimeout(lifeCtx, maxSilence)
		defer cancel()
		return acquireLive(pingCtx, from, acquire)
	}, release)
	if err != nil && ctx.Err() != nil {
		err = fmt.Errorf("the pool provided no connection within %v: %w", borrowTimeout, err)
	}
	return conn, err
}

// awaitConn waits for acquire until ctx ends. It releases a connection that arrives later.
func awaitConn[C any](ctx context.Context, acquire func() (C, error), release func(C)) (none C, _ error) {
	type result struct {
		conn C
		err  error
	}
	results := make(chan result)
	go func() {
		conn, err := acquire()
		select {
		case results <- result{conn, err}:
		case <-ctx.Done():
			if err == nil {
				release(conn)
			}
		}
	}()
	select {
	case r := <-results:
		return r.conn, r.err
	case <-ctx.Done():
		return none, ctx.Err()
	}
}

// acquireLive calls acquire. If the ping of a dead connection blocks acquire, it is cancelled and called again.
func acquireLive[C any](ctx context.Context, from *lender, acquire func(context.Context) (C, error)) (C, error) {
	for {
		pending := loan{lender: from}
		watched, stop := ctx, func() {}
		if from.hasIdle() {
			watched, stop = pending.watch(ctx, pingSQL)
		}
		conn, err := acquire(watched)
		pending.received.Add(1)
		stop()
		if err == nil || !errors.Is(context.Cause(watched), errDeadConnection) {
			return conn, err
		}
	}
}

// pgxPool is the callerPool of New.
type pgxPool struct {
	*pgxpool.Pool
	// dial opens a connection outside the pool.
	dial func() (session, error)
}

func (p pgxPool) hasIdle() bool        { return p.Stat().IdleConns() > 0 }
func (p pgxPool) canConfirmDead() bool { return true }
func (p pgxPool) canReplace() bool     { return p.Stat().MaxConns() > 1 }

func (p pgxPool) canGrow() bool {
	s := p.Stat()
	return s.TotalConns() < s.MaxConns()
}

func (p pgxPool) exhausted() bool {
	s := p.Stat()
	return s.IdleConns() == 0 && s.TotalConns() >= s.MaxConns()
}

func (p pgxPool) confirmDead(ctx context.Context, query string, staysSilent func() bool) bool {
	fresh, err := p.dial()
	if err != nil {
		return false
	}
	rows, err := fresh.exchange(ctx, query)
	fresh.end(true)
	dead := err == nil && len(rows) > 0 && staysSilent()
	if dead && p.hasIdle() {
		p.Reset() // connections in use keep working until they are released
	}
	return dead
}

// sqlPool is the callerPool of NewDB.
type sqlPool struct{ *sql.DB }

func (p sqlPool) hasIdle() bool        { return p.Stats().Idle > 0 }
func (p sqlPool) exhausted() bool      { return !p.hasIdle() && !p.canGrow() }
func (p sqlPool) canConfirmDead() bool { return p.canGrow() }
func (p sqlPool) canReplace() bool     { return !p.exhausted() }

func (p sqlPool) canGrow() bool {
	s := p.Stats()
	return s.MaxOpenConnections == 0 || s.OpenConnections < s.MaxOpenConnections
}

// confirmDead may have to probe all idle connections, because a *sql.DB hides its connector, and opens a
// new connection only when none is idle. It discards only the connections that do not answer.
func (p sqlPool) confirmDead(ctx context.Context, query string, staysSilent func() bool) (dead bool) {
	ctx, discardSilent := context.WithCancel(ctx)
	defer discardSilent()
	var verdict sync.Once
	replied := make(chan struct{})
	signal := sync.OnceFunc(func() { close(replied) })
	ask := func() {
		rows, err := p.ask(ctx, query)
		signal()
		if err != nil {
			return
		}
		verdict.Do(func() {
			dead = len(rows) > 0 && staysSilent()
			if dead {
				discardSilent()
			}
		})
	}
	var asking sync.WaitGroup
	firstIsNew := !p.hasIdle()
	asking.Go(ask)
	if !firstIsNew {
		select {
		case <-replied:
		case <-time.After(idleHeadStart):
			for range p.Stats().Idle + 1 {
				asking.Go(ask)
			}
		}
	}
	asking.Wait()
	return dead
}

// ask sends query on the pool's next connection, and discards that connection if ctx ends first.
func (p sqlPool) ask(ctx context.Context, query string) ([][]byte, error) {
	conn, err := dbConn(ctx, p.DB)
	if err != nil {
		return nil, err
	}
	s := &dbSession{conn: conn}
	rows, err := s.exchange(ctx, query)
	s.end(s.broken())
	return rows, err
}
