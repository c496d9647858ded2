package postgres

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"example.com/redlock/driver"
)

const (
	// locksPerTransaction keeps a connection within its share of the server's lock table, which is
	// max_locks_per_transaction, 64 by default. A table that is full fails the application's statements.
	locksPerTransaction = 48
	// sweepEvery is the number of tries and keeps between two calls of the schema's function sweep. A sweep deletes
	// more expired rows than these can leave.
	sweepEvery = 512
	// counters is how many rows the table of that name has at most.
	counters = 1024
)

// changeBatchers batch the changes that one statement can carry out.
type changeBatchers struct {
	// skipping answers Busy for a name that another transaction is changing.
	skipping *driver.Batcher[operation, *answer]
	// waiting waits for such names, for as long as shortTimeoutSQL allows.
	waiting *driver.Batcher[operation, *answer]
	// stalled is waiting for the names for which that was too short, so that they hold up no others.
	stalled *driver.Batcher[operation, *answer]
}

func (s *store) newChangeBatchers(statement string) changeBatchers {
	batcher := func(parallel int, waits bool) *driver.Batcher[operation, *answer] {
		return driver.NewBatcher(batchSize, parallel, func(ctx context.Context, ops []operation) ([]*answer, error) {
			return s.sendChanges(ctx, statement, waits, ops)
		})
	}
	connections := s.route.pool.size - 1 // the last is for renewals
	return changeBatchers{skipping: batcher(connections, false), waiting: batcher(connections-1, true), stalled: batcher(1, true)}
}

// changeSQL carries out tries and drops in their order, and skips the names that are busy.
const changeSQL = `SELECT json_object_agg(n, CASE WHEN NOT pg_try_advisory_xact_lock(key) THEN '{"busy": true}'
  WHEN drops THEN @.release(decode(name, 'hex'), decode(id, 'hex'), mark)
  ELSE @.acquire(decode(name, 'hex'), decode(id, 'hex'), ttl, decode(owner, 'hex'), shared, waits, placed) END)
FROM json_to_recordset('%s') AS o (n integer, name text, id text, ttl interval, owner text, key bigint,
  drops boolean, mark boolean, shared boolean, waits boolean, placed boolean); `

// keepSQL is changeSQL for keeps. It is a separate statement, because a user may lock without the right to execute keep.
const keepSQL = `SELECT json_object_agg(n, CASE WHEN NOT pg_try_advisory_xact_lock(key) THEN '{"busy": true}'
  ELSE @.keep(decode(name, 'hex'), decode(id, 'hex'), decode(kept, 'hex'), ttl) END)
FROM json_to_recordset('%s') AS o (n integer, name text, id text, kept text, ttl interval, key bigint); `

// oneChangeSQL is either of them for one operation. It costs the server a third less.
const oneChangeSQL = `SELECT json_build_object(%d, CASE WHEN pg_try_advisory_xact_lock(%d) THEN %s ELSE '{"busy": true}' END); `

// sendChanges sends a batch of changes with statement, which is changeSQL or keepSQL.
//
// Batches cannot deadlock. A transaction that waits for names does so before it locks anything else, and
// in ascending order. All take the counters in ascending order. The rows of a name are otherwise locked
// only by renewals, heartbeats and sweeps, which wait for nothing afterwards.
func (s *store) sendChanges(ctx context.Context, statement string, waits bool, ops []operation) ([]*answer, error) {
	ops = numbered(ops)
	slices.SortStableFunc(ops, func(a, b operation) int { return cmp.Compare(a.Key&(counters-1), b.Key&(counters-1)) })
	var transactions []string
	for part := range slices.Chunk(ops, locksPerTransaction) {
		opening := s.opening + shortTimeoutSQL
		if waits {
			opening += awaitNames(part...)
		}
		transactions = append(transactions, opening+s.changeStatements(statement, part))
	}
	sql := strings.Join(transactions, nextTransactionSQL)
	if s.sweepIsDue(ops) {
		sql += defaultTimeoutSQL + s.schema.expand(call("sweep"))
	}
	rows, err := s.route.request(ctx, kindChange, sql)
	if len(transactions) == 1 && sqlState(err) == queryCanceled {
		return nil, rolledBack{err}
	}
	if err != nil {
		return nil, err
	}
	return answers(rows, len(ops))
}

// rolledBack is the error of a batch of which nothing was committed.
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
	if len(ops) > 1 { // a waiter turns the wait for the disk off, which must not hold for a grant beside it
		return s.fill(statement, ops...) + syncCommitSQL
	}
	o := ops[0]
	return s.schema.expand(fmt.Sprintf(oneChangeSQL, o.N, o.Key, o.invocation()))
}

// sweepIsDue counts the tries and keeps among ops, and reports whether a sweep should follow them. The very first try
// sweeps, because many processes lock only once.
func (s *store) sweepIsDue(ops []operation) bool {
	due := false
	for _, o := range ops {
		if !o.Drops {
			n := s.tries.Add(1)
			due = due || n%sweepEvery == 1
		}
	}
	return due
}
