//go:build unix

package reclaim

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/test/internal/fault"
	"example.com/redlock/test/internal/fixture"
)

// shortTTL is for leases that a test outlasts. It leaves a busy machine enough time for a restart.
const shortTTL = 12 * time.Second

// site is some servers, and a holder that reaches them through proxies.
type site struct {
	*fixture.Redis
	t      *testing.T
	holder *redlock.Locker
}

func newSite(t *testing.T, servers int, o redlock.Options) *site {
	t.Helper()
	t.Parallel()
	rs := fixture.StartRedis(t, servers)
	rs.AddProxies()
	return &site{rs, t, open(t, rs.URLs(), o)}
}

// newcomer returns a new client, which bypasses the proxies and has seen no restart.
func (s *site) newcomer() *redlock.Locker {
	var urls []string
	for _, server := range s.Servers {
		urls = append(urls, server.URL())
	}
	return open(s.t, urls, redlock.Options{})
}

// expiry returns when the first server will drop the job's key, or the zero time if it has none.
func (s *site) expiry() time.Time {
	s.t.Helper()
	ms, err := s.Do(0, "PEXPIRETIME", key(job)).AsInt64()
	fixture.Must(s.t, err)
	if ms < 0 {
		return time.Time{}
	}
	return time.UnixMilli(ms)
}

// restartAndReclaim restarts the first server without its data, and waits until the job's key is back.
func (s *site) restartAndReclaim() {
	s.t.Helper()
	s.Inject(fault.RestartEmpty, 0)
	await.True(s.t, patience, "the lease is restored", func() bool { return !s.expiry().IsZero() })
}

// awaitReconnect returns when the holder acquires locks again. It has restored all that it will by then.
func (s *site) awaitReconnect() {
	s.t.Helper()
	fixture.Must(s.t, acquire(s.t, s.holder, "free", redlock.AcquireOptions{}).Release(s.t.Context()))
}

// whileCutOff keeps the holder from all servers during f.
func (s *site) whileCutOff(f func()) {
	s.t.Helper()
	fixture.Must(s.t, faultproxy.Network(s.Proxies).SetDown(true))
	f()
	fixture.Must(s.t, faultproxy.Network(s.Proxies).SetDown(false))
	s.awaitReconnect()
}

// wantNoKey waits, because a client may remove the key of a lost lease in the background.
func (s *site) wantNoKey() {
	s.t.Helper()
	await.True(s.t, patience, "the key is gone", func() bool { return s.expiry().IsZero() })
}

func wantEnd(t *testing.T, lease *redlock.Lease, want error) {
	t.Helper()
	await.True(t, patience, "the lease ends", func() bool { return lease.Context().Err() != nil })
	if cause := context.Cause(lease.Context()); !errors.Is(cause, want) {
		t.Fatalf("the lease ended with %v, want %v", cause, want)
	}
}

// extend repeats Extend while the servers are too slow to answer it.
func extend(t *testing.T, lease *redlock.Lease) (err error) {
	t.Helper()
	await.True(t, patience, "the servers answer Extend", func() bool {
		err = lease.Extend(t.Context())
		return errors.Is(err, redlock.ErrLost) || !errors.Is(err, redlock.ErrNoQuorum)
	})
	return err
}

func wantLostAtRenewal(t *testing.T, lease *redlock.Lease) {
	t.Helper()
	if err := extend(t, lease); !errors.Is(err, redlock.ErrLost) {
		t.Fatalf("Extend returned %v, want ErrLost", err)
	}
}

// withAndWithoutRestart runs a test twice on one server. maybeRestart is restartAndReclaim, or does nothing.
func withAndWithoutRestart(t *testing.T, test func(t *testing.T, s *site, maybeRestart func())) {
	t.Parallel()
	t.Run("no restart", func(t *testing.T) { test(t, newSite(t, 1, redlock.Options{}), func() {}) })
	t.Run("restart", func(t *testing.T) {
		s := newSite(t, 1, redlock.Options{})
		test(t, s, s.restartAndReclaim)
	})
}

