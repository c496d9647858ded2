//go:build linux

package postgres

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/testkit/pgserver"
	"example.com/redlock/internal/testutil/testaid"
)

// logicalPair returns two initialised servers. The first publishes all its tables, and the second has the subscription
// "move" to them.
func logicalPair(t *testing.T) (publisher, replica setup) {
	t.Parallel()
	publisher, own := blankSetup(t).onOwn(func(ctx context.Context) (*pgserver.Server, error) {
		return pgserver.Start(ctx, "--wal_level=logical", "--wal_retrieve_retry_interval=100ms", "--wal_receiver_status_interval=1")
	})
	publisher.initialize()
	replica = publisher.on(own.Copy)
	replica.sql("TRUNCATE @.counters") // the subscription copies them
	publisher.sql("CREATE PUBLICATION move FOR ALL TABLES")
	// The address has no @, which would stand for the schema.
	replica.sql("CREATE SUBSCRIPTION move CONNECTION 'postgres://" + own.Addr() + "/postgres?user=test' PUBLICATION move")
	replica.await("SELECT FROM pg_subscription_rel HAVING bool_and(srsubstate = 'r')")
	return publisher, replica
}

// Faults: F141.
func TestALogicalReplicaRefusesLocks(t *testing.T) {
	testaid.Nightly(t, "it starts a publisher and a logical replica, and waits for replication")
	publisher, replica := logicalPair(t)
	publisher.finds("subscriptions", backend.SeverityOK)
	handle, err := publisher.take(publisher.open()).Handle()
	publisher.must(err)
	replica.await("SELECT FROM @.leases")
	user := replica.as(replica.newUser()).impatient()
	_, tryErr := user.open().TryAcquire(t.Context(), "free", nil)
	_, resumeErr := user.open().Resume(t.Context(), handle, nil)
	st, _ := user.store()
	_, renewErr := st.sendRenewals(t.Context(), []operation{newOperation("job", "id", time.Second)})
	for _, err := range []error{tryErr, resumeErr, renewErr, user.open().Ping(t.Context())} {
		if user.want(err, redlock.ErrUnfit); !strings.Contains(err.Error(), "logical replica") {
			t.Errorf("got %v, want it to name the cause", err)
		}
	}
	user.finds("role", backend.SeverityFailure)
	wantWarning := func(when string, lk *redlock.Locker) {
		t.Helper()
		findings, _ := lk.Doctor(t.Context()) // a failure is among the findings
		if !slices.ContainsFunc(findings, func(f backend.Finding) bool {
			return f.Check == "subscriptions" && f.Severity == backend.SeverityWarning && strings.Contains(f.Text, "subscription move ")
		}) {
			t.Errorf("%s: Doctor = %+v, want a warning that names the subscription", when, findings)
		}
	}
	wantWarning("with Open", user.open())
	wantWarning("with New", user.lockerOnPool(user.pool()))
	wantWarning("with NewDB and pgx", user.lockerOn(user.database("pgx")))
	wantWarning("with NewDB and lib/pq", user.lockerOn(user.database("postgres")))

	if replica.sql("SELECT FROM @.counters") != publisher.sql("SELECT FROM @.counters") {
		t.Error("the clients have added token counters to the replica, want only those of the publisher")
	}

	other := setupAt(t, replica.url)
	other.initialize()
	other.finds("subscriptions", backend.SeverityOK) // this namespace is not replicated

	replica.sql("ALTER SUBSCRIPTION move DISABLE")
	wantWarning("with a disabled subscription", user.open())
	replica.sql("DROP FUNCTION @.facts")
	wantWarning("before Init", user.open())
	_, err = replica.open().Init(t.Context(), nil)
	replica.want(err, redlock.ErrUnfit)

	replica.sql("ALTER SUBSCRIPTION move SET (slot_name = NONE); DROP SUBSCRIPTION move")
	replica.sql("REVOKE SELECT ON pg_subscription_rel FROM PUBLIC")
	user.finds("subscriptions", backend.SeverityHint)
}

// The steps are those of "Moving to another server" in README.md.
//
// Faults: F141.
func TestLocksMoveToALogicalReplica(t *testing.T) {
	testaid.Long(t, "it starts a publisher and a logical replica")
	old, replica := logicalPair(t)
	finished, err := old.open().TryAcquire(t.Context(), "nightly", &redlock.AcquireOptions{MinHold: time.Hour})
	old.must(err)
	old.must(finished.Release(t.Context()))
	holder := old.take(old.open())
	old.options.ConnectWait = time.Second
	waiting, waited := old.open(), make(chan error, 1)
	go func() {
		_, err := waiting.Acquire(t.Context(), "job", &redlock.AcquireOptions{Wait: testTimeout})
		waited <- err
	}()
	old.await("SELECT FROM @.leases WHERE state = 'waiting'")

	old.sql("ALTER DATABASE postgres SET default_transaction_read_only = on")
	old.sql(`SELECT pg_terminate_backend(pid, 5000) FROM pg_stat_activity
		WHERE datname = 'postgres' AND backend_type = 'client backend' AND pid <> pg_backend_pid()`)
	var end string
	old.must(old.pool().QueryRow(t.Context(), "SELECT pg_current_wal_lsn()::text").Scan(&end))
	old.await("SELECT FROM pg_replication_slots WHERE slot_name = 'move' AND confirmed_flush_lsn >= '" + end + "'")
	replica.sql("DROP SUBSCRIPTION move")

	old.want(<-waited, redlock.ErrUnfit)
	_, err = old.open().TryAcquire(t.Context(), "free", nil)
	old.want(err, redlock.ErrUnfit)
	if holder.Extend(t.Context()) == nil {
		t.Error("the holder has renewed its lease on the old server, want an error")
	}
	replica.finds("subscriptions", backend.SeverityOK)
	replica.refused(redlock.ErrHeld)
	_, err = replica.open().TryAcquire(t.Context(), "nightly", nil)
	replica.want(err, redlock.ErrHeld)
	replica.sql("DELETE FROM @.leases") // instead of waiting for them to expire
	replica.cycle(holder.Token())
}
