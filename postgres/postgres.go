// Package postgres keeps leases in PostgreSQL: a row for each, which expires by the database's
// clock. It has no state in a session, so it works behind PgBouncer in transaction mode.
//
// Open and New return a redlock.Locker. Its Init makes the tables, or Schema has the SQL for them.
// Transact checks a lease and writes in one transaction. README.md says what holds, and when not.
package postgres

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5/pgxpool"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/driver"
)

// Open returns a Locker on the database at url, with a pool of its own. It sends nothing. o may be nil.
//
// The URL begins with postgres:// or postgresql://, and has the parameters of pgxpool.ParseConfig.
// Prisma's are understood, too. Keywords do as well as a URL: "host=db user=app dbname=shop".
// The parameter listen is a second URL, which leads past a pooler: waiters are notified there.
func Open(_ context.Context, url string, o *redlock.Options) (*redlock.Locker, error) {
	cfg, err := driver.Configure(o)
	if err != nil {
		return nil, err
	}
	s, err := openStore(url, cfg)
	if err != nil {
		return nil, err
	}
	return driver.NewLocker(s, cfg)
}

// New returns a Locker on the caller's pool, and never closes that. It sends nothing. o may be nil.
//
// Renewals need a free connection: leases are lost if other work exhausts the pool for long.
// The first waiter takes one connection out of the pool for good, to listen on it.
func New(pool *pgxpool.Pool, o *redlock.Options) (*redlock.Locker, error) {
	return NewListening(pool, pool, o)
}

// NewListening is New for a pool behind a pooler. Waiters are notified on a connection of direct.
func NewListening(pool, direct *pgxpool.Pool, o *redlock.Options) (*redlock.Locker, error) {
	cfg, err := driver.Configure(o)
	switch {
	case err != nil:
		return nil, err
	case pool == nil || direct == nil:
		return nil, badOption("the pool is nil")
	case cfg.TLS != nil:
		return nil, badOption("TLS belongs in the configuration of the pool")
	}
	return driver.NewLocker(newStore(pool, direct, cfg.Namespace, func() {}), cfg)
}

func badOption(text string) error { return fmt.Errorf("redlock: %w: %s", backend.ErrBadOption, text) }
