package postgres

import (
	"context"
	"sync/atomic"
	"time"

	"example.com/redlock/driver"
)

const (
	// The server counts as crowded if Redlock's sessions use more than crowdShare of the allowed connections.
	crowdShare = 0.25
	// serviceShare replaces crowdShare for the waiters of a store that has waited before. Such a store most likely
	// belongs to a service, whose lock loses much of its capacity if each hand-over needs a login. It still needs a
	// limit, or hundreds of workers that take one lock in a loop would fill the server.
	serviceShare = 0.5
	// crowdedIdleTimeout is how long a connection stays open after a try, if the pool saves connections.
	crowdedIdleTimeout = 20 * time.Millisecond
)

// usage says how many sessions all clients of Redlock have, and how many the server allows.
type usage struct {
	sessions, allowed int
	// pooled means that the sessions belong to a pooler, so closing a connection would free none.
	pooled bool
}

// usesMoreThan reports whether Redlock had more than the given share of the allowed connections at the latest count.
func (p *pool) usesMoreThan(share float64) bool {
	u := p.usage.Load()
	return u != nil && !u.pooled && float64(u.sessions) > share*float64(u.allowed)
}

// savesConnections reports whether the store's only claim is a waiter, and the server has no connection to spare for
// it. The pool then closes its connection between two tries.
func (p *pool) savesConnections() bool {
	share := crowdShare
	if p.demand.totalWaits.Load() > 1 {
		share = serviceShare
	}
	return p.usesMoreThan(share) && p.demand.claims.Load() == 1 && p.demand.waiters.Load() == 1
}

// crowdedWaiter returns the store's only claim if it is waiting for name and reconnects for each try.
// Otherwise it returns nil.
func (s *store) crowdedWaiter(name string) *claim {
	if !s.route.pool.savesConnections() {
		return nil
	}
	for _, value := range s.openClaims.Range {
		if c := value.(*claim); c.request.Name == name {
			return c
		}
	}
	return nil
}

// peekPacer limits a crowdedWaiter's calls of Peek to the rate of its tries. At a semaphore's usual
// polling rate, the connection would never be idle for long enough to be closed.
type peekPacer struct {
	// pause is the time.Duration between the waiter's tries.
	pause atomic.Int64
	// last is when the latest peek ended. It is nil before the first.
	last atomic.Pointer[time.Time]
	// waitEnded is signalled by stop. It has a buffer of one.
	waitEnded chan struct{}
}

// wait blocks until the next peek is due, stop is called or ctx is done. It uses at most half of the
// time until ctx's deadline, and leaves the rest for the request.
func (p *peekPacer) wait(ctx context.Context) {
	last := p.last.Load()
	if last == nil {
		return
	}
	pause := time.Duration(p.pause.Load()) - time.Since(*last)
	if deadline, ok := ctx.Deadline(); ok {
		pause = min(pause, time.Until(deadline)/2)
	}
	leaveQueue := driver.Queued(ctx)
	defer leaveQueue()
	select {
	case <-time.After(pause):
	case <-p.waitEnded:
	case <-ctx.Done():
	}
}

// done records the end of a peek.
func (p *peekPacer) done() { p.last.Store(new(time.Now())) }

// stop ends the current pause, so that a waiter whose turn has come finds its slot without delay.
func (p *peekPacer) stop() {
	select {
	case p.waitEnded <- struct{}{}:
	default:
	}
}