// wantOriginalExpiry checks that a lease which is not being renewed gains no time, and is protected until its deadline.
func (s *site) wantOriginalExpiry(lease *redlock.Lease, maybeRestart func()) {
	s.t.Helper()
	const age = 3 * time.Second // a renewal would move the expiry by at least this much
	deadline, original := lease.Deadline(), s.expiry()
	await.True(s.t, patience, "the lease has aged", func() bool { return time.Until(original) < shortTTL-age })
	maybeRestart()
	if expiry := s.expiry(); expiry.Before(deadline) || expiry.Sub(original) >= age {
		s.t.Errorf("the key's expiry has moved by %v, to %v after the deadline", expiry.Sub(original), expiry.Sub(deadline))
	}
	acquire(s.t, s.newcomer(), job, redlock.AcquireOptions{})
	if time.Now().Before(deadline) || lease.Deadline().After(deadline) {
		s.t.Errorf("a rival has the lock %v after the deadline, which has moved by %v", time.Since(deadline), lease.Deadline().Sub(deadline))
	}
}

func TestALeaseWithoutRenewalKeepsItsExpiry(t *testing.T) {
	withAndWithoutRestart(t, func(t *testing.T, s *site, maybeRestart func()) {
		lease := acquire(t, s.holder, job, redlock.AcquireOptions{TTL: shortTTL, NoRenew: true})
		s.wantOriginalExpiry(lease, maybeRestart)
		wantEnd(t, lease, redlock.ErrLost)
	})
}

// The body of Do ignores its context, so the lease is neither renewed nor released.
func TestALeasePastMaxHoldKeepsItsExpiry(t *testing.T) {
	withAndWithoutRestart(t, func(t *testing.T, s *site, maybeRestart func()) {
		o := &redlock.AcquireOptions{TTL: shortTTL, MaxHold: time.Second}
		err := s.holder.Do(t.Context(), job, o, func(_ context.Context, lease *redlock.Lease) error {
			wantEnd(t, lease, redlock.ErrMaxHold)
			s.wantOriginalExpiry(lease, maybeRestart)
			return nil
		})
		if !errors.Is(err, redlock.ErrMaxHold) {
			t.Errorf("Do returned %v, want ErrMaxHold", err)
		}
	})
}

func TestAReclaimedLeaseIsRenewedUntilMaxHold(t *testing.T) {
	s := newSite(t, 1, redlock.Options{})
	lease := acquire(t, s.holder, job, redlock.AcquireOptions{TTL: shortTTL, MaxHold: shortTTL + time.Second})
	s.restartAndReclaim()
	restored := s.expiry()
	await.True(t, patience, "the lease is renewed", func() bool { return s.expiry().Sub(restored) > time.Second })
	wantEnd(t, lease, redlock.ErrMaxHold)
}

// Faults: F10.
func TestAKeyThatIsDeletedByHandEndsTheLease(t *testing.T) {
	withAndWithoutRestart(t, func(t *testing.T, s *site, maybeRestart func()) {
		lease := acquire(t, s.holder, job, redlock.AcquireOptions{})
		maybeRestart()
		s.awaitReconnect()
		fixture.Must(t, extend(t, lease))
		fixture.Must(t, s.Do(0, "DEL", key(job)).Error())
		wantLostAtRenewal(t, lease)
		s.wantNoKey()
	})
}

// inEachMode runs a test for an exclusive holder and for a reader.
func inEachMode(t *testing.T, name string, servers int, test func(*testing.T, *site, *redlock.Lease)) {
	for label, mode := range map[string]redlock.Mode{"exclusive": redlock.Exclusive, "shared": redlock.Shared} {
		t.Run(name+"/"+label, func(t *testing.T) {
			s := newSite(t, servers, redlock.Options{})
			test(t, s, acquire(t, s.holder, job, redlock.AcquireOptions{Mode: mode}))
		})
	}
}

