package postgres

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// maxStuck is how many sessions of Redlock may wait for a standby before writes are refused.
	maxStuck = 3
	// countMaxAge is how long the result of countSessions is cached.
	countMaxAge = time.Minute
	// shortCountMaxAge replaces countMaxAge while requests are stuck or orphaned.
	shortCountMaxAge = 100 * time.Millisecond
)

// countSessionsSQL counts the sessions of clients. It recognizes those of Redlock by a request's leading label,
// which also works behind a pooler. If track_activities is off, it can only match application_name, and cannot
// tell how long a session has waited. The backend_type of another role's session is hidden, so any session with
// a user and a database counts as a client's.
const countSessionsSQL = beginSQL + `SELECT json_build_object('pid', pg_backend_pid(),
  'stuck', count(*) FILTER (WHERE ours AND wait_event = 'SyncRep' AND coalesce(query_start < now() - interval '1 s', true)),
  'running', json_agg(substring(query FROM '^/[*] redlock [A-Z0-9 ]+ [*]/ ')) FILTER (WHERE ours AND state = 'active'),
  'limits', json_build_array(
    json_build_object('used', count(*), 'ours', count(*) FILTER (WHERE ours),
      'allowed', current_setting('max_connections')::integer - current_setting('superuser_reserved_connections')::integer
        - coalesce(current_setting('reserved_connections', true)::integer, 0)),
    json_build_object('used', count(*) FILTER (WHERE same_role), 'ours', count(*) FILTER (WHERE same_role AND ours),
      'allowed', (SELECT rolconnlimit FROM pg_roles WHERE rolname = session_user)),
    json_build_object('used', count(*) FILTER (WHERE same_database), 'ours', count(*) FILTER (WHERE same_database AND ours),
      'allowed', (SELECT datconnlimit FROM pg_database WHERE datname = current_database()))))
FROM (SELECT *, application_name = 'redlock' OR query LIKE '/* redlock %' AS ours,
    usename = session_user AS same_role, datname = current_database() AS same_database
  FROM pg_stat_activity WHERE usesysid IS NOT NULL AND datid IS NOT NULL) AS sessions`

var errOrphans = errors.New("the server is still working on abandoned requests, so no more are sent")

// admission keeps a client from piling up sessions on the server.
//
// A request that waits for a standby or a disk keeps running after its connection is closed. An
// abandoned request, called an orphan, therefore counts against the pool's size until it disappears from
// pg_stat_activity. Waiting for its reply instead would not work, because after a failover the reply
// never arrives.
type admission struct {
	pool *pool
	// Each request's label consists of the random tag and the next value of requests.
	tag      string
	requests atomic.Uint64

	mu sync.Mutex // guards what follows. It is taken before pool.mu.
	// orphans holds the labels of abandoned requests that may still be running.
	orphans []string
	// stuck is how many sessions of any client wait for a standby, as of countedAt.
	stuck int
	// countedAt is when the sessions were last counted. Zero forces a count before the next request.
	countedAt time.Time
}

func newAdmission(p *pool) *admission { return &admission{pool: p, tag: rand.Text()[:10]} }

// newLabel returns a unique SQL comment that identifies a request in pg_stat_activity.
func (a *admission) newLabel() string {
	return fmt.Sprintf("/* redlock %s %d */ ", a.tag, a.requests.Add(1))
}

// addOrphan records a request whose answer will not be read.
func (a *admission) addOrphan(label string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.orphans = append(a.orphans, label)
	a.countedAt = time.Time{}
}

// admit returns nil if a request of this kind may be sent on l. It first counts the sessions if that is due.
func (a *admission) admit(ctx context.Context, l *link, k requestKind) error {
	if orphans, due := a.countDue(l); due {
		if err := a.countSessions(ctx, l, orphans); err != nil {
			return err
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	limit := a.pool.size
	if k != kindRenewal { // reserve one connection for renewals
		limit = max(limit-1, 1)
	}
	switch {
	case a.stuck >= maxStuck && k != kindQuery:
		return fmt.Errorf("%d sessions of Redlock wait for a synchronous standby, so nothing more is written until the standby is back", a.stuck)
	case len(a.orphans) >= limit:
		return errOrphans
	}
	return nil
}

// countDue reports whether the sessions must be counted, and returns the orphans so far.
func (a *admission) countDue(l *link) ([]string, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	maxAge := countMaxAge
	if a.stuck >= maxStuck || len(a.orphans) > 0 {
		maxAge = shortCountMaxAge
	}
	_, own := l.session.(*ownSession)
	firstUse := own && !l.counted
	return slices.Clone(a.orphans), firstUse || time.Since(a.countedAt) > maxAge
}

// countSessions counts Redlock's sessions on the server, and forgets each of the given orphans that has
// finished. It also finds out whether l goes through a pooler, and how crowded the server is.
func (a *admission) countSessions(ctx context.Context, l *link, orphans []string) error {
	var found struct {
		PID     uint32
		Stuck   int
		Running []string
		Limits  []connectionLimit
	}
	rows, err := a.pool.exchange(ctx, l, a.newLabel(), countSessionsSQL)
	if sqlState(err) == insufficientPrivilege { // locking must work without access to pg_stat_activity
		rows, err = l.exchange(ctx, beginSQL+"SELECT json_build_object('pid', pg_backend_pid())")
	}
	if err == nil {
		err = json.Unmarshal(first(rows), &found)
	}
	if err != nil {
		return err
	}
	l.counted = true
	if s, own := l.session.(*ownSession); own {
		l.pooled = s.pid != found.PID
		share := 0.0
		if !l.pooled {
			for _, limit := range found.Limits {
				share = max(share, limit.usedShare())
			}
		}
		a.pool.usage.Store(&share)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.orphans = slices.DeleteFunc(a.orphans, func(label string) bool {
		return slices.Contains(orphans, label) && !slices.Contains(found.Running, label)
	})
	a.stuck = found.Stuck
	a.countedAt = time.Now()
	a.pool.update(func() { a.pool.orphans = len(a.orphans) })
	return nil
}
