package postgres

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	// batchSize is how many requests share a round trip.
	batchSize = 256
	// locksPerTransaction keeps a connection within its share of the server's lock table, which is
	// max_locks_per_transaction, 64 by default. A table that is full fails the application's statements.
	locksPerTransaction = 48
	// sweepEvery is the number of tries between two calls of the schema's function sweep. A sweep deletes
	// more expired rows than these tries can leave.
	sweepEvery = 512
	// counters is how many rows the table of that name has at most.
	counters = 1024
)

// operation is a renewal, a try or a drop. It travels as JSON without quotes and backslashes in it. So all
// batches are the same statement to pg_stat_statements.
type operation struct {
	N     int      `json:"n"`
	Name  hexText  `json:"name"`
	ID    hexText  `json:"id"`
	TTL   interval `json:"ttl"`
	Owner hexText  `json:"owner"`
	// Key is that of the name's advisory lock.
	Key int64 `json:"key"`
	// Drops selects the function release in place of acquire. The fields below are arguments of these two.
	Drops  bool `json:"drops"`
	Mark   bool `json:"mark"`
	Shared bool `json:"shared"`
	Waits  bool `json:"waits"`
	Placed bool `json:"placed"`
}

// hexText is any bytes.
type hexText string

func (h hexText) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, []byte(h)), nil }

func newOperation(name, id string, ttl time.Duration) operation {
	return operation{Name: hexText(name), ID: hexText(id), TTL: interval(ttl)}
}

// invocation is the expression for a try or a drop by itself.
func (o operation) invocation() string {
	if o.Drops {
		return invocation("release", string(o.Name), string(o.ID), o.Mark)
	}
	return invocation("acquire", string(o.Name), string(o.ID), time.Duration(o.TTL), string(o.Owner), o.Shared, o.Waits, o.Placed)
}

// key is what the schema's function hash returns.
func (s schema) key(name string) int64 {
	sum := sha256.Sum256([]byte(string(s) + name))
	return int64(binary.BigEndian.Uint64(sum[:]))
}

// numbered returns a copy of ops in which N is the index of each.
func numbered(ops []operation) []operation {
	ops = slices.Clone(ops)
	for i := range ops {
		ops[i].N = i
	}
	return ops
}

// fill puts ops into a statement, as JSON.
func (d database) fill(statement string, ops ...operation) string {
	text, _ := json.Marshal(ops) // nothing in an operation can fail
	return fmt.Sprintf(d.schema.expand(statement), text)
}

// answers reads rows that map the index of an operation to its answer. The answer is nil if the lease or the
// place has ended.
func answers(rows [][]byte, n int) ([]*answer, error) {
	found := make(map[int]*answer, n)
	for _, row := range rows {
		if len(row) == 0 {
			continue
		}
		if err := json.Unmarshal(row, &found); err != nil {
			return nil, err
		}
	}
	all := make([]*answer, n)
	for i := range all {
		all[i] = found[i]
	}
	return all, nil
}

// changeSQL carries out tries and drops in their order, and skips the names that are busy.
const changeSQL = `SELECT json_object_agg(n, CASE WHEN NOT pg_try_advisory_xact_lock(key) THEN '{"busy": true}'
  WHEN drops THEN @.release(decode(name, 'hex'), decode(id, 'hex'), mark)
  ELSE @.acquire(decode(name, 'hex'), decode(id, 'hex'), ttl, decode(owner, 'hex'), shared, waits, placed) END)
FROM json_to_recordset('%s') AS o (n integer, name text, id text, ttl interval, owner text, key bigint,
  drops boolean, mark boolean, shared boolean, waits boolean, placed boolean); `

// oneChangeSQL is changeSQL for one operation. It costs the server a third less.
const oneChangeSQL = `SELECT json_build_object(%d, CASE WHEN pg_try_advisory_xact_lock(%d) THEN %s ELSE '{"busy": true}' END); `

