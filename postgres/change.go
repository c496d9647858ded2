package postgres

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"example.com/redlock/internal/driver"
)

const (
	// locksPerTransaction keeps a connection within its share of the server's lock table, which is
	// max_locks_per_transaction, 64 by default. If the lock table filled up, the application's own
	// statements would fail.
	locksPerTransaction = 48
	// counters is the maximum number of rows in the counters table.
	counters = 1024
)

// changeBatchers holds the batchers for one statement, changeSQL or keepSQL. They differ in how they
// treat a busy name, which is a lock name whose advisory lock another transaction holds.
type changeBatchers struct {
	// skipping answers Busy for a busy name, without waiting.
	skipping *driver.Batcher[operation, *answer]
	// waiting waits for busy names, for as long as shortTimeoutSQL allows.
	waiting *driver.Batcher[operation, *answer]
	// stalled retries the operations that timed out in waiting, so that they do not delay other locks.
	stalled *driver.Batcher[operation, *answer]
	// clocks reads the clocks for the traces.
	clocks func() driver.Clocks
}

func (s *store) newChangeBatchers(statement string, clocks func() driver.Clocks) changeBatchers {
	batcher := func(parallel int, waits bool) *driver.Batcher[operation, *answer] {
		return driver.NewBatcher(batchSize, parallel, func(ctx context.Context, ops []operation) ([]*answer, error) {
			return s.sendChanges(ctx, statement, clocks, waits, ops)
		})
	}
	connections := s.route.pool.size - 1 // one connection is reserved for renewals
	return changeBatchers{skipping: batcher(connections, false), waiting: batcher(connections-1, true), stalled: batcher(1, true), clocks: clocks}
}

// changeSQL performs Try and Drop operations in order, and skips busy names.
const changeSQL = `SELECT json_object_agg(n, CASE WHEN NOT pg_try_advisory_xact_lock(key) THEN '{"busy": true}'
  WHEN drops THEN @.release(decode(name, 'hex'), decode(id, 'hex'), mark)
  ELSE @.acquire(decode(name, 'hex'), decode(id, 'hex'), ttl, decode(owner, 'hex'), shared, waits, placed) END)
FROM json_to_recordset('%s') AS o (n integer, name text, id text, ttl interval, owner text, key bigint,
  drops boolean, mark boolean, shared boolean, waits boolean, placed boolean); `

// keepSQL is like changeSQL, for Keep operations. It is a separate statement, so that a user without
// EXECUTE on the function keep can still acquire locks.
const keepSQL = `SELECT json_object_agg(n, CASE WHEN NOT pg_try_advisory_xact_lock(key) THEN '{"busy": true}'
  ELSE @.keep(decode(name, 'hex'), decode(id, 'hex'), decode(kept, 'hex'), ttl) END)
FROM json_to_recordset('%s') AS o (n integer, name text, id text, kept text, ttl interval, key bigint); `

// oneChangeSQL replaces changeSQL or keepSQL for a single operation, because it costs the server a third less.
const oneChangeSQL = `SELECT json_build_object(%d, CASE WHEN pg_try_advisory_xact_lock(%d) THEN %s ELSE '{"busy": true}' END); `

// sendChanges sends a batch of changes with statement, which is changeSQL or keepSQL.
//
// Batches cannot deadlock. A transaction that waits for advisory locks takes them in ascending order,
// before it locks any row that others wait for. Every transaction locks the rows of counters in ascending order. Only
// renewals, heartbeats and tidy lock rows of leases without the advisory lock, and they wait for
// nothing afterwards.
func (s *store) sendChanges(ctx context.Context, statement string, clocks func() driver.Clocks, waits bool, ops []operation) ([]*answer, error) {
	ops = numbered(ops)
	slices.SortStableFunc(ops, func(a, b operation) int { return cmp.Compare(a.Key&(counters-1), b.Key&(counters-1)) })
	tidies := addsRows(ops) && s.tidyIsDue(len(ops))
	// The clocks are read after any login, because an old reading would dispute a lease that has expired since.
	rows, err := s.route.use(ctx, kindChange, func(*link) (string, error) {
		var transactions []string
		for part := range slices.Chunk(ops, locksPerTransaction) {
			opening := s.opening + shortTimeoutSQL + s.schema.openingOf(part, clocks())
			if waits {
				opening += awaitNames(part...)
			}
			transactions = append(transactions, opening+s.changeStatements(statement, part))
		}
		if tidies {
			transactions[len(transactions)-1] += defaultTimeoutSQL + s.tidySQL()
		}
		return strings.Join(transactions, nextTransactionSQL), nil
	})
	if len(ops) <= locksPerTransaction && sqlState(err) == queryCanceled {
		return nil, rolledBack{err}
	}
	if err != nil {
		return nil, err
	}
	if last := len(rows) - 1; last > 0 && string(rows[last]) == "more" {
		rows = rows[:last]
		s.backlog.Reset(tidyRest)
	}
	return answers(rows, len(ops))
}

// rolledBack marks the error of a batch that was rolled back completely.
type rolledBack struct{ error }

func (e rolledBack) Unwrap() error { return e.error }

// awaitNames returns a statement that takes the advisory locks of ops in ascending order, and gives no row.
func awaitNames(ops ...operation) string {
	var keys []string
	for _, o := range slices.SortedFunc(slices.Values(ops), func(a, b operation) int { return cmp.Compare(a.Key, b.Key) }) {
		keys = append(keys, strconv.FormatInt(o.Key, 10))
	}
	return "SELECT 1 FROM unnest('{" + strings.Join(keys, ",") + "}'::bigint[]) AS key WHERE pg_advisory_xact_lock(key) IS NULL; "
}

// changeStatements returns the statements of one transaction.
func (s *store) changeStatements(statement string, ops []operation) string {
	if len(ops) > 1 { // a waiter's try turns synchronous_commit off, but a grant in the same transaction needs it
		return s.fill(statement, ops...) + syncCommitSQL
	}
	o := ops[0]
	return s.schema.expand(fmt.Sprintf(oneChangeSQL, o.N, o.Key, o.invocation()))
}
