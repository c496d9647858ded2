package postgres

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"example.com/redlock/driver"
)

// openStore returns a store that owns its pools.
func openStore(url string, cfg driver.Config) (*store, error) {
	configs, err := parseURLs(url, cfg.TLS)
	if err != nil {
		return nil, err
	}
	var pools []*pgxpool.Pool
	closePools := func() {
		for _, pool := range pools {
			pool.Close()
		}
	}
	for _, config := range configs {
		config.ShouldPing = isDead
		pool, err := pgxpool.NewWithConfig(context.Background(), config)
		if err != nil {
			closePools()
			return nil, badOption(err.Error())
		}
		pools = append(pools, pool)
	}
	return newStore(pools[0], pools[len(pools)-1], cfg.Namespace, closePools), nil
}

// isDead pings a connection that was idle, in the pool's stead: see exchange. The pool's own ping
// then finds a dead one closed, and takes another.
func isDead(ctx context.Context, p pgxpool.ShouldPingParams) bool {
	if p.IdleDuration > time.Second {
		_, _ = exchange(ctx, p.Conn, ";")
	}
	return p.Conn.IsClosed()
}
