package postgres

import (
	"context"
	"fmt"
	"time"
)

// The connections of the caller's pool may all belong to transactions that wait for a lock. None of them is then ever
// returned, unless the store can do without the pool.

// borrow waits for a link, and returns the route that it belongs to. That is r.spare if r is starved,
// and the spare is the first to have a free link.
func (r route) borrow(ctx context.Context, k requestKind) (route, *link, error) {
	if r.spare == nil {
		l, err := r.pool.borrow(ctx, k == kindRenewal)
		return r, l, r.explainFullPool(err)
	}
	race, stop := context.WithCancel(ctx)
	defer stop()
	fromSpare := make(chan *link, 1)
	go func() {
		l := r.borrowSpare(race)
		fromSpare <- l
		if l != nil {
			stop()
		}
	}()
	l, err := r.pool.borrow(race, false)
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
func (r route) borrowSpare(ctx context.Context) *link {
	for !r.starved() { // the application may take the last connection after this check
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(shareWait):
		}
	}
	l, _ := r.spare.pool.borrow(ctx, false) // the request still waits for the caller's pool
	return l
}

// withoutSpare returns d for a statement that may take seconds, and so must not hold up the renewals on the spare.
func (d database) withoutSpare() database {
	d.route.spare = nil
	return d
}

// explainFullPool adds the likely cause to the error of a request that has waited in vain.
func (r route) explainFullPool(err error) error {
	if err == nil || !r.starved() {
		return err
	}
	return fmt.Errorf("%w; your pool is full, perhaps of transactions that wait for a lock", err)
}

// starved reports whether the application has all connections of its pool. A link of r would serve the waiting
// requests before it goes back.
func (r route) starved() bool {
	if r.allInUse == nil || !r.allInUse() {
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
