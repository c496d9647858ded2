//go:build linux

package postgres

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"example.com/redlock/backend"
	"example.com/redlock/internal/testkit/pgserver"
	"example.com/redlock/internal/testutil/testaid"
)

// wantSnapshotHolder checks that Doctor warns about holder, or about no snapshot if holder is empty.
func (s setup) wantSnapshotHolder(holder string) {
	s.Helper()
	findings, err := s.open().Doctor(s.Context())
	s.must(err)
	want := backend.SeverityWarning
	if holder == "" {
		want = backend.SeverityOK
	}
	onStandby := holder == "walreceiver" || strings.HasPrefix(holder, "slot ")
	if !slices.ContainsFunc(findings, func(f backend.Finding) bool {
		return f.Check == "snapshots" && f.Severity == want && strings.Contains(f.Text, holder) &&
			(holder == "" || strings.HasPrefix(f.Remedy, "nothing, unless")) && strings.Contains(f.Remedy, "standby") == onStandby
	}) {
		s.Fatalf("Doctor = %+v, want the check of snapshots with severity %s, %q and a remedy to match", findings, want, holder)
	}
}

func TestDoctorWarnsOfAnOldSnapshotBesideManyDeadRows(t *testing.T) {
	testaid.Nightly(t, "it starts a primary and a standby, and waits for their statistics")
	t.Parallel()
	// On the shared server, the transactions of other tests would count.
	s, primary := blankSetup(t).onOwn(func(ctx context.Context) (*pgserver.Server, error) {
		return pgserver.Start(ctx, "--autovacuum=off", "--max_prepared_transactions=1", "--hot_standby_feedback=on", "--wal_receiver_status_interval=1")
	})
	s.initialize()
	user := s.as(s.newUser())
	open := func(at setup, statement string) (holder string, end func()) {
		conn := at.connect()
		t.Cleanup(func() { hangUp(conn) })
		at.exec(conn, "BEGIN ISOLATION LEVEL REPEATABLE READ; "+statement)
		return fmt.Sprint("session ", conn.PgConn().PID(), " "), func() { at.exec(conn, "ROLLBACK") }
	}
	age := func() {
		s.sql(fmt.Sprintf("DO $$ BEGIN FOR i IN 1..%d LOOP PERFORM pg_current_xact_id(); COMMIT; END LOOP; END $$", oldSnapshotTransactions))
	}

	holder, end := open(s, "SELECT")
	age()
	user.wantSnapshotHolder("")       // few dead rows
	const deadRows = 2 * manyDeadRows // the server's count may drop by a few later on
	s.sql(fmt.Sprintf(`INSERT INTO @.leases (name, id, state, expires) SELECT 'job', n::text::bytea, 'held', now()
		FROM generate_series(1, %d) AS n; DELETE FROM @.leases`, deadRows))
	s.await(fmt.Sprint("SELECT WHERE pg_stat_get_dead_tuples('@.leases'::regclass) >= ", deadRows))
	user.wantSnapshotHolder(holder)
	end()

	other := s.at(primary.URL("template1"))
	_, endOther := open(other, "SELECT")
	age()
	_, end = open(s, "SELECT")
	user.wantSnapshotHolder("") // one snapshot is in another database, and one is young
	end()
	endOther()

	holder, end = open(other, "SELECT pg_current_xact_id()")
	age()
	user.wantSnapshotHolder(holder)
	end()

	s.sql("BEGIN; PREPARE TRANSACTION 'forgotten'")
	age()
	user.wantSnapshotHolder(`transaction "forgotten"`)
	s.sql("ROLLBACK PREPARED 'forgotten'")

	standby := s.on(primary.Standby)
	open(standby, "SELECT")
	s.await("SELECT FROM pg_stat_replication WHERE backend_xmin IS NOT NULL")
	age()
	user.wantSnapshotHolder("walreceiver")
	s.sql("SELECT pg_create_physical_replication_slot('reports')")
	standby.sql("ALTER SYSTEM SET primary_slot_name = reports")
	standby.sql("SELECT pg_reload_conf()")
	s.await("SELECT FROM pg_replication_slots WHERE xmin IS NOT NULL")
	user.wantSnapshotHolder("slot reports")

	s.sql("REVOKE SELECT ON pg_stat_activity FROM PUBLIC")
	user.finds("snapshots", backend.SeverityHint)
}

func TestSnapshotIsJudgedByThePaceOfTheServer(t *testing.T) {
	for name, c := range map[string]struct {
		first, later int64
		old          bool
	}{
		"half a minute on a quiet server": {6000, 6100, true},
		"a second on a busy server":       {6000, 9000, false},
		"it has ended":                    {6000, 2000, false},
		"new on an idle server":           {3, 3, false},
	} {
		if old := (snapshot{Age: c.first}).isOld(snapshot{Age: c.later}); old != c.old {
			t.Errorf("%s: old = %v, want %v", name, old, c.old)
		}
	}
}
