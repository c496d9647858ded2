//go:build linux

package postgres

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/pgserver"
)

// ownServer returns an initialised server of the test's own.
func ownServer(t *testing.T) (setup, *pgserver.Server) {
	t.Parallel()
	s, own := blankSetup(t).impatient().onOwn(func(ctx context.Context) (*pgserver.Server, error) { return pgserver.Start(ctx) })
	s.initialize()
	return s, own
}

// replicated returns ownServer, and a standby that streams from it.
func replicated(t *testing.T) (primary, standby setup, kill func() error) {
	primary, own := ownServer(t)
	standby = primary.on(own.Standby)
	primary.await("SELECT FROM pg_stat_replication WHERE state = 'streaming'")
	return primary, standby, own.Kill
}

func (s setup) awaitStandbys() {
	s.sql("SELECT pg_logical_emit_message(true, 'test', '')") // flushes the commits that did not wait
	s.await("SELECT FROM pg_stat_replication HAVING bool_and(flush_lsn = pg_current_wal_lsn())")
}

func (s setup) setSynchronous(names string) {
	s.sql("ALTER SYSTEM SET synchronous_standby_names = '" + names + "'")
	s.sql("SELECT pg_reload_conf()")
	await.True(s, testTimeout, "the setting applies", func() bool {
		return s.sql("SELECT WHERE current_setting('synchronous_standby_names') = '"+names+"'") == 1
	})
}

// Faults: F142.
func TestLocksPauseAfterThePromotionOfAStandbyThatLags(t *testing.T) {
	s, standby, kill := replicated(t)
	standby.finds("role", backend.SeverityFailure)
	standby.refused(redlock.ErrUnfit)
	moved, err := s.open().TryAcquire(t.Context(), "moved", &redlock.AcquireOptions{TTL: testTimeout})
	s.must(err)
	handle, err := moved.Handle()
	s.must(err)
	s.awaitStandbys()

	standby.sql("ALTER SYSTEM SET primary_conninfo = ''")
	standby.sql("SELECT pg_reload_conf()")
	s.await("SELECT WHERE NOT EXISTS (SELECT FROM pg_stat_replication)")
	both := s.and(standby)
	forgotten := s.take(both.open())
	_, err = s.open().Resume(t.Context(), handle, nil)
	s.must(err)
	s.must(kill())
	standby.sql("SELECT pg_promote()")

	_, err = standby.open().TryAcquire(t.Context(), "job", nil)
	if standby.wantPause(err, minPause); !strings.Contains(err.Error(), "another server") {
		t.Errorf("got %v, want it to name the cause", err)
	}
	_, err = standby.open().Resume(t.Context(), handle, nil)
	standby.wantPause(err, minPause)
	standby.wantPause(standby.open().Ping(t.Context()), minPause)
	standby.finds("pause", backend.SeverityFailure)
	await.True(t, testTimeout, "the holder finds the new primary", func() bool {
		return errors.Is(forgotten.Extend(t.Context()), redlock.ErrLost)
	})
	standby.agePause(minPause)
	both.cycle(forgotten.Token())
}

func TestAHandleSurvivesAPause(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	handleOf := func(lease *redlock.Lease, err error) string {
		t.Helper()
		s.must(err)
		handle, err := lease.Handle()
		s.must(err)
		return handle
	}
	lk := s.open()
	handle := handleOf(lk.TryAcquire(t.Context(), "job", &redlock.AcquireOptions{TTL: 5 * time.Second}))
	s.sql("DELETE FROM @.counters WHERE slot < 0; SELECT @.pause_start(); UPDATE @.leases SET since = since - interval '1 min'")
	s.agePause(minPause - 6*time.Second)
	var last redlock.Wait
	handle = handleOf(lk.Resume(t.Context(), handle, &redlock.AcquireOptions{TTL: 5 * time.Second, OnWait: func(w redlock.Wait) { last = w }}))
	s.wantPause(last.Err, 6*time.Second)

	// No move of a lease from after the pause can have been lost.
	handleOf(s.impatient().open().Resume(t.Context(), handle, &redlock.AcquireOptions{TTL: time.Hour}))
}

