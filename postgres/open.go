package postgres

import (
	"database/sql"
	"strings"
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
