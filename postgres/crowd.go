package postgres

import "time"

const (
	// crowdShare is the share of the allowed connections above which Redlock's sessions crowd the server.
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
