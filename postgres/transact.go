package postgres

import (
	"context"
	"encoding/hex"
	"fmt"

	"github.com/jackc/pgx/v5"

	"example.com/redlock"
	"example.com/redlock/driver"
)

// Beginner is a *pgxpool.Pool, a *pgx.Conn or a pgx.Tx.
type Beginner interface {
	Begin(ctx context.Context) (pgx.Tx, error)
}

// Transact runs write in a transaction that has checked the lease, and commits if write returns
// nil. No successor gets the name before the transaction has ended, even if the lease expires, or
// is released or broken. The lease is renewed meanwhile. If the database does not have the lease,
// write is not called and the error is ErrLost.
//
// db leads to the Locker's database. namespace must be that of its Options: an empty one is "redlock",
// whatever the Locker has. If db is a transaction, its snapshot must be younger than the Acquire and
// than a TTL. If Transact returns nil, the guarantee then lasts until that one ends. A shared lease
// keeps out no other reader.
//
// A frozen holder does not have the name for ever. The server ends a transaction that is idle or
// leaves a result unread for the lease's TTL, or sooner if its own limits are shorter. A break
// with BreakOptions.Now ends it, too. README.md has the details.
func Transact(ctx context.Context, db Beginner, namespace string, lease *redlock.Lease, write func(pgx.Tx) error) error {
	p, err := newPin(namespace, lease)
	if err != nil {
		return err
	}
	return pgx.BeginFunc(ctx, db, func(tx pgx.Tx) error {
		if err := p.check(tx.QueryRow(ctx, p.sql, pgx.QueryExecModeExec, p.name(), p.token())); err != nil {
			return err
		}
		return write(tx)
	})
}

// Do waits for name, runs write under its lease as Transact does, and releases it. Unlike with
// Locker.Do, a transaction that was committed gives nil, whatever has become of the lease: nobody
// else had the name before the commit. A lease whose release fails ends with its TTL.
func Do(ctx context.Context, lk *redlock.Locker, db Beginner, namespace, name string, write func(pgx.Tx) error) error {
	return do(ctx, lk, name, func(lease *redlock.Lease) error { return Transact(ctx, db, namespace, lease, write) })
}

func do(ctx context.Context, lk *redlock.Locker, name string, transact func(*redlock.Lease) error) error {
	committed := false
	err := lk.Do(ctx, name, nil, func(_ context.Context, lease *redlock.Lease) error {
		err := transact(lease)
		committed = err == nil
		return err
	})
	if committed {
		return nil
	}
	return err
}

// pinSQL calls pin, and does what that function leaves undone in revisions 0 and 1.
const pinSQL = `SELECT held, CASE WHEN held THEN (
  SELECT concat(pg_try_advisory_xact_lock_shared(` + pinKey + `),
    set_config('idle_in_transaction_session_timeout', ms::text, true),
    set_config('tcp_user_timeout', least(ms, nullif(current_setting('tcp_user_timeout'), '0')::integer)::text, true))
  FROM (
    SELECT ceil(1000 * extract(epoch FROM
      least(expires - renewed, nullif(current_setting('idle_in_transaction_session_timeout'), '0')::interval)))::integer AS ms
    FROM @.leases WHERE name = lease.name AND token = lease.token AND state = 'held' LIMIT 1) AS shorter) END
FROM (SELECT decode($1::text, 'hex') AS name, $2::bigint AS token) AS lease, @.pin(name, token) AS held`

// pin is the statement that checks a lease. Its arguments are name and token.
type pin struct {
	sql, namespace string
	lease          *redlock.Lease
}

func newPin(namespace string, lease *redlock.Lease) (pin, error) {
	cfg, err := driver.Configure(&redlock.Options{Namespace: namespace})
	return pin{schemaOf(cfg.Namespace).expand(pinSQL), cfg.Namespace, lease}, err
}

// name is in hexadecimal, because drivers differ in how they send bytes.
func (p pin) name() string { return hex.EncodeToString([]byte(p.lease.Name())) }

func (p pin) token() int64 { return int64(p.lease.Token()) }

// check reads the statement's row, which may also be a *sql.Row.
func (p pin) check(row pgx.Row) error {
	var held bool
	var effects *string
	err := classify(row.Scan(&held, &effects))
	if err == nil && !held {
		err = errEnded
	}
	if err != nil {
		return fmt.Errorf("redlock: transact %q in namespace %q: %w", p.lease.Name(), p.namespace, err)
	}
	return nil
}
