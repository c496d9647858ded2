package postgres

import (
	"context"
	"crypto/rand"
	"net"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"example.com/redlock/backend"
	"example.com/redlock/driver"
)

// store is the driver.Store. The rules are in schema.sql.
type store struct {
	database
	name       string
	listener   *listener
	end        context.CancelFunc // ends life
	closePools func()
	// tries times the sweeps.
	tries atomic.Uint64
}

var _ driver.Mover = (*store)(nil)

func newStore(pool, direct *pgxpool.Pool, namespace string, closePools func()) *store {
	life, end := context.WithCancel(context.Background())
	db, c := database{pool, schemaOf(namespace), life}, pool.Config().ConnConfig
	return &store{
		database: db, listener: &listener{db: db, direct: direct, wakes: make(map[string]func())}, end: end, closePools: closePools,
		name: "postgres://" + net.JoinHostPort(c.Host, strconv.Itoa(int(c.Port))) + "/" + c.Database,
	}
}

func (s *store) Name() string { return s.name }

func (s *store) Limits() backend.Limits {
	const day = 24 * time.Hour
	return backend.Limits{MinTTL: 20 * time.Millisecond, MaxTTL: day, MaxKeep: 7 * day}
}

func (s *store) Claim(r backend.Request, wake func()) driver.Claim {
	c := &claim{store: s, request: r, id: newID()}
	s.listener.add(c.id, wake)
	return c
}

func (s *store) Secret(c driver.Claim) string { return c.(*claim).id }

func (s *store) Adopt(h backend.Handle, r backend.Request, _ func()) driver.Claim {
	return &claim{store: s, request: r, id: newID(), adopts: h.ID}
}

func (s *store) Close(ctx context.Context) error {
	s.end()
	s.listener.wait()
	closed, done := context.WithCancel(ctx)
	go func() { // pgx may take 15 s over a connection that broke
		defer done()
		s.closePools()
	}()
	<-closed.Done()
	return nil
}

// tagBytes is how much of an id stands in notifications. The rest is secret.
const tagBytes = 16

func newID() string { return rand.Text()[:tagBytes] + rand.Text() }
