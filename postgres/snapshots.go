package postgres

import (
	"context"
	"fmt"
	"time"

	"example.com/redlock/backend"
)

const (
	// manyDeadRows is the fewest with which a lock with 100 calls a second was seen to fail.
	manyDeadRows = 2000
	// A snapshot is old if oldSnapshotTransactions have begun since, and if that many take oldSnapshotTime at the
	// server's current pace. The time is estimated, because a user cannot see when another role's transaction began.
	oldSnapshotTransactions = 1000
	oldSnapshotTime         = 10 * time.Second
	// paceInterval is the time over which that pace is measured.
	paceInterval = 500 * time.Millisecond
)

const deadRowsSQL = "SELECT to_json(pg_stat_get_dead_tuples('@.leases'::regclass))"

// oldestSnapshotSQL finds what keeps dead rows in this database, from columns that every user may read. A snapshot counts
// in its own database, and a standby's in all. A transaction that has written counts in all too, because every later
// snapshot is as old as it is, so it wins a tie. The server ignores the snapshot of a VACUUM.
const oldestSnapshotSQL = `SELECT json_build_object('holder', holder, 'age', age(xid), 'onStandby', on_standby) FROM (
  SELECT format('session %s %s', pid, to_json(application_name)), backend_xid, 0, false FROM pg_stat_activity
  UNION ALL SELECT format('the prepared transaction %s', to_json(gid)), transaction, 0, false FROM pg_prepared_xacts
  UNION ALL SELECT format('the replication slot %s', slot_name), xmin, 1, true FROM pg_replication_slots
  UNION ALL SELECT format('session %s %s', pid, to_json(application_name)), backend_xmin, 1, datname IS NULL FROM pg_stat_activity
    WHERE (datname IS NULL OR datname = current_database()) AND pid NOT IN (SELECT pid FROM pg_stat_progress_vacuum)
) AS holders (holder, xid, rank, on_standby) ORDER BY age(xid) DESC NULLS LAST, rank LIMIT 1`

// snapshot is the result of oldestSnapshotSQL.
type snapshot struct {
	Holder string
	// Age is the number of transactions that have written since the snapshot was taken.
	Age int64
	// OnStandby is set if Holder only passes on the snapshot of a standby's query.
	OnStandby bool
}

// remedy begins with a condition, because the dead rows may belong to many locks, none of which is slow.
func (s snapshot) remedy() string {
	const ifSlow = "nothing, unless calls on a busy lock are slow or fail; in that case, "
	if s.OnStandby {
		return ifSlow + "end the oldest backup or transaction on that standby, which loses its work"
	}
	return ifSlow + "end that backup or transaction, which loses its work"
}

// isOld judges s by the oldest snapshot that was found paceInterval later.
func (s snapshot) isOld(later snapshot) bool {
	pace := later.Age - s.Age // negative if s has ended
	return s.Age >= oldSnapshotTransactions && pace >= 0 && s.Age >= pace*int64(oldSnapshotTime/paceInterval)
}

// checkSnapshots warns if an old snapshot keeps many dead rows. Either is normal by itself.
func (s *store) checkSnapshots(ctx context.Context) backend.Finding {
	var dead int64
	var oldest, later snapshot
	err := s.queryJSON(ctx, deadRowsSQL, &dead)
	if err == nil && dead >= manyDeadRows {
		err = s.queryJSON(ctx, oldestSnapshotSQL, &oldest)
	}
	if err == nil && oldest.Age >= oldSnapshotTransactions {
		select {
		case <-time.After(paceInterval):
		case <-ctx.Done():
		}
		err = s.queryJSON(ctx, oldestSnapshotSQL, &later)
	}
	switch {
	case err != nil:
		return backend.Finding{Check: "snapshots", Severity: backend.SeverityHint, Text: "old snapshots could not be checked: " + err.Error()}
	case oldest.isOld(later):
		return warningFinding("snapshots",
			fmt.Sprintf("%s has had a snapshot for %d transactions, and the table has %d dead rows, which can slow a busy lock down until calls fail",
				later.Holder, later.Age, dead),
			later.remedy())
	}
	return okFinding("snapshots", "no old snapshot keeps many dead rows")
}
