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
	// crowdShare is the part of the allowed connections from which on Redlock's sessions are a crowd.
	crowdShare = 0.25
	// A census counts for censusLasts. It does so for only recount if it has found trouble.
	censusLasts, recount = time.Minute, 100 * time.Millisecond
)

// censusSQL counts Redlock's sessions. A request is known by the label at its start, also behind a
// pooler. Without track_activities there is only the application's name, and no time.
const censusSQL = "/* redlock */ " + begin + `SELECT json_build_object('pid', pg_backend_pid(), 'sessions', count(*),
  'stuck', count(*) FILTER (WHERE wait_event = 'SyncRep' AND coalesce(query_start < now() - interval '1 s', true)),
  'running', json_agg(substring(query FROM '^/[*] redlock [A-Z0-9 ]+ [*]/ ')) FILTER (WHERE state = 'active'),
  'allowed', least(current_setting('max_connections')::integer,
    (SELECT nullif(rolconnlimit, -1) FROM pg_roles WHERE rolname = session_user),
    (SELECT nullif(datconnlimit, -1) FROM pg_database WHERE datname = current_database())))
FROM pg_stat_activity WHERE application_name = 'redlock' OR query LIKE '/* redlock %'`

var errBacklog = errors.New("the server is still working on requests that were given up, so no more are sent")

// census keeps a client from piling up sessions on the server.
//
// A request that waits for a standby or a disk outlives its connection. So one that was given up
// counts against the pool until the server no longer shows it. Waiting for its answer instead would
// not do: after a failover that never comes.
type census struct {
	pool *pool
	// tag and requests make the labels.
	tag      string
	requests atomic.Uint64

	mu sync.Mutex // guards what follows. It is taken before pool.mu.
	// orphans are the labels of the requests that were given up, and may still run.
	orphans []string
	// stuck is how many sessions of any client wait for a standby, as counted at taken.
	stuck int
	taken time.Time
}

func newCensus(p *pool) *census { return &census{pool: p, tag: rand.Text()[:10]} }

// label returns a comment to begin a request with.
func (c *census) label() string { return fmt.Sprintf("/* redlock %s %d */ ", c.tag, c.requests.Add(1)) }

// orphan notes a request whose answer will not be read.
func (c *census) orphan(label string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.orphans, c.taken = append(c.orphans, label), time.Time{}
}

// admit returns nil if a request of this kind may be sent on l. It asks the server if need be.
func (c *census) admit(ctx context.Context, l *link, k kind) error {
	if orphans, due := c.due(l); due {
		if err := c.take(ctx, l, orphans); err != nil {
			return err
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	places := c.pool.size
	if k != renewal {
		places = max(places-1, 1)
	}
	switch {
	case c.stuck >= maxStuck && k != inquiry:
		return fmt.Errorf("%d sessions of Redlock wait for a synchronous standby, so nothing more is written until that is back", c.stuck)
	case len(c.orphans) >= places:
		return errBacklog
	}
	return nil
}

// due reports whether a census is needed, and returns the orphans so far.
func (c *census) due(l *link) ([]string, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	lasts := censusLasts
	if c.stuck >= maxStuck || len(c.orphans) > 0 {
		lasts = recount
	}
	_, own := l.session.(*ownSession)
	return slices.Clone(c.orphans), own && !l.counted || time.Since(c.taken) > lasts
}

// take counts, and forgets those of orphans that have ended.
func (c *census) take(ctx context.Context, l *link, orphans []string) error {
	var found struct {
		PID                      uint32
		Sessions, Stuck, Allowed int
		Running                  []string
	}
	rows, err := l.exchange(ctx, censusSQL)
	if sqlState(err) == insufficientPrivilege { // the user may lock all the same
		rows, err = l.exchange(ctx, begin+"SELECT json_build_object('pid', pg_backend_pid())")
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
		c.pool.crowded.Store(!l.pooled && float64(found.Sessions) > crowdShare*float64(found.Allowed))
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.orphans = slices.DeleteFunc(c.orphans, func(label string) bool {
		return slices.Contains(orphans, label) && !slices.Contains(found.Running, label)
	})
	c.stuck, c.taken = found.Stuck, time.Now()
	c.pool.change(func() { c.pool.withheld = len(c.orphans) })
	return nil
}
