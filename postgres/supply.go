package postgres

import (
	"context"
	"database/sql"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"example.com/redlock/driver"
)

const (
	// poolSize is how many connections a store uses at most. Batches need no more.
	poolSize = 4
	// idleLimit is how long a connection stays that no claim needs, unless the URL says otherwise.
	idleLimit = 10 * time.Second
)

// supply is the connections of one store. Its pools are all made before the first request.
type supply struct {
	// life ends all requests and logins.
	life   context.Context
	end    context.CancelFunc
	tasks  tasks
	demand demand
	pools  []*pool
}

func newSupply() *supply {
	s := &supply{}
	s.life, s.end = context.WithCancel(context.Background())
	return s
}

func (s *supply) newRoute(from source, t terms) route {
	p := &pool{terms: t, source: from, demand: &s.demand, life: s.life, tasks: &s.tasks}
	s.pools = append(s.pools, p)
	return route{pool: p, census: newCensus(p)}
}

func (s *supply) newHosts() *hosts {
	distrust := func() {
		for _, p := range s.pools {
			p.distrust()
		}
	}
	return &hosts{distrust: distrust, tasks: &s.tasks, systems: make(map[string]string)}
}

// review has the pools go by a demand that has changed.
func (s *supply) review() {
	for _, p := range s.pools {
		p.review()
	}
}

// beside is the terms of one connection beside the main pool.
var beside = terms{size: 1, idle: idleLimit}

// openStore returns a store that makes its own connections.
func openStore(url string, cfg driver.Config) (*store, error) {
	configs, err := parseURLs(url, cfg.TLS)
	if err != nil {
		return nil, err
	}
	s := newSupply()
	main := s.newRoute(dialer{configs[0], s.newHosts()}.dial, termsOf(configs[0]))
	r := routes{main: main, renewals: main, direct: main, second: len(configs) > 1}
	if r.second {
		r.direct = s.newRoute(dialer{configs[1], s.newHosts()}.dial, beside)
	}
	return newStore(nameOf(configs[0]), cfg.Namespace, s, r), nil
}

// termsOf heeds the pool parameters of a URL. pgx's own idle time is for an application, and too long.
func termsOf(c *pgxpool.Config) terms {
	t := terms{size: min(poolSize, int(c.MaxConns)), idle: idleLimit, lifetime: c.MaxConnLifetime, least: int(c.MinConns)}
	if strings.Contains(c.ConnString(), "pool_max_conn_idle_time") {
		t.idle = c.MaxConnIdleTime
	}
	return t
}

func nameOf(c *pgxpool.Config) string {
	return "postgres://" + addressOf(c.ConnConfig) + "/" + c.ConnConfig.Database
}

// poolStore returns a store that borrows from the caller's pool. It renews and listens on a connection
// of its own, so that leases outlast a pool that is exhausted.
func poolStore(pool, direct *pgxpool.Pool, namespace string) *store {
	s := newSupply()
	d := dialer{pool.Config(), s.newHosts()}
	borrow := d.borrowFrom(pool)
	own := s.newRoute(source(d.dial).or(borrow), beside)
	r := routes{main: s.newRoute(borrow, terms{size: min(poolSize, int(d.config.MaxConns))}), renewals: own, direct: own, second: direct != pool}
	if r.second {
		r.direct = s.newRoute(dialer{direct.Config(), s.newHosts()}.dial, beside)
	}
	return newStore(nameOf(d.config), namespace, s, r)
}

// dbStore returns a store that borrows from db. It cannot make a connection, so it keeps one while it
// has claims, unless that would be the application's last.
func dbStore(db *sql.DB, namespace string) (*store, error) {
	guard, err := guardOf(db)
	if err != nil {
		return nil, err
	}
	t := terms{size: poolSize, keeps: true}
	if most := db.Stats().MaxOpenConnections; most > 0 {
		t = terms{size: min(poolSize, max(most-1, 1)), keeps: most > 1}
	}
	s := newSupply()
	main := s.newRoute(borrowFromDB(db, s.newHosts()), t)
	return newStore("postgres (database/sql)", namespace, s, routes{main: main, renewals: main, direct: main, guard: guard}), nil
}

// tasks is a sync.WaitGroup that may get more work while it is waited for.
type tasks struct {
	mu      sync.Mutex // guards what follows
	running int
	// over is closed when running has fallen to 0.
	over chan struct{}
}

func (t *tasks) start(do func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.running == 0 {
		t.over = make(chan struct{})
	}
	t.running++
	go func() {
		defer t.done()
		do()
	}()
}

func (t *tasks) done() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.running--
	if t.running == 0 {
		close(t.over)
	}
}

func (t *tasks) wait(ctx context.Context) {
	t.mu.Lock()
	over := t.over
	t.mu.Unlock()
	if over == nil {
		return
	}
	select {
	case <-over:
	case <-ctx.Done():
	}
}
