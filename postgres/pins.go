package postgres

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"example.com/redlock/fence"
	"example.com/redlock/internal/shared/lockerr"
)

// A lease that has ended still blocks its lock while a transaction pins its row: see Transact. The
// statements in this file are not SQL functions in the schema, because Inspect and Break work on every revision.

const (
	// pinGrace is how long Break waits for a pinning transaction to finish before terminating its session.
	pinGrace = 500 * time.Millisecond
	// pinTimeout is how long Break then waits for the terminated session to exit.
	pinTimeout = 2500 * time.Millisecond
	pinPoll    = 50 * time.Millisecond
)

// maybePinned matches expired leases whose rows have been locked at some point. The rows do not show whether
// they are still locked.
const maybePinned = "token > 0 AND expires <= now() AND xmax <> '0'"

// pinKey computes, for a row of leases, the key of the advisory lock that the SQL function pin takes.
const pinKey = "hashtextextended('@' || encode(name, 'hex'), token)"

// named returns the SQL condition that selects the rows of one lock.
func named(name string) string { return fmt.Sprintf("name = decode('%x', 'hex')", name) }

// pinned returns a holder for each lock that has an expired but pinned row which meets condition.
func (s *store) pinned(ctx context.Context, condition string) (holders []holder, err error) {
	err = s.queryJSON(ctx, `SELECT coalesce(json_agg(pins), '[]') FROM (
  SELECT DISTINCT ON (name) encode(name, 'base64') AS name, encode(owner, 'base64') AS owner, 'broken' AS state, token, since,
    count(*) FILTER (WHERE shared) OVER (PARTITION BY name) AS readers
  FROM @.leases WHERE `+maybePinned+" AND "+condition+" AND "+pinKey+" IN (SELECT "+lockKey+" "+advisoryLocks+")) AS pins", &holders)
	return holders, err
}

// visiblePins is like pinned, but reports no pins if the user may not read pg_locks.
func (s *store) visiblePins(ctx context.Context, condition string) ([]holder, error) {
	holders, err := s.pinned(ctx, condition)
	if errors.Is(err, lockerr.ErrNotPermitted) {
		return nil, nil
	}
	return holders, err
}

// unpin ends the transactions that pin a lease of name whose token is at most last. Later holders are
// not affected.
func (s *store) unpin(ctx context.Context, name string, last fence.Token) error {
	broken := fmt.Sprintf("%s AND token <= %d", named(name), last)
	begun := time.Now()
	terminated := false
	for {
		holders, err := s.pinned(ctx, broken)
		switch waited := time.Since(begun); {
		case err != nil || len(holders) == 0:
			return err
		case terminated && waited > pinTimeout:
			return s.stillPinned(ctx, broken, fmt.Errorf("%w: the session has not ended", lockerr.ErrUnfit))
		case !terminated && waited > pinGrace:
			if err := s.terminate(ctx, broken); err != nil {
				return s.stillPinned(ctx, broken, err)
			}
			terminated = true
			begun = time.Now()
		}
		select {
		case <-time.After(pinPoll):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// advisoryLocks selects the advisory locks of this database, because others may use the same keys. lockKey is the key of one.
const (
	advisoryLocks = "FROM pg_locks WHERE database = (SELECT oid FROM pg_database WHERE datname = current_database()) " +
		"AND locktype = 'advisory' AND objsubid = 1"
	lockKey = "(classid::bigint << 32 | objid::bigint)"
)

// pinLocks returns the FROM and WHERE clause for the advisory locks that identify the sessions which pin
// the rows that meet condition.
func pinLocks(condition string) string {
	return advisoryLocks + " AND " + lockKey + " IN (SELECT " + pinKey + " FROM @.leases WHERE " + condition + ")"
}

// terminate finds and terminates the pinning sessions in a single statement, because a pooler could hand
// a session to another client between two statements.
func (s *store) terminate(ctx context.Context, condition string) error {
	return s.queryJSON(ctx, "SELECT count(pg_terminate_backend(pid)) "+pinLocks(condition), nil)
}

// stillPinned wraps why in an error that names the pinning sessions.
func (s *store) stillPinned(ctx context.Context, condition string, why error) error {
	var sessions []string
	err := s.queryJSON(ctx, "SELECT to_json(ARRAY(SELECT DISTINCT coalesce('session ' || pid, 'a prepared transaction') "+pinLocks(condition)+"))", &sessions)
	const broken = "the lease is broken, but an open transaction keeps the lock"
	if err != nil || len(sessions) == 0 {
		return fmt.Errorf("%s: %w", broken, why)
	}
	err = fmt.Errorf("%s (%s): %w", broken, strings.Join(sessions, ", "), why)
	if errors.Is(why, lockerr.ErrNotPermitted) {
		// Ending the session by its number would be unsafe, because a pooler may give it to another client first.
		return fmt.Errorf("%w; try again as the holder's user", err)
	}
	return err
}
