package postgres

import (
	"context"
	"encoding/hex"
	"fmt"

	"github.com/jackc/pgx/v5"

	"example.com/redlock"
	"example.com/redlock/internal/driver"
	"example.com/redlock/postgres/internal/commit"
)

// Beginner is a *pgxpool.Pool, a *pgx.Conn or a pgx.Tx.
type Beginner interface {
	Begin(ctx context.Context) (pgx.Tx, error)
}

// Transact starts a transaction, checks that the database still has the lease, and calls write. It commits
// if write returns nil. If the lease is gone, Transact returns ErrLost without calling write.
//
// If ctx ends during the commit, Transact waits up to 5 seconds for the outcome. If the commit gets no
// answer, the error matches [example.com/redlock/fence.ErrUnknownOutcome] and never ctx's error. The changes
// may then have been committed, so check the data before you retry.
//
// The lock cannot pass to another client until the transaction ends, even if the lease expires, is released
// or is broken. A shared lease does not exclude other readers, however. Renewal continues during the
// transaction, and each lease uses one entry in the server's lock table until the transaction ends.
// Locker.Resume waits for the transaction, and fails with ErrNoQuorum after Options.ConnectWait.
//
// db must connect to the Locker's database, and namespace must match its Options.Namespace. An empty
// namespace always means "redlock". If db is itself a transaction, its snapshot must have been taken after
// Acquire, and less than a TTL ago. Once Transact has returned nil, the guarantee then lasts until that
// outer transaction ends.
//
// A frozen holder cannot keep the lock for ever. Its transaction is rolled back and its session is ended in
// these cases:
//
//   - The holder sends nothing for the lease's TTL, or for the server's idle_in_transaction_session_timeout
//     if that is shorter.
//   - The holder leaves a result unread for the same time, or for the server's tcp_user_timeout if that is
//     shorter. This needs a TCP connection to a Linux server.
//   - The holder freezes during a COPY or in the middle of a result, on any kind of socket. The next client
//     that wants the lock ends the session, once the lease has expired without being broken and the
//     statement is older than the TTL.
//   - A client breaks the lock with BreakOptions.Now, which ends the session after half a second, whatever
//     it is doing.
//
// The first two cases also apply to a healthy holder, so choose a TTL longer than any gap between your
// statements. In the last two, the other client must connect as the same user, or have the roles
// pg_signal_backend and pg_read_all_stats.
func Transact(ctx context.Context, db Beginner, namespace string, lease *redlock.Lease, write func(pgx.Tx) error) error {
	checked, err := withPin(namespace, lease, write, func(tx pgx.Tx, query, name string, token int64) pgx.Row {
		return tx.QueryRow(ctx, query, pgx.QueryExecModeExec, name, token)
	})
	if err != nil {
		return err
	}
	if _, nested := db.(pgx.Tx); nested {
		return pgx.BeginFunc(ctx, db, checked)
	}
	tx, err := db.Begin(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback(ctx) }() // does nothing after the commit
	if err := checked(tx); err != nil {
		return err
	}
	return commit.Pgx(ctx, tx)
}

var errNilWrite = fmt.Errorf("redlock: transact: %w: the function is nil", redlock.ErrBadOption)

// Do waits for the named lock, runs write as [Transact] does, and releases the lock. Unlike Locker.Do, it
// returns nil after a successful commit even if the lease was lost, because no other client can have
// acquired the lock before the commit. If the release fails, the lease expires after its TTL. As with Transact,
// check for [example.com/redlock/fence.ErrUnknownOutcome] before you retry.
func Do(ctx context.Context, lk *redlock.Locker, db Beginner, namespace, name string, write func(pgx.Tx) error) error {
	if write == nil {
		return errNilWrite
	}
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

const pinSQL = "SELECT @.pin(decode($1::text, 'hex'), $2::bigint)"

// withPin returns a function that checks and pins the lease in a transaction, and then calls write. queryRow sends the statement
// with its two arguments, and may also return a *sql.Row.
func withPin[Tx any](namespace string, lease *redlock.Lease, write func(Tx) error,
	queryRow func(tx Tx, query, name string, token int64) pgx.Row) (func(Tx) error, error) {
	if write == nil {
		return nil, errNilWrite
	}
	if lease == nil {
		return nil, fmt.Errorf("redlock: transact: %w: the lease is nil", redlock.ErrBadOption)
	}
	cfg, err := driver.Configure(&redlock.Options{Namespace: namespace})
	if err != nil {
		return nil, err
	}
	return func(tx Tx) error {
		name := hex.EncodeToString([]byte(lease.Name())) // drivers differ in how they send bytes
		row := queryRow(tx, schemaOf(cfg.Namespace).expand(pinSQL), name, int64(lease.Token()))
		var held bool
		err := withInitAdvice(classify(row.Scan(&held)), cfg.Commands)
		if err == nil && !held {
			err = errEnded
		}
		if err != nil {
			return fmt.Errorf("redlock: transact %q in namespace %q: %w", lease.Name(), cfg.Namespace, err)
		}
		return write(tx)
	}, nil
}