func TestBreakEndsTheLease(t *testing.T) {
	t.Parallel()
	for name, play := range map[string]func(s *site, lease *redlock.Lease, breakIt func()){
		"no restart": func(_ *site, _ *redlock.Lease, breakIt func()) { breakIt() },
		"after a reclaim": func(s *site, _ *redlock.Lease, breakIt func()) {
			s.restartAndReclaim()
			breakIt()
		},
		"before a restart with data": func(s *site, _ *redlock.Lease, breakIt func()) {
			s.whileCutOff(func() {
				breakIt()
				s.Text(0, "SAVE")
				s.Restart(0)
			})
		},
		"noticed before an empty restart": func(s *site, lease *redlock.Lease, breakIt func()) {
			breakIt()
			wantLostAtRenewal(s.t, lease)
			s.whileCutOff(func() { s.Inject(fault.RestartEmpty, 0) })
		},
	} {
		for _, now := range []bool{false, true} {
			inEachMode(t, fmt.Sprintf("%s/now=%t", name, now), 1, func(t *testing.T, s *site, lease *redlock.Lease) {
				play(s, lease, func() { fixture.Must(t, s.newcomer().Break(t.Context(), job, &redlock.BreakOptions{Now: now})) })
				wantLostAtRenewal(t, lease)
			})
		}
	}
}

func TestABreakThatOneServerOfThreeRemembersEndsTheLease(t *testing.T) {
	testaid.Nightly(t, "a reclaim waits only 200 ms to hear of a break")
	t.Parallel()
	for _, now := range []bool{false, true} {
		inEachMode(t, fmt.Sprintf("now=%t", now), 3, func(t *testing.T, s *site, lease *redlock.Lease) {
			await.True(t, patience, "the third server has the lease", func() bool { return s.Text(2, "GET", key(job)) != "" })
			fixture.Must(t, s.newcomer().Break(t.Context(), job, &redlock.BreakOptions{Now: now}))
			s.SetRoundTrip(50*time.Millisecond, 2) // it answers last
			s.Kill(0, 1)
			s.Restart(0, 1)
			s.awaitReconnect()
			wantLostAtRenewal(t, lease)
		})
	}
}

func TestARivalThatGotInFirstEndsTheLease(t *testing.T) {
	t.Parallel()
	for name, loseDataBefore := range map[string]func(s *site, rival func()){
		"flush": func(s *site, rival func()) {
			s.Inject(fault.Flush, 0)
			rival()
		},
		"restart": func(s *site, rival func()) {
			s.whileCutOff(func() {
				s.Inject(fault.RestartEmpty, 0)
				rival()
			})
		},
	} {
		inEachMode(t, name+"/it still holds", 1, func(t *testing.T, s *site, lease *redlock.Lease) {
			var rival *redlock.Lease
			loseDataBefore(s, func() { rival = acquire(t, s.newcomer(), job, redlock.AcquireOptions{}) })
			wantLostAtRenewal(t, lease)
			fixture.Must(t, extend(t, rival))
		})
		inEachMode(t, name+"/it has released", 1, func(t *testing.T, s *site, lease *redlock.Lease) {
			loseDataBefore(s, func() {
				fixture.Must(t, acquire(t, s.newcomer(), job, redlock.AcquireOptions{}).Release(t.Context()))
			})
			wantLostAtRenewal(t, lease)
			s.wantNoKey()
		})
	}
}

func TestALeaseThatIsReleasedDuringAnOutageIsNotRestored(t *testing.T) {
	s := newSite(t, 1, redlock.Options{})
	lease := acquire(t, s.holder, job, redlock.AcquireOptions{})
	s.whileCutOff(func() {
		s.Inject(fault.RestartEmpty, 0)
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		_ = lease.Release(ctx) // it cannot reach the server
	})
	s.wantNoKey()
}

// Another library raises no counter, so a holder could not tell that its client has had the lock.
func TestAPlainKeyIsNotReclaimed(t *testing.T) {
	s := newSite(t, 1, redlock.Options{PlainKeys: true})
	lease := acquire(t, s.holder, job, redlock.AcquireOptions{})
	s.whileCutOff(func() { s.Inject(fault.RestartEmpty, 0) })
	wantLostAtRenewal(t, lease)
	if value := s.Text(0, "GET", job); value != "" {
		t.Errorf("the key is back, with the value %q", value)
	}
}