func TestARecoveredBackupPauses(t *testing.T) {
	s, own := ownServer(t)
	s.cycle(0)
	backup, files := s.onOwn(own.Copy)
	backup.sql("ALTER SYSTEM SET restore_command = 'false'")
	s.must(errors.Join(files.Kill(), files.WriteFile("recovery.signal", nil), files.Restart(t.Context())))
	backup.await("SELECT WHERE NOT pg_is_in_recovery()")
	backup.wantPause(backup.open().Ping(t.Context()), minPause)
}

func TestACopyOfADatabasePauses(t *testing.T) {
	s, own := ownServer(t)
	s.sql("CREATE DATABASE shop")
	shop := s.at(own.URL("shop"))
	shop.sql(schemaSQL + "; " + endPauseSQL)
	s.sql("SELECT pg_terminate_backend(pid, 5000) FROM pg_stat_activity WHERE datname = 'shop'")
	s.sql("CREATE DATABASE snapshot TEMPLATE shop")
	shop.cycle(0)
	s.wantPause(s.at(own.URL("snapshot")).open().Ping(t.Context()), minPause)
}

// Revision 4 has left a record that spares a synchronous standby the pause, and its own functions would still honour that.
func TestThePromotionOfASynchronousStandbyPauses(t *testing.T) {
	s, standby, kill := replicated(t)
	s.setSynchronous("*")
	former := s
	former.options.Namespace += "-4"
	former.install(4)
	former.sql(endPauseSQL)
	both := s.and(standby)
	both.options.TTL = testTimeout
	survivor := s.take(both.open())
	s.must(kill())
	standby.sql("SELECT pg_promote()")

	_, err := standby.open().TryAcquire(t.Context(), "free", nil)
	s.wantPause(err, minPause)
	s.wantPause(former.at(standby.url).open().Ping(t.Context()), minPause)
	await.True(t, testTimeout, "the holder renews on the new primary", func() bool { return survivor.Extend(t.Context()) == nil })
	standby.initialize()
	standby.refused(redlock.ErrHeld)
	standby.takeNamed("free", redlock.Exclusive)
}

// Neon's computes restart often. A restore is such a restart, with another value of one setting.
func TestOnNeonARestorePausesButAnUpgradeAfterARestartDoesNot(t *testing.T) {
	t.Parallel()
	s, own := blankSetup(t).impatient().onOwn(server.Copy)
	restartOn := func(branch string) {
		s.must(errors.Join(own.Kill(), own.WriteFile("postgresql.auto.conf", []byte("neon.timeline_id = "+branch+"\n")), own.Restart(t.Context())))
	}
	restartOn("main")
	s.install(4)
	s.sql(endPauseSQL)
	restartOn("main")
	s.cycle(0)
	s.wantRevision(revision)
	restartOn("restored")
	s.wantPause(s.open().Ping(t.Context()), minPause)
}

func TestARestartPausesOnlyAServerThatHidesItsHistory(t *testing.T) {
	t.Parallel()
	s, own := newSetup(t).impatient().onOwn(server.Copy)
	user := s.as(s.newUser())
	restart := func() {
		user.cycle(0)
		s.must(errors.Join(own.Kill(), own.Restart(t.Context())))
	}
	restart()
	s.sql("REVOKE SELECT ON pg_subscription_rel FROM PUBLIC; REVOKE EXECUTE ON FUNCTION pg_postmaster_start_time FROM PUBLIC")
	restart()
	user.finds("failover", backend.SeverityOK)
	s.sql("GRANT EXECUTE ON FUNCTION pg_postmaster_start_time TO PUBLIC; REVOKE EXECUTE ON FUNCTION pg_control_system FROM PUBLIC")
	user.initialize()
	user.finds("failover", backend.SeverityHint)
	restart()
	user.wantPause(user.open().Ping(t.Context()), minPause)
	user.agePause(minPause)
	user.cycle(0)
	if rows := s.sql("SELECT FROM @.counters WHERE slot < 0"); rows != 2 {
		t.Errorf("%d rows describe the server after three restarts, want 2", rows)
	}
}
