package postgres

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"time"
)

// The connections of the caller's pool may all belong to transactions that wait for a lock. None of them is then ever
// returned, unless the store can do without the pool.

// spareTimeoutSQL is the limit for the statements that borrow the spare, because renewals wait behind them. A change
// that is cancelled is sent again.
const spareTimeoutSQL = "SET LOCAL statement_timeout = 100; "

var spareTimeouts = strings.NewReplacer(shortTimeoutSQL, spareTimeoutSQL, defaultTimeoutSQL, spareTimeoutSQL)

// forSpare returns statement with the spare's timeout in place of its own.
func forSpare(statement func(*link) (string, error)) func(*link) (string, error) {
	return func(l *link) (string, error) {
		sql, err := statement(l)
		return spareTimeouts.Replace(sql), err
	}
}

// borrow waits for a link, and returns the route that it belongs to. That is r.spare if r is starved,
// and the spare is the first to have a free link.
func (r route) borrow(ctx context.Context, k requestKind) (route, *link, error) {
	if r.starved() {
		defer r.shortage.begin()()
	}
	if r.spare == nil {
		l, err := r.pool.borrow(ctx, k)
		return r, l, err
	}
	race, stop := context.WithCancel(ctx)
	defer stop()
	fromSpare := make(chan *link, 1)
	go func() {
		l := r.borrowSpare(race, k)
		fromSpare <- l
		if l != nil {
			stop()
		}
	}()
	l, err := r.pool.borrow(race, k)
	stop()
	spare := <-fromSpare
	switch {
	case err == nil:
		if spare != nil {
			r.spare.pool.put(spare, false)
		}
		return r, l, nil
	case spare != nil:
		return *r.spare, spare, nil
	case r.starved(): // borrowTimeout has passed, perhaps just after this request arrived
		return r.spare.borrow(ctx, k)
	}
	return r, nil, err
}

// borrowSpare waits until r is starved, and then for a link of the spare. It returns nil if that fails.
func (r route) borrowSpare(ctx context.Context, k requestKind) *link {
	for !r.starved() { // the application may take the last connection after this check
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(shareWait):
		}
	}
	l, _ := r.spare.pool.borrow(ctx, k) // the request still waits for the caller's pool
	return l
}

// withoutSpare returns d for a statement that may take seconds, and so must not hold up the renewals on the spare.
func (d database) withoutSpare() database {
	if d.route.spare != nil {
		d.route.spare, d.singles = nil, d.slowSingles
	}
	return d
}

// starved reports whether the application has all connections of its pool. A link of r would serve the waiting
// requests before it goes back.
func (r route) starved() bool {
	if r.shortage == nil || !r.shortage.allInUse() {
		return false
	}
	r.pool.mu.Lock()
	defer r.pool.mu.Unlock()
	return r.pool.links == 0
}

// allInUse differs from exhausted in that a login does not count. On a full server, the spare could take its place.
func (p pgxPool) allInUse() bool {
	s := p.Stat()
	return s.AcquiredConns() >= s.MaxConns()
}

// shortage follows the requests that have found the caller's pool full.
type shortage struct {
	// allInUse reports whether the pool has no connection to lend.
	allInUse func() bool
	waiting  atomic.Int64
	endedAt  atomic.Pointer[time.Time]
}

func (s *shortage) begin() (end func()) {
	s.waiting.Add(1)
	return func() {
		s.endedAt.Store(new(time.Now()))
		s.waiting.Add(-1)
	}
}

var errPoolFull = errors.New("your pool is full, perhaps of transactions that wait for a lock")

// Hindrance gives package driver a likely reason why a call has timed out, or nil. A shortage that has just ended
// counts too, because the deadline that ends the call also rolls back its transaction.
func (s *store) Hindrance() error {
	short := s.route.shortage
	if short == nil {
		return nil
	}
	if short.waiting.Load() > 0 {
		return errPoolFull
	}
	if ended := short.endedAt.Load(); ended != nil && time.Since(*ended) < answerWait {
		return errPoolFull
	}
	return nil
}
