package postgres

import (
	"context"
	"time"

	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/shared/cmdline"
)

// These explain a pause. Each is followed by the condition for ending that pause early.
const (
	whyNewTables     = "the tables are new, and a lock from before them may still be held"
	forceIfUnused    = "if this database has never been used for locks and replaces no other, "
	whyAnotherServer = "the tables were on another server or were restored, and a lost lock may still be held"
	forceIfComplete  = "if the old server was shut down cleanly, and this one has all its commits, "
)

// pause is the result of the SQL function paused.
type pause struct {
	Left int64 // microseconds
	// Used is set if the tables have granted locks before.
	Used bool
}

// err returns a *driver.PausedError, or nil if p is nil.
func (p *pause) err(commands cmdline.Writer) error {
	if p == nil {
		return nil
	}
	why, condition := whyNewTables, forceIfUnused
	if p.Used {
		why, condition = whyAnotherServer, forceIfComplete
	}
	return &driver.PausedError{Left: time.Duration(p.Left) * time.Microsecond, Why: why, Advice: commands.Init("--force").After(condition)}
}

// beforePausedSQL prepares a query for the SQL function paused, which may record the server. It need not wait for a standby,
// because the pause begins again if the record is lost.
const beforePausedSQL = indexScansSQL + "SET LOCAL synchronous_commit = off; SELECT 1 WHERE " + revisionSQL + " IS NULL; "

// checkPause returns a *driver.PausedError if a lease of ttl would be refused.
func (s *store) checkPause(ctx context.Context, ttl time.Duration) error {
	var p *pause
	if err := s.queryJSON(ctx, beforePausedSQL+"SELECT coalesce("+invocation("paused", ttl)+", 'null')", &p); err != nil {
		return err
	}
	return p.err(s.route.commands)
}

// endPauseSQL takes the advisory lock without which the SQL function pause_start records nothing.
const endPauseSQL = installTimeoutSQL + "SELECT pg_advisory_xact_lock(hashtext('@')); SELECT @.pause_start(); " +
	"UPDATE @.counters SET token = 0 WHERE slot < 0 AND token > 0"

var _ driver.Pauser = (*store)(nil)

func (s *store) EndPause(ctx context.Context) error {
	return s.withoutSpare().queryJSON(ctx, endPauseSQL, nil)
}
