package postgres

import (
	"database/sql"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/shared/random"
)

const (
	// poolSize is the maximum size of a store's main pool. Batching makes more connections unnecessary.
	poolSize = 4
	// defaultIdleTimeout is how long an unneeded connection stays open, unless the URL sets
	// pool_max_conn_idle_time.
	defaultIdleTimeout = 10 * time.Second
)

// extraPoolLimits configures the single-connection pools that some stores use for renewals or LISTEN.
var extraPoolLimits = poolLimits{size: 1, idleTimeout: defaultIdleTimeout}

// openStore returns a store that makes its own connections.
func openStore(url string, cfg driver.Config) (*store, error) {
	configs, err := parseURLs(url, cfg.TLS)
	if err != nil {
		return nil, err
	}
	s := newPoolSet()
	main := s.newURLRoute(configs[0], newNetwork(configs[0].ConnConfig).login, newAuthenticator(cfg, url, configs, 0), poolLimitsOf(configs[0]))
	r := routes{main: main, renewals: main, direct: main, separateDirect: len(configs) > 1}
	if r.separateDirect {
		login := guardInheritedPassword(newNetwork(configs[1].ConnConfig).login, configs[0].ConnConfig, configs[1].ConnConfig, cfg.Logger)
		r.direct = s.newURLRoute(configs[1], login, newAuthenticator(cfg, configs[1].ConnString(), configs, 1), extraPoolLimits)
	}
	return newStore(nameOf(configs[0]), cfg, s, r), nil
}

// poolLimitsOf applies the pool parameters of a URL. pgx's default idle time is meant for an application, and is
// too long here.
func poolLimitsOf(c *pgxpool.Config) poolLimits {
	t := poolLimits{size: min(poolSize, int(c.MaxConns)), idleTimeout: defaultIdleTimeout, lifetime: c.MaxConnLifetime, minConns: int(c.MinConns)}
	if strings.Contains(c.ConnString(), "pool_max_conn_idle_time") {
		t.idleTimeout = c.MaxConnIdleTime
	}
	// A replacement briefly needs a second connection, so Lockers that start together must not all need it at once.
	if spread := t.lifetime / 10; spread > 0 {
		t.lifetime -= random.N(spread)
	}
	return t
}

func nameOf(c *pgxpool.Config) string {
	host := split(c.ConnConfig)[0]
	return "postgres://" + addressOf(host) + "/" + host.Database
}

// poolStore returns a store that borrows from the caller's pool. It renews and listens on a dedicated
// connection, which also takes the other requests while the caller's pool is exhausted.
func poolStore(pool, direct *pgxpool.Pool, cfg driver.Config) *store {
	s := newPoolSet()
	d := dialer{pool.Config(), s.newHosts(loginAsCaller)}
	borrow := d.borrowFrom(s.lifeCtx, pool)
	own := s.newRoute(source(d.dial).or(borrow), extraPoolLimits)
	r := routes{main: s.newRoute(borrow, poolLimits{size: min(poolSize, int(d.config.MaxConns))}), renewals: own, direct: own, separateDirect: direct != pool}
	r.main.shortage, r.main.spare = &shortage{allInUse: pgxPool{Pool: pool}.allInUse}, &own
	if r.separateDirect {
		r.direct = s.newRoute(dialer{direct.Config(), s.newHosts(loginAsCaller)}.dial, extraPoolLimits)
	}
	return newStore(nameOf(d.config), cfg, s, r)
}

// dbStore returns a store that borrows from db. It cannot open its own connections, so it keeps one
// borrowed connection while it has claims, unless db allows only one.
func dbStore(db *sql.DB, cfg driver.Config) (*store, error) {
	guard, err := guardOf(db)
	if err != nil {
		return nil, err
	}
	t := poolLimits{size: poolSize, keepsLast: true}
	if most := db.Stats().MaxOpenConnections; most > 0 {
		t = poolLimits{size: min(poolSize, max(most-1, 1)), keepsLast: most > 1}
	}
	s := newPoolSet()
	main := s.newRoute(borrowFromDB(s.lifeCtx, db, s.newHosts(loginAsCaller)), t)
	main.shortage = &shortage{allInUse: sqlPool{db}.exhausted}
	return newStore("postgres (database/sql)", cfg, s, routes{main: main, renewals: main, direct: main, guard: guard}), nil
}
