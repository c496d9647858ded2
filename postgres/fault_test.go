//go:build linux

package postgres

import (
	"context"
	"errors"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
)

func TestLeaseOutlastsACrash(t *testing.T) {
	s := newSetup(t)
	// Check the setting too, because a crash does not reliably lose an asynchronous commit.
	s.sql("ALTER TABLE @.leases ADD CHECK (current_setting('synchronous_commit') = 'on')")
	lease := s.take(s.open())
	s.must(errors.Join(server.Kill(), server.Restart(t.Context())))
	s.refused(redlock.ErrHeld)
	await.True(t, testTimeout, "the lease is extended", func() bool { return lease.Extend(t.Context()) == nil })
}

// Faults: B64.
func TestNothingHangsOnAFrozenServer(t *testing.T) {
	t.Parallel()
	s, own := newSetup(t).onOwn(server.Copy)
	s.options.ConnectWait = time.Hour
	lk := s.open()
	s.must(s.take(lk).Release(t.Context()))
	s.must(own.Freeze())
	ended := make(chan error, 2)
	go func() {
		_, err := lk.Acquire(t.Context(), "job", &redlock.AcquireOptions{Wait: time.Millisecond})
		ended <- err
		ended <- lk.Close(t.Context())
	}()
	await.True(t, testTimeout, "Acquire and Close return", func() bool { return len(ended) == 2 })
	s.want(<-ended, redlock.ErrNoQuorum)
	s.must(<-ended)
}

// A cancel request can crash PgBouncer 1.18.
func TestAbandonedRequestIsNotCancelled(t *testing.T) {
	s := newSetup(t)
	st, _ := s.store()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	const sleeper = " FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
	ended := make(chan error, 1)
	go func() { ended <- st.queryJSON(ctx, "SELECT pg_sleep(60)", nil) }()
	s.await("SELECT" + sleeper)
	cancel()
	s.want(<-ended, context.Canceled)
	s.must(st.Close(t.Context())) // Close would wait until any cancel request was sent
	if s.sql("SELECT pg_terminate_backend(pid)"+sleeper) != 1 {
		t.Error("the statement was cancelled")
	}
}

func TestGrantFailsIfItMissesTheSynchronousStandby(t *testing.T) {
	t.Parallel()
	s := newSetup(t).on(server.Copy)
	c := s.caller()
	s.loseStandby()
	ended := make(chan error, 1)
	go func() {
		var err error
		for err == nil { // the server reloads its configuration asynchronously
			_, err = c.Try(t.Context())
		}
		ended <- err
	}()
	s.await("SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND application_name = 'redlock'")
	await.True(t, testTimeout, "Try fails", func() bool { return len(ended) > 0 })
}

func TestTokensGrowAfterRowsAreDeletedOrTheClockIsSetBack(t *testing.T) {
	s := newSetup(t)
	token := s.cycle(0)
	s.sql("TRUNCATE @.leases; DELETE FROM @.counters WHERE slot >= 0")
	token = s.cycle(token)
	s.sql("UPDATE @.counters SET token = token + 3600e6 WHERE slot >= 0") // as if the clock had been an hour ahead
	s.cycle(s.cycle(token + 3600e6))
}

func TestTokensGrowAfterARestore(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	token := s.cycle(0)
	restored := s.on(server.Copy)
	restored.cycle(s.cycle(token))
}