// sendChanges sends a batch of tries and drops.
//
// Batches cannot deadlock. They wait for no name, and take the counters in ascending order. The rows
// of a name are otherwise locked only by renewals and sweeps, which wait for nothing afterwards.
func (s *store) sendChanges(ctx context.Context, ops []operation) ([]*answer, error) {
	ops = numbered(ops)
	slices.SortStableFunc(ops, func(a, b operation) int { return cmp.Compare(a.Key&(counters-1), b.Key&(counters-1)) })
	var transactions []string
	for part := range slices.Chunk(ops, locksPerTransaction) {
		transactions = append(transactions, s.opening+shortTimeoutSQL+s.changeStatements(part))
	}
	sql := strings.Join(transactions, nextTransactionSQL)
	if s.sweepIsDue(ops) {
		sql += defaultTimeoutSQL + s.schema.expand(call("sweep"))
	}
	rows, err := s.route.request(ctx, kindChange, sql)
	if err != nil {
		return nil, err
	}
	return answers(rows, len(ops))
}

// changeStatements returns the statements of one transaction.
func (s *store) changeStatements(ops []operation) string {
	if len(ops) > 1 { // a waiter turns the wait for the disk off, which must not hold for a grant beside it
		return s.fill(changeSQL, ops...) + syncCommitSQL
	}
	o := ops[0]
	return s.schema.expand(fmt.Sprintf(oneChangeSQL, o.N, o.Key, o.invocation()))
}

// sweepIsDue counts the tries among ops, and reports whether a sweep should follow them. The very first try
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

// renewSQL does what the schema's function renew does, but takes no advisory lock and waits for no row.
//
// That is safe because a lease keeps others out for as long as its row exists, whatever its time.
// A statement that deletes, breaks or moves the row locks it first, and then sees a renewal that came before.
// A renewal that comes after finds the row locked, changed or gone.
const renewSQL = `SET LOCAL enable_seqscan = off; SET LOCAL enable_bitmapscan = off; SET LOCAL lock_timeout = 500;
WITH wanted AS (
  SELECT n, decode(name, 'hex') AS name, decode(id, 'hex') AS id, ttl
  FROM json_to_recordset('%s') AS o (n integer, name text, id text, ttl interval)
), locked AS MATERIALIZED (
  SELECT w.n, w.ttl, l.ctid AS tid FROM wanted AS w, LATERAL (
    SELECT ctid FROM @.leases WHERE name = w.name AND id = w.id AND state = 'held' AND expires > clock_timestamp()
    FOR NO KEY UPDATE SKIP LOCKED) AS l
), done AS (
  UPDATE @.leases AS l SET renewed = statement_timestamp(), expires = greatest(expires, statement_timestamp() + k.ttl)
  FROM locked AS k WHERE l.ctid = k.tid RETURNING k.n, l.token
)
SELECT json_object_agg(n, answer) FROM (
  SELECT n, json_build_object('token', token) AS answer FROM done
  UNION ALL
  SELECT n, (SELECT '{"busy": true}'::json FROM @.leases
    WHERE name = w.name AND id = w.id AND state = 'held' AND expires > clock_timestamp())
  FROM wanted AS w WHERE n NOT IN (SELECT n FROM done)) AS answers; `

// sendRenewals sends a batch of renewals. If the batch fails because of one row, it is split in halves, so
// that the other leases are renewed.
func (s *store) sendRenewals(ctx context.Context, ops []operation) ([]*answer, error) {
	rows, err := s.renewals.request(ctx, kindRenewal, s.opening+syncCommitSQL+s.fill(renewSQL, numbered(ops)...))
	switch {
	case err == nil:
		return answers(rows, len(ops))
	case !isAboutARow(err):
		return nil, err
	case len(ops) == 1:
		return []*answer{{failure: err}}, nil
	}
	var all []*answer
	for half := range slices.Chunk(ops, (len(ops)+1)/2) {
		found, err := s.sendRenewals(ctx, half)
		if err != nil {
			return nil, err
		}
		all = append(all, found...)
	}
	return all, nil
}

// isAboutARow reports whether err is caused by bad data, a constraint, a trigger or a damaged page.
func isAboutARow(err error) bool {
	code := sqlState(err)
	return len(code) > 2 && slices.Contains([]string{"22", "23", "P0", "XX"}, code[:2])
}
