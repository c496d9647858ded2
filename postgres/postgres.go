// Package postgres keeps leases in PostgreSQL: a row for each, which expires by the database's
// clock. It has no state in a session, so it works behind PgBouncer in transaction mode.
//
// Open, New and NewDB return a redlock.Locker. Its Init makes the tables, or Schema has the SQL for them.
// Transact checks a lease and writes in one transaction. README.md says what holds, and when not.
//
// # Files
//
// The rules of the lock are SQL functions in schema.sql. Package driver does the waiting, the retries and
// the renewal. The code here gets each request to the server: a claim adds an operation to a batch, and
// the batch goes through a route, which borrows a connection from a pool.
//
//	The API
//	  postgres.go      Open, New and NewDB
//	  transact.go      Transact and Do; transact_sql.go has them for database/sql
//	  schema.go        Schema, and the name of a namespace's schema
//	The lock
//	  store.go         the driver.Store
//	  claim.go         the driver.Claim: Try, Renew and Drop; how often a waiter polls
//	  batch.go         many operations in one round trip; batches of renewals
//	  change.go        batches of tries, drops and keeps, which lock their names
//	  heartbeat.go     batches for the waiters far back in a queue, which lock no name
//	  listener.go      notifications, which wake waiters
//	  database.go      the text of statements; requests outside a batch
//	  errors.go        which errors of the server are final
//	Connections
//	  open.go          which pools each kind of Locker has
//	  poolset.go       the pools of one store, and their shared state
//	  pool.go          when connections are opened, lent and closed
//	  route.go         one request on a borrowed connection
//	  admission.go     the limit on requests that pile up on the server
//	  source.go        dialling, and borrowing from a pgx pool; sqldb.go borrows from a *sql.DB
//	  hosts.go         the search for the one primary among several hosts
//	  login.go         the choice among the addresses of one host
//	  overdue.go       the check whether a silent connection is dead; lender.go checks borrowed ones
//	  wire.go          the simple query protocol
//	  tasks.go         the goroutines that Close waits for
//	  url.go           from a URL to pgx's configuration, with dsn.go for the syntax and prisma.go for Prisma's
//	Administration
//	  admin.go         Inspect, List and Break
//	  pins.go          leases that an open transaction keeps
//	  fitness.go       Nodes and Init
//	  revision.go      the comparison of the installed functions with schema.sql
//	  doctor.go        Doctor
package postgres

import (
	"context"
	"database/sql"

	"github.com/jackc/pgx/v5/pgxpool"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/driver"
)

// Open returns a Locker on the database at url, with connections of its own. It sends nothing. o may be nil.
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
	return newLocker(s, cfg)
}

// New returns a Locker on the caller's pool, and never closes that. It sends nothing. o may be nil.
//
// It borrows up to three connections, each for one round trip. To renew and to listen it makes one
// more, with the pool's configuration and hooks. So leases stay while other work exhausts the pool.
//
// If a borrowed connection is silent, the Locker briefly opens another to check it. If the connection
// turns out to be dead, the Locker calls pool.Reset, because the idle ones are probably dead too.
func New(pool *pgxpool.Pool, o *redlock.Options) (*redlock.Locker, error) {
	return NewListening(pool, pool, o)
}

// NewListening is New for a pool behind a pooler. Waiters are notified on a connection with the
// configuration of direct.
func NewListening(pool, direct *pgxpool.Pool, o *redlock.Options) (*redlock.Locker, error) {
	cfg, err := driver.Configure(o)
	switch {
	case err != nil:
		return nil, err
	case pool == nil || direct == nil:
		return nil, backend.BadOption("the pool is nil")
	case cfg.TLS != nil:
		return nil, backend.BadOption("TLS belongs in the configuration of the pool")
	}
	return newLocker(poolStore(pool, direct, cfg), cfg)
}

// NewDB returns a Locker on the caller's database, and never closes that. It sends nothing. o may be nil.
//
// The driver is github.com/jackc/pgx/v5/stdlib or github.com/lib/pq, and any other is ErrUnsupported.
// With lib/pq a server that has a synchronous standby is ErrUnfit. Waiters poll.
//
// The Locker borrows up to four connections, and fewer than SetMaxOpenConns allows at this moment.
// It keeps one while it holds or awaits a lease, so leases stay while other work exhausts db. If only
// one is allowed, it borrows that for each round trip. To check a connection that is silent, it may
// briefly borrow all idle connections and a new one.
func NewDB(db *sql.DB, o *redlock.Options) (*redlock.Locker, error) {
	cfg, err := driver.Configure(o)
	switch {
	case err != nil:
		return nil, err
	case db == nil:
		return nil, backend.BadOption("the database is nil")
	case cfg.TLS != nil:
		return nil, backend.BadOption("TLS belongs in the configuration of the database")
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
