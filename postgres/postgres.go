package postgres

import (
	"context"
	"database/sql"

	"github.com/jackc/pgx/v5/pgxpool"

	"example.com/redlock"
	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/shared/lockerr"
)

// Open returns a Locker that manages its own connections to the database at url. Open does not contact the
// server. o may be nil.
//
// The URL begins with postgres:// or postgresql://, and accepts the parameters of [pgxpool.ParseConfig], of libpq
// and of Prisma. If it points to a pooler such as PgBouncer, set the parameter listen to a direct URL, so that
// waiters receive notifications. Options.TLS replaces the URL's TLS settings and forbids unencrypted
// connections. If it has no client certificate, the one from sslcert or libpq's other sources still applies.
//
// If a server asks for the plain password on a TCP connection without TLS, calls fail with ErrUnfit, unless you have
// set sslmode=disable or require_auth.
//
// Instead of a URL you can pass keywords, for example "host=db user=app dbname=shop". They must include a
// host, port, user, database or service. Put single quotes around a value that is empty or contains a space
// or "=". Open refuses "user= password=x", because libpq would read the password as the user name.
func Open(ctx context.Context, url string, o *redlock.Options) (*redlock.Locker, error) {
	cfg, err := driver.Configure(o)
	if err != nil {
		return nil, err
	}
	s, err := openStore(url, cfg)
	if err != nil {
		return nil, err
	}
	return newLocker(s, cfg)
}

// New returns a Locker that uses your pool, and never closes the pool. New does not contact the server. o
// may be nil. The pool may come from any constructor of pgxpool, including New2.
//
// The Locker borrows up to three connections, each for one round trip. For renewals and notifications it
// opens one more connection outside the pool, with the pool's configuration and hooks. While other work
// exhausts the pool, locks are also acquired and released on that connection. You can therefore lock inside a
// transaction, provided that the server or pooler has room for one connection more than the pool's size. Keep TTLs at
// a second or more, because a renewal may then wait 100 ms behind a blocked lock. Break, List and Init always wait for the pool.
//
// The extra connection logs in exactly as the pool does. Unlike [Open], it therefore sends a plain password without TLS
// if the pool's sslmode and require_auth allow that, which they do by default.
//
// While the server refuses the extra connection, or BeforeConnect or PasswordProvider fails, renewals borrow from
// the pool too. The pool's MaxConnLifetime does not apply to the extra connection, but acquiring and releasing fail if
// the pool has closed its own connections and cannot log in again.
//
// If a borrowed connection is silent, the Locker briefly opens another to check it, however crowded the
// server is. If the silent connection is dead, the Locker calls
// [pgxpool.Pool.Reset], because the idle connections are probably dead too. The check is skipped while pgx
// is pinging the only free connection of a full pool, because that looks the same as an exhausted pool.
func New(pool *pgxpool.Pool, o *redlock.Options) (*redlock.Locker, error) {
	return NewListening(pool, pool, o)
}

// NewListening is like [New], for a pool that connects through a pooler such as PgBouncer. Waiters receive
// notifications on a connection that is configured like direct, which should bypass the pooler.
func NewListening(pool, direct *pgxpool.Pool, o *redlock.Options) (*redlock.Locker, error) {
	cfg, err := driver.Configure(o)
	switch {
	case err != nil:
		return nil, err
	case pool == nil || direct == nil:
		return nil, lockerr.BadOption("the pool is nil")
	case cfg.TLS != nil || cfg.Authenticator != nil:
		return nil, lockerr.BadOption("configure TLS and credentials on the pool, not in Options.TLS or Options.Authenticator")
	}
	return newLocker(poolStore(pool, direct, cfg), cfg)
}

// NewDB returns a Locker that uses db, and never closes db. NewDB does not contact the server. o may be
// nil.
//
// The driver must be github.com/jackc/pgx/v5/stdlib or github.com/lib/pq. Any other driver, including a
// wrapper, fails with ErrUnsupported. With lib/pq, a server that sets synchronous_standby_names is refused
// with ErrUnfit, because lib/pq hides the warning that a commit has missed the standby. Waiters receive no
// notifications, and poll every 5 to 250 ms.
//
// Set the limits of db before you call NewDB, and allow more connections than you have Lockers. The Locker
// borrows up to four connections, and fewer than SetMaxOpenConns allows. It keeps one while it holds or
// waits for a lock, so leases are renewed even if other work exhausts db. That protection is lost if db
// allows only one connection, which the Locker then borrows for each round trip.
//
// Take a lock before you begin a transaction, not inside it. Otherwise a burst of requests fills db with
// transactions that each wait for one more connection, and all of them time out. [Open] and [New] avoid that with
// connections of their own.
//
// To check a silent connection, the Locker borrows another. If that is silent too, it sends a query on
// every idle connection and on a new one, and closes the connections that do not answer. A full pool cannot
// be checked, so keep SetMaxIdleConns at least two below SetMaxOpenConns.
func NewDB(db *sql.DB, o *redlock.Options) (*redlock.Locker, error) {
	cfg, err := driver.Configure(o)
	switch {
	case err != nil:
		return nil, err
	case db == nil:
		return nil, lockerr.BadOption("the database is nil")
	case cfg.TLS != nil || cfg.Authenticator != nil:
		return nil, lockerr.BadOption("configure TLS and credentials on the sql.DB, not in Options.TLS or Options.Authenticator")
	}
	s, err := dbStore(db, cfg)
	if err != nil {
		return nil, err
	}
	return newLocker(s, cfg)
}

func newLocker(s *store, cfg driver.Config) (*redlock.Locker, error) {
	return driver.NewLocker(s, withStoreSettings(cfg))
}

// withStoreSettings returns cfg with the settings that package driver needs for this store.
func withStoreSettings(cfg driver.Config) driver.Config {
	cfg.Kind = "PostgreSQL"
	cfg.MaxTries = batchSize
	return cfg
}
