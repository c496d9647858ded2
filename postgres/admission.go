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
	// countMaxAge is how long a count of the sessions is used.
	countMaxAge = time.Minute
	// shortCountMaxAge is the same while requests are stuck or orphaned.
	shortCountMaxAge = 100 * time.Millisecond
)

// countSessionsSQL counts Redlock's sessions. A request is known by the label at its start, also behind a
// pooler. Without track_activities there is only the application's name, and no time.
const countSessionsSQL = beginSQL + `SELECT json_build_object('pid', pg_backend_pid(), 'sessions', count(*),
  'stuck', count(*) FILTER (WHERE wait_event = 'SyncRep' AND coalesce(query_start < now() - interval '1 s', true)),
  'running', json_agg(substring(query FROM '^/[*] redlock [A-Z0-9 ]+ [*]/ ')) FILTER (WHERE state = 'active'),
  'allowed', least(current_setting('max_connections')::integer,
    (SELECT nullif(rolconnlimit, -1) FROM pg_roles WHERE rolname = session_user),
    (SELECT nullif(datconnlimit, -1) FROM pg_database WHERE datname = current_database())))
FROM pg_stat_activity WHERE application_name = 'redlock' OR query LIKE '/* redlock %'`

var errOrphans = errors.New("the server is still working on abandoned requests, so no more are sent")

// admission keeps a client from piling up sessions on the server.
//
// A request that waits for a standby or a disk outlives its connection. So a request that was given up,
// an orphan, counts against the pool until the server no longer shows it. We cannot wait for its answer
// instead, because after a failover the answer never comes.
type admission struct {
	pool *pool
	// tag and requests make the labels.
	tag      string
	requests atomic.Uint64

	mu sync.Mutex // guards what follows. It is taken before pool.mu.
	// orphans are the labels of the requests that were given up, and may still run.
	orphans []string
	// stuck is how many sessions of any client wait for a standby, as of countedAt.
	stuck int
	// countedAt is zero if the next request must count first.
	countedAt time.Time
}

func newAdmission(p *pool) *admission { return &admission{pool: p, tag: rand.Text()[:10]} }

// newLabel returns a comment to begin a request with.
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
	if k != kindRenewal { // the last connection is left to renewals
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

// countSessions counts Redlock's sessions on the server, and forgets those of orphans that have ended. It also finds
// out whether l leads through a pooler, and how many connections the server allows.
func (a *admission) countSessions(ctx context.Context, l *link, orphans []string) error {
	var found struct {
		PID                      uint32
		Sessions, Stuck, Allowed int
		Running                  []string
	}
	rows, err := a.pool.exchange(ctx, l, a.newLabel(), countSessionsSQL)
	if sqlState(err) == insufficientPrivilege { // the user may lock all the same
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
		a.pool.usage.Store(&usage{sessions: found.Sessions, allowed: found.Allowed, pooled: l.pooled})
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
