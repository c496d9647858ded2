package postgres

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/fence"
)

// A lease that is over keeps its name while a transaction has pinned its row: see Transact. The
// statements here are no functions of the schema, because they must serve revision 0, too.

const (
	// pinGrace is the time that a break leaves a transaction to end by itself.
	pinGrace = 500 * time.Millisecond
	// pinTimeout is how long the break then waits for the end of the session that it has terminated.
	pinTimeout = 2500 * time.Millisecond
	pinPoll    = 50 * time.Millisecond
)

// maybePinned is true of rows that are over and were locked once. Reading cannot tell more.
const maybePinned = "token > 0 AND expires <= now() AND xmax <> '0'"

// pinKey is the key of the advisory lock that pin takes, for a row of leases.
const pinKey = "hashtextextended('@' || encode(name, 'hex'), token)"

// named is the condition for the rows of one name.
func named(name string) string { return fmt.Sprintf("name = decode('%x', 'hex')", name) }

// pinned returns a holder for each name that has a pinned row which meets condition. It deletes the
// rows that are over and not pinned, as a sweep would, and waits neither for a lock nor for a standby.
func (s *store) pinned(ctx context.Context, condition string) (holders []holder, err error) {
	over := "@.leases WHERE " + maybePinned + " AND " + condition
	err = s.queryJSON(ctx, `WITH swept AS (
  DELETE FROM @.leases WHERE ctid = ANY (ARRAY(SELECT ctid FROM `+over+` FOR UPDATE SKIP LOCKED)) RETURNING name, id
), pins AS (
  SELECT DISTINCT ON (name) encode(name, 'base64') AS name, encode(owner, 'base64') AS owner, 'broken' AS state, token, since,
    count(*) FILTER (WHERE shared) OVER (PARTITION BY name) AS readers
  FROM `+over+` AND (name, id) NOT IN (TABLE swept)
) SELECT coalesce(json_agg(pins), '[]') FROM pins; SET LOCAL synchronous_commit = off`, &holders)
	return holders, err
}

// visiblePins is pinned for status and list, which also serve users that can only read.
func (s *store) visiblePins(ctx context.Context, condition string) ([]holder, error) {
	holders, err := s.pinned(ctx, condition)
	if errors.Is(err, errReadOnly) || errors.Is(err, backend.ErrNotPermitted) {
		return nil, nil
	}
	return holders, err
}

// unpin ends the transactions that pin name under a token up to last. Successors are spared.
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
			return s.stillPinned(ctx, broken, fmt.Errorf("%w: the session has not ended", backend.ErrUnfit))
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

// locksHere begins a query for the locks of this database. Other databases may have the same keys.
const locksHere = "FROM pg_locks WHERE database = (SELECT oid FROM pg_database WHERE datname = current_database())"

// pinLocks is the end of a query for the locks that label the pins of the rows which meet condition.
func pinLocks(condition string) string {
	return locksHere + ` AND locktype = 'advisory' AND objsubid = 1
  AND (classid::bigint << 32 | objid::bigint) IN (SELECT ` + pinKey + ` FROM @.leases WHERE ` + condition + `)`
}

// terminate finds and ends in one statement: behind a pooler a session soon serves somebody else.
func (s *store) terminate(ctx context.Context, condition string) error {
	return s.queryJSON(ctx, "SELECT count(pg_terminate_backend(pid)) "+pinLocks(condition), nil)
}

// stillPinned adds the sessions to why. An earlier client on revision 0 sets no label. Its session
// is then among those that have locked rows of the table, and so are those of other names.
func (s *store) stillPinned(ctx context.Context, condition string, why error) error {
	var sessions struct{ Known, Suspects []string }
	const who = "SELECT DISTINCT coalesce('session ' || pid, 'a prepared transaction') "
	err := s.queryJSON(ctx, "SELECT json_build_object('known', ARRAY("+who+pinLocks(condition)+"), 'suspects', ARRAY("+who+locksHere+
		" AND relation = '@.leases'::regclass AND mode = 'RowShareLock'))", &sessions)
	const broken = "the lease is broken, but an open transaction keeps the lock"
	switch {
	case err != nil || len(sessions.Known)+len(sessions.Suspects) == 0:
		return fmt.Errorf("%s: %w", broken, why)
	case len(sessions.Known) > 0:
		return fmt.Errorf("%s: end %s with pg_terminate_backend: %w", broken, strings.Join(sessions.Known, ", "), why)
	}
	return fmt.Errorf("%w: %s, and revision 0 of the schema does not tell which: look for it among %s, and end it with pg_terminate_backend",
		backend.ErrUnfit, broken, strings.Join(sessions.Suspects, ", "))
}
