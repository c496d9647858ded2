package postgres

import (
	"context"
	"crypto/rand"
	"sync/atomic"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/driver"
)

const (
	// renewalBatches lets renewals go on beside one batch that is slow.
	renewalBatches = 2
	// closeWait bounds the wait for connections to end. A driver or a hook may not heed its context.
	closeWait = time.Second
)

// store is the driver.Store. The rules are in schema.sql.
type store struct {
	database
	*supply
	name string
	// renewals is the database's route, unless renewals have a connection apart.
	renewals        route
	changes, renews *driver.Batcher[order, *answer]
	listener        *listener
	// tries times the sweeps.
	tries atomic.Uint64
}

var _ driver.Mover = (*store)(nil)

// routes say where each kind of request goes.
type routes struct {
	main, renewals, direct route
	// second tells that direct was given apart from main. guard is what guardOf returns.
	second bool
	guard  string
}

func newStore(name, namespace string, from *supply, r routes) *store {
	size := r.main.pool.size
	db := database{route: r.main, schema: schemaOf(namespace), opening: begin + r.guard, singles: make(chan struct{}, max(size-2, 1))}
	s := &store{database: db, supply: from, name: name, renewals: r.renewals}
	s.listener = &listener{db: db, direct: r.direct, second: r.second, wakes: make(map[string]func())}
	s.changes = driver.NewBatcher(batchSize, max(size-1, 1), s.sendChanges)
	s.renews = driver.NewBatcher(batchSize, min(renewalBatches, r.renewals.pool.size), s.sendRenewals)
	return s
}

func (s *store) Name() string { return s.name }

func (s *store) Limits() backend.Limits {
	const day = 24 * time.Hour
	return backend.Limits{MinTTL: 20 * time.Millisecond, MaxTTL: day, MaxKeep: 7 * day}
}

func (s *store) newClaim(r backend.Request) *claim {
	s.demand.claims.Add(1)
	return &claim{store: s, request: r, id: newID()}
}

func (s *store) Claim(r backend.Request, wake func()) driver.Claim {
	c := s.newClaim(r)
	s.listener.add(c.id, wake)
	return c
}

func (s *store) Secret(c driver.Claim) string { return c.(*claim).id }

func (s *store) Adopt(h backend.Handle, r backend.Request, _ func()) driver.Claim {
	c := s.newClaim(r)
	c.adopts = h.ID
	return c
}

func (s *store) Close(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, closeWait)
	defer cancel()
	s.end()
	s.review()
	s.tasks.wait(ctx)
	return nil
}

// tagBytes is how much of an id stands in notifications. The rest is secret.
const tagBytes = 16

func newID() string { return rand.Text()[:tagBytes] + rand.Text() }
