//go:build linux

package advisory

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"example.com/redlock"
	"example.com/redlock/internal/testutil/leftover"
	"example.com/redlock/postgres"
)

// kind is a kind of lock. Each has a database of that name, so that it also has its own pool in PgBouncer.
type kind string

const (
	lease       kind = "lease"
	session     kind = "session"
	transaction kind = "transaction"
)

var kinds = []kind{lease, session, transaction}

const (
	// ttl is Redlock's default.
	ttl = 10 * time.Second
	// wait is how long a client waits for the lock. A lease that outlasts it must have been renewed.
	wait = ttl * 3 / 2

	namespace = "redlock"
	// change stands for the holder's work in the database.
	change = "CREATE TABLE work ()"
	// lockNotAvailable is the SQLSTATE of a wait that lock_timeout has ended.
	lockNotAvailable = "55P03"
)

// client is one user of a lock.
type client interface {
	// acquire reports whether it got the lock within the wait.
	acquire(ctx context.Context) (bool, error)
	// deadline is the time before which the lock must not pass to another client. It is zero if there is no such promise.
	deadline() time.Time
	// told reports whether the client knows that it has lost the lock, without asking the server.
	told() bool
	// write commits a change in the safest way that the lock offers.
	write(ctx context.Context) error
	close(ctx context.Context) error
}

// open connects to the kind's database. server is a URL that lacks only the name of the database.
func (k kind) open(ctx context.Context, server string) (client, error) {
	url := server + string(k)
	if k == lease {
		locker, err := postgres.Open(ctx, url, &redlock.Options{Namespace: namespace, TTL: ttl, Logger: slog.New(slog.DiscardHandler)})
		return &leaseClient{url: url, locker: locker}, err
	}
	conn, err := pgx.Connect(ctx, url)
	if k == session {
		return advisoryClient{conn: conn, function: "pg_advisory_lock"}, err
	}
	return advisoryClient{conn: conn, function: "pg_advisory_xact_lock", begin: "BEGIN;", commit: ";COMMIT"}, err
}

type leaseClient struct {
	url    string
	locker *redlock.Locker
	lease  *redlock.Lease
}

func (c *leaseClient) acquire(ctx context.Context) (bool, error) {
	_, err := c.locker.Init(ctx, &redlock.InitOptions{Force: true})
	if err != nil {
		return false, err
	}
	c.lease, err = c.locker.Acquire(ctx, "job", &redlock.AcquireOptions{Wait: wait})
	if errors.Is(err, redlock.ErrHeld) {
		return false, nil
	}
	return err == nil, err
}

func (c *leaseClient) deadline() time.Time { return c.lease.Deadline() }

// told gives the lease's timer time to fire, because the process may only just have been thawed.
func (c *leaseClient) told() bool {
	select {
	case <-c.lease.Context().Done():
		return true
	case <-time.After(2 * time.Second):
		return false
	}
}

func (c *leaseClient) write(ctx context.Context) error {
	pool, err := pgxpool.New(ctx, c.url)
	if err != nil {
		return err
	}
	defer pool.Close()
	return postgres.Transact(ctx, pool, namespace, c.lease, func(tx pgx.Tx) error {
		_, err := tx.Exec(ctx, change)
		return err
	})
}

func (c *leaseClient) close(ctx context.Context) error { return leftover.Close(ctx, c.locker) }

// advisoryClient sends statements without arguments, which pgx does not prepare. Prepared statements would
// fail behind an older PgBouncer, and hide what happens to the lock.
type advisoryClient struct {
	conn                    *pgx.Conn
	function, begin, commit string
}

func (c advisoryClient) acquire(ctx context.Context) (bool, error) {
	_, err := c.conn.Exec(ctx, fmt.Sprintf("%s SET LOCAL lock_timeout = %d; SELECT %s(1)", c.begin, wait.Milliseconds(), c.function))
	if refusal, ok := errors.AsType[*pgconn.PgError](err); ok && refusal.Code == lockNotAvailable {
		return false, nil
	}
	return err == nil, err
}

func (advisoryClient) deadline() time.Time { return time.Time{} }

func (c advisoryClient) told() bool { return c.conn.IsClosed() }

func (c advisoryClient) write(ctx context.Context) error {
	_, err := c.conn.Exec(ctx, change+c.commit)
	return err
}

func (c advisoryClient) close(ctx context.Context) error { return c.conn.Close(ctx) }
