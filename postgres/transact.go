package postgres

import (
	"context"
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
// db leads to the Locker's database. namespace is that of its Options, and may be empty. If db is
// a transaction, its snapshot must be younger than the Acquire and than a TTL. If Transact returns
// nil, the guarantee then lasts until that one ends. A shared lease keeps out no other reader.
//
// The server ends a transaction that is idle for the lease's TTL, unless it has an
// idle_in_transaction_session_timeout already. So a frozen holder does not have the name for ever.
func Transact(ctx context.Context, db Beginner, namespace string, lease *redlock.Lease, write func(pgx.Tx) error) error {
	cfg, err := driver.Configure(&redlock.Options{Namespace: namespace})
	if err != nil {
		return err
	}
	pin := schemaOf(cfg.Namespace).expand(call("pin", lease.Name(), lease.Token()))
	return pgx.BeginFunc(ctx, db, func(tx pgx.Tx) error {
		var held bool
		err := classify(tx.QueryRow(ctx, pin, pgx.QueryExecModeExec).Scan(&held))
		if err == nil && !held {
			err = errEnded
		}
		if err != nil {
			return fmt.Errorf("redlock: transact %q: %w", lease.Name(), err)
		}
		return write(tx)
	})
}

// Do waits for name, runs write under its lease as Transact does, and releases it. Unlike with
// Locker.Do, a transaction that was committed gives nil, whatever has become of the lease: nobody
// else had the name before the commit. A lease whose release fails ends with its TTL.
func Do(ctx context.Context, lk *redlock.Locker, db Beginner, namespace, name string, write func(pgx.Tx) error) error {
	committed := false
	err := lk.Do(ctx, name, nil, func(_ context.Context, lease *redlock.Lease) error {
		err := Transact(ctx, db, namespace, lease, write)
		committed = err == nil
		return err
	})
	if committed {
		return nil
	}
	return err
}
