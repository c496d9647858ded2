//go:build linux

package postgres

import (
	"context"
	"errors"
	"strings"
	"testing"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/testkit/await"
	"example.com/redlock/testkit/pgserver"
)

// replicated returns an initialised server of the test's own, and a standby that streams from it.
func replicated(t *testing.T) (primary, standby setup, kill func() error) {
	t.Parallel()
	primary, own := blankSetup(t).impatient().onOwn(func(ctx context.Context) (*pgserver.Server, error) { return pgserver.Start(ctx) })
	primary.initialize()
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
	s.finds("standbys", backend.SeverityHint)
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

func TestThePromotionOfASynchronousStandbyCausesNoPause(t *testing.T) {
	for _, names := range []string{"*", `FIRST 1 (other, "WalReceiver")`} {
		t.Run(names, func(t *testing.T) {
			s, standby, kill := replicated(t)
			s.setSynchronous(names)
			s.take(s.open())
			s.must(kill())
			standby.sql("SELECT pg_promote()")
			standby.refused(redlock.ErrHeld)
			standby.takeNamed("free", redlock.Exclusive)
		})
	}
}

// A promoted standby cannot know whether it was the synchronous one.
func TestAnAsynchronousStandbyBesideASynchronousOneCausesAPause(t *testing.T) {
	t.Parallel()
	s, own := blankSetup(t).impatient().onOwn(func(ctx context.Context) (*pgserver.Server, error) { return pgserver.Start(ctx) })
	s.initialize()
	synchronous := s.on(own.Standby)
	synchronous.sql("ALTER SYSTEM SET primary_conninfo = 'postgres://" + own.Addr() + "/postgres?user=test&application_name=near'")
	synchronous.sql("SELECT pg_reload_conf()")
	s.await("SELECT FROM pg_stat_replication WHERE application_name = 'near'")
	s.setSynchronous("near")
	s.cycle(0)

	far := s.on(own.Standby)
	s.await("SELECT FROM pg_stat_replication WHERE state = 'streaming' HAVING count(*) = 2")
	s.cycle(0)
	s.awaitStandbys()
	s.must(own.Kill())
	far.setSynchronous("")
	far.sql("SELECT pg_promote()")
	far.wantPause(far.open().Ping(t.Context()), minPause)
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
	s.sql("GRANT EXECUTE ON FUNCTION pg_postmaster_start_time TO PUBLIC; REVOKE EXECUTE ON FUNCTION pg_control_system FROM PUBLIC")
	user.initialize()
	restart()
	user.wantPause(user.open().Ping(t.Context()), minPause)
	user.agePause(minPause)
	user.cycle(0)
	if rows := s.sql("SELECT FROM @.counters WHERE slot < 0"); rows != 2 {
		t.Errorf("%d rows describe the server after three restarts, want 2", rows)
	}
}
