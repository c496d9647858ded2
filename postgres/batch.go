package postgres

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"example.com/redlock/internal/driver"
)

// batchSize is how many requests share a round trip.
const batchSize = 256

// operation is one entry of a batch: a renewal, a heartbeat, or a change (Try, Drop or Keep). A batch is
// sent as a single JSON literal, so that pg_stat_statements sees the same statement for every batch
// size. The JSON contains no single quotes or backslashes, so it needs no escaping.
type operation struct {
	N     int      `json:"n"`
	Name  hexText  `json:"name"`
	ID    hexText  `json:"id"`
	TTL   interval `json:"ttl"`
	Owner hexText  `json:"owner"`
	// Key is the advisory lock key for Name.
	Key int64 `json:"key"`
	// Kept is set only by Keep. It is the id of the minimum hold, which lasts for TTL.
	Kept hexText `json:"kept,omitempty"`
	// Drops selects the SQL function release instead of acquire. The remaining fields are arguments of these
	// functions.
	Drops  bool `json:"drops"`
	Mark   bool `json:"mark"`
	Shared bool `json:"shared"`
	Waits  bool `json:"waits"`
	Placed bool `json:"placed"`
}

// hexText is an arbitrary byte string that is marshalled as hexadecimal.
type hexText string

func (h hexText) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, []byte(h)), nil }

func newOperation(name, id string, ttl time.Duration) operation {
	return operation{Name: hexText(name), ID: hexText(id), TTL: interval(ttl)}
}

// invocation returns the SQL function call that performs this single change.
func (o operation) invocation() string {
	if o.Kept != "" {
		return invocation("keep", string(o.Name), string(o.ID), string(o.Kept), time.Duration(o.TTL))
	}
	if o.Drops {
		return invocation("release", string(o.Name), string(o.ID), o.Mark)
	}
	return invocation("acquire", string(o.Name), string(o.ID), time.Duration(o.TTL), string(o.Owner), o.Shared, o.Waits, o.Placed)
}

// key returns the advisory lock key for name. It must match the SQL function hash.
func (s schema) key(name string) int64 {
	sum := sha256.Sum256([]byte(string(s) + name))
	return int64(binary.BigEndian.Uint64(sum[:]))
}

// numbered returns a copy of ops in which each operation's N is its index.
func numbered(ops []operation) []operation {
	ops = slices.Clone(ops)
	for i := range ops {
		ops[i].N = i
	}
	return ops
}

// fill puts ops into a statement, as JSON.
func (d database) fill(statement string, ops ...operation) string {
	text, _ := json.Marshal(ops) // marshalling an operation cannot fail
	return fmt.Sprintf(d.schema.expand(statement), text)
}

// answers decodes rows that map the index of an operation to its answer. An answer is nil if the lease
// or the place in the queue has ended.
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

// renewSQL is a batched version of the SQL function renew. It takes no advisory lock, and skips locked rows.
//
// That is safe because a lease excludes other clients for as long as its row exists, even after it has
// expired. A statement that deletes, breaks or moves the row locks it first, and therefore sees any
// earlier renewal. A later renewal finds the row locked, changed or gone.
const renewSQL = indexScansSQL + `SET LOCAL lock_timeout = 500; SELECT 1 WHERE @.check_independent() IS NULL;
WITH wanted AS (
  SELECT n, decode(name, 'hex') AS name, decode(id, 'hex') AS id, ttl
  FROM json_to_recordset('%s') AS o (n integer, name text, id text, ttl interval)
), locked AS MATERIALIZED (
  SELECT w.n, w.ttl, l.ctid AS tid FROM wanted AS w, LATERAL (
    SELECT ctid FROM @.leases WHERE name = w.name AND id = w.id AND starts_with(state, 'held') AND expires > clock_timestamp()
    FOR NO KEY UPDATE SKIP LOCKED) AS l
), done AS (
  UPDATE @.leases AS l SET renewed = statement_timestamp(), expires = greatest(expires, statement_timestamp() + k.ttl),
    state = @.traced(state, k.ttl)
  FROM locked AS k WHERE l.ctid = k.tid RETURNING k.n, l.token
)
SELECT json_object_agg(n, answer) FROM (
  SELECT n, json_build_object('token', token) AS answer FROM done
  UNION ALL
  SELECT n, (SELECT '{"busy": true}'::json FROM @.leases
    WHERE name = w.name AND id = w.id AND starts_with(state, 'held') AND expires > clock_timestamp())
  FROM wanted AS w WHERE n NOT IN (SELECT n FROM done)) AS answers; `

// sendRenewals sends a batch of renewals. If the batch fails because of one row, it is split in halves, so
// that the other leases are renewed.
func (s *store) sendRenewals(ctx context.Context, ops []operation) ([]*answer, error) {
	opening := s.opening + syncCommitSQL + s.schema.grantingSQL(driver.ReadClocks())
	rows, err := s.renewals.request(ctx, kindRenewal, opening+s.fill(renewSQL, numbered(ops)...))
	switch {
	case err == nil:
		s.tidyAsHolder()
		return answers(rows, len(ops))
	case !isRowError(err):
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

// isRowError reports whether err is caused by bad data, a constraint, a trigger or a damaged page.
func isRowError(err error) bool {
	code := sqlState(err)
	return len(code) > 2 && slices.Contains([]string{"22", "23", "P0", "XX"}, code[:2])
}
