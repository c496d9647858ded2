package integration

import (
	"context"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/test/internal/fault"
)

// These tests cover the short pause, which docs/redis.md offers to a service with brief locks on one server.
const (
	briefMaxTTL = 4 * time.Second
	// shortPause is the quarantine for briefMaxTTL, and defaultPause is the one for the default max-ttl.
	shortPause   = 6 * time.Second
	defaultPause = 45 * time.Second
	// shortPauseLimit leaves a busy machine time, and still tells the two pauses apart.
	shortPauseLimit = 25 * time.Second
)

func briefOptions() *redlock.Options { return &redlock.Options{MaxTTL: briefMaxTTL} }

// wipe is a fault after which a server is empty.
type wipe = func(context.Context, *redisserver.Server) error

// startBriefService initialises one server for briefMaxTTL, and returns it with a client that has used a lock.
func startBriefService(t *testing.T) (*redisServers, *redlock.Locker) {
	t.Helper()
	rs := start(t, 1)
	// Otherwise the service would store this record in the background, and notice a flush that came first. A client
	// stores none if its reading of the clock was slow, so several may be needed.
	await.True(t, patience, "the record of the clock is stored", func() bool {
		earlier := rs.open(briefOptions())
		warmUp(t, earlier)
		closeLocker(t, earlier)
		n, _ := rs.Do(0, "EXISTS", "redlock:clock").AsInt64()
		return n == 1
	})
	service := rs.open(briefOptions())
	warmUp(t, service)
	return rs, service
}

// loseData empties the only server, and returns a time just before that.
func (rs *redisServers) loseData(empty wipe) (lost time.Time) {
	rs.T.Helper()
	lost = time.Now()
	rs.Inject(empty, 0)
	return lost
}

func wantLockAfterShortPause(t *testing.T, lk *redlock.Locker, name string, lost time.Time) {
	t.Helper()
	_, err := lk.Acquire(t.Context(), name, &redlock.AcquireOptions{Wait: shortPauseLimit})
	if took := time.Since(lost); err != nil || took < shortPause {
		t.Fatalf("got the error %v after %v, want a lock after %v to %v", err, took, shortPause, shortPauseLimit)
	}
}

// wantDefaultPause outwaits the short pause, and takes the rest of the quarantine from the refusal.
func wantDefaultPause(t *testing.T, lk *redlock.Locker, lost time.Time) {
	t.Helper()
	_, err := lk.Acquire(t.Context(), "x", &redlock.AcquireOptions{Wait: shortPause + answerTime})
	wantErrors(t, err, []error{redlock.ErrQuarantined})
	if pause := votes(t, err)[0].Remaining + time.Since(lost); pause < defaultPause {
		t.Errorf("the pause lasts %v in all, want at least %v", pause, defaultPause)
	}
}

func TestARunningServiceHasTheShortPause(t *testing.T) {
	testaid.Nightly(t, "it waits out a quarantine, with leases of a few seconds")
	t.Parallel()
	for name, empty := range map[string]wipe{"restart": fault.RestartEmpty, "flush": fault.Flush} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rs, service := startBriefService(t)
			// A renewal would reveal the loss, and end the lease early even without a pause.
			first := mustAcquire(t, rs.open(briefOptions()), "x", &redlock.AcquireOptions{NoRenew: true})
			wantLockAfterShortPause(t, service, "x", rs.loseData(empty))
			if first.Context().Err() == nil {
				t.Error("there are two holders, want the first lease to have ended")
			}

			// The service has stored its max-ttl again, so the server needs no second Init.
			_, err := openBlank(t, rs.URLs(), briefOptions()).TryAcquire(t.Context(), "x", nil)
			wantErrors(t, err, []error{redlock.ErrHeld})
			_, err = openBlank(t, rs.URLs(), &redlock.Options{}).TryAcquire(t.Context(), "y", nil)
			wantErrors(t, err, []error{redlock.ErrMismatch})
		})
	}
}

func TestAShortMaxTTLLimitsEveryTTL(t *testing.T) {
	t.Parallel()
	_, service := startBriefService(t)
	asked := time.Now()
	deadline := mustAcquire(t, service, "x", &redlock.AcquireOptions{NoRenew: true}).Deadline()
	if ttl := deadline.Sub(asked); ttl < briefMaxTTL*9/10 || time.Until(deadline) > briefMaxTTL {
		t.Errorf("a lease with the default TTL lasts %v, want almost %v", ttl, briefMaxTTL)
	}
	_, err := service.Acquire(t.Context(), "y", &redlock.AcquireOptions{TTL: briefMaxTTL + time.Millisecond})
	wantErrors(t, err, []error{redlock.ErrBadOption})
}

// An empty server does not say which max-ttl it had, so only a client from before the loss can end the pause early.
func TestANewClientHasTheShortPauseOnlyBesideAnOlderOne(t *testing.T) {
	testaid.Nightly(t, "it waits out a quarantine, with leases of a few seconds")
	t.Parallel()
	t.Run("the older one has stopped", func(t *testing.T) {
		t.Parallel()
		rs, older := startBriefService(t)
		closeLocker(t, older)
		lost := rs.loseData(fault.RestartEmpty)
		wantDefaultPause(t, openBlank(t, rs.URLs(), briefOptions()), lost)
	})
	t.Run("an idle one notices a restart", func(t *testing.T) {
		t.Parallel()
		rs, _ := startBriefService(t)
		lost := rs.loseData(fault.RestartEmpty)
		wantLockAfterShortPause(t, openBlank(t, rs.URLs(), briefOptions()), "x", lost)
	})
	t.Run("an idle one misses a flush until its next call", func(t *testing.T) {
		t.Parallel()
		rs, older := startBriefService(t)
		lost := rs.loseData(fault.Flush)
		newcomer := openBlank(t, rs.URLs(), briefOptions())
		wantDefaultPause(t, newcomer, lost)
		_ = older.Ping(t.Context()) // it may report the quarantine, or may already have ended it
		wantLockAfterShortPause(t, newcomer, "x", lost)
	})
}
