package postgres

import (
	"context"
	"time"
)

// farBack is the queue position from which a waiter sends heartbeats instead of tries, until it is
// notified. A try takes the advisory lock, so the tries of a long queue would delay every hand-over.
const farBack = 8

// heartbeatSQL renews places in the queue, and returns the same answers as the SQL function acquire. It
// omits any waiter that might be able to acquire the lock, or whose row is locked or gone, and such a
// waiter must send a full try. The statement needs no advisory lock, because it grants nothing. It skips
// locked rows, and reads the head of each queue only once.
const heartbeatSQL = indexScansSQL + `SET LOCAL synchronous_commit = off; SET LOCAL lock_timeout = 500;
WITH locked AS MATERIALIZED (
  SELECT o.n, o.ttl, l.ctid AS tid FROM json_to_recordset('%s') AS o (n integer, name text, id text, ttl interval), LATERAL (
    SELECT ctid FROM @.leases WHERE name = decode(o.name, 'hex') AND id = decode(o.id, 'hex')
      AND state = 'waiting' AND expires > clock_timestamp()
    FOR NO KEY UPDATE SKIP LOCKED) AS l
), done AS (
  UPDATE @.leases AS l SET renewed = now(), expires = now() + greatest(k.ttl, interval '2 s')
  FROM locked AS k WHERE l.ctid = k.tid RETURNING k.n, l.name, l.place, l.shared
), heads AS MATERIALIZED (
  SELECT name, @.holder(name, now()) AS holder, @.holder(name, 'epoch') AS pinned, head.*
  FROM (SELECT DISTINCT name FROM done) AS names, LATERAL (
    SELECT array_agg(place ORDER BY place) AS places, min(place) FILTER (WHERE NOT shared) AS first_writer
    FROM (SELECT place, shared FROM @.line(names.name, now()) ORDER BY place LIMIT 101) AS waiters) AS head
)
SELECT json_object_agg(n, json_build_object(
  'position', CASE WHEN place > places[101] THEN 100 + place - places[101] ELSE width_bucket(place - 1, places) END,
  'holder', coalesce(holder::jsonb, pinned::jsonb || '{"state": "broken", "remaining": 0, "disputed": false}')))
FROM done JOIN heads USING (name)
WHERE place > CASE WHEN shared THEN first_writer ELSE places[1] END OR holder->>'readers' = '0'; `

// sendHeartbeat renews the claim's place in the queue. It returns nil, nil if a full try is needed instead.
func (c *claim) sendHeartbeat(ctx context.Context) (*answer, error) {
	a, err := c.sendBatched(ctx, c.store.heartbeats, newOperation(c.request.Name, c.id, c.request.TTL))
	if isRefusedBatch(err) {
		return nil, nil
	}
	return a, err
}

func (s *store) sendHeartbeats(ctx context.Context, ops []operation) ([]*answer, error) {
	rows, err := s.route.request(ctx, kindChange, s.opening+s.fill(heartbeatSQL, numbered(ops)...))
	if err != nil {
		return nil, err
	}
	return answers(rows, len(ops))
}

// alignDelay shortens a waiter's delay so that the store's waiters wake together and share a batch. It
// halves heartbeat until that interval fits into delay, and returns the time until the store's age is
// the next multiple of the interval.
func alignDelay(delay, age time.Duration) time.Duration {
	beat := heartbeat
	for beat > max(delay, shortPoll) {
		beat /= 2
	}
	return beat - age%beat
}
