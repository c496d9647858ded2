//go:build linux

package postgres

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/testkit/await"
)

// expireLogin refuses the role's further logins and leaves its sessions alone, as an expired password does.
func (s setup) expireLogin(role string) { s.sql("ALTER USER " + role + " NOLOGIN") }

func (s setup) backendPID(st *store) (pid int) {
	s.Helper()
	s.must(st.queryJSON(s.Context(), "SELECT pg_backend_pid()", &pid))
	return pid
}

func TestOldConnectionStaysUntilItsReplacementHasLoggedIn(t *testing.T) {
	t.Parallel()
	for name, refuse := range map[string]func(setup, string){"expired login": setup.expireLogin, "full server": setup.fillServer} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSetup(t)
			user, role := s.limited(noLimit)
			user, proxy := user.proxied()
			holder := user.at(user.url + "?pool_max_conn_lifetime=200ms&pool_max_conns=1&sslmode=disable").caller()
			s.occupyWatchdog(holder.store)
			holder.try(true)
			waiter := s.callerOn(holder.store)
			waiter.awaitListening()
			workUntil := func(what string, done func() bool) {
				await.True(t, testTimeout, what, func() bool {
					s.renews(holder.claim)
					waiter.try(false)
					return done()
				})
			}

			refuse(s, role)
			logins := proxy.Stats().Accepted
			workUntil("a login is refused", func() bool { return proxy.Stats().Accepted > logins && proxy.Stats().Open == 1 })
			old := s.backendPID(holder.store)

			s.sql("ALTER USER " + role + " LOGIN CONNECTION LIMIT -1")
			workUntil("the connection is replaced", func() bool { return s.backendPID(holder.store) != old && proxy.Stats().Open == 1 })
			waiter.awaitListening()
		})
	}
}

func TestLeaseOutlastsTheLifetimeOfTheCallersConnections(t *testing.T) {
	withEachDriver(t, func(s setup, driverName string) {
		s = newSetup(s.T)
		user, role := s.limited(noLimit)
		db := user.database(driverName)
		lease := s.take(s.lockerOn(db))
		s.expireLogin(role)
		db.SetConnMaxLifetime(time.Nanosecond)
		s.must(errors.Join(lease.Extend(s.Context()), lease.Extend(s.Context()), lease.Release(s.Context())))
	})
}

func TestWorkingConnectionIsKeptWhenAnotherBreaks(t *testing.T) {
	kinds := map[string]func(setup) application{"stdlib": applications["stdlib"], "pq": applications["pq"]}
	withEachKindOfStore(t, kinds, func(s setup, open func(setup) application) {
		user, role := s.limited(noLimit)
		st := open(user).store
		holder := s.holders(st, 1)[0]
		ended := make(chan error, 1)
		go func() { ended <- st.queryJSON(s.Context(), "SELECT pg_sleep(60)", nil) }()
		sleeping := " FROM pg_stat_activity WHERE wait_event = 'PgSleep' AND usename = '" + role + "'"
		s.await("SELECT" + sleeping)
		s.renews(holder) // on a second connection
		s.expireLogin(role)
		s.sql("SELECT pg_terminate_backend(pid)" + sleeping)
		<-ended
		s.renews(holder)
	})
}

// stubSession stands in for a connection.
type stubSession struct {
	session
	ended atomic.Bool
}

func (s *stubSession) broken() bool { return s.ended.Load() }
func (s *stubSession) end(bool)     { s.ended.Store(true) }

var errStubLogin = errors.New("the login is refused")

// stubPool is a pool with one open claim. Each of its logins blocks until the test provides a result.
type stubPool struct {
	*pool
	t       *testing.T
	results chan error
}

func newStubPool(t *testing.T) *stubPool {
	set, p := newPoolSet(), &stubPool{t: t, results: make(chan error, 1)}
	t.Cleanup(set.end)
	set.demand.claims.Add(1)
	p.pool = set.newRoute(func(ctx context.Context) (session, error) {
		select {
		case err := <-p.results:
			return new(stubSession), err
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}, poolLimits{size: poolSize, lifetime: time.Hour, keepsLast: true}).pool
	return p
}

// take borrows a link for a renewal.
func (p *stubPool) take() *link {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.t.Context(), testTimeout)
	defer cancel()
	l, err := p.borrow(ctx, kindRenewal)
	if err != nil {
		p.t.Fatal(err)
	}
	return l
}

// takeNew borrows a new link, and backdates its creation by age.
func (p *stubPool) takeNew(age time.Duration) *link {
	p.results <- nil
	l := p.take()
	l.created = time.Now().Add(-age)
	return l
}

// await calls done with the pool's mutex held.
func (p *stubPool) await(what string, done func() bool) {
	p.t.Helper()
	await.True(p.t, testTimeout, what, func() (is bool) {
		p.update(func() { is = done() })
		return is
	})
}

func TestReplacementsArePacedAndDelayNoRenewal(t *testing.T) {
	p := newStubPool(t)
	p.put(p.takeNew(2*time.Hour), false)
	for _, seconds := range []time.Duration{1, 2, 4, 8, 16, 32, 60, 60} {
		p.update(func() { p.aging.notBefore = time.Time{} })
		old := p.take() // while the login hangs
		want, begun := seconds*time.Second, time.Now()
		p.results <- errStubLogin
		p.await("the login has failed", func() bool { return !p.aging.replacing })
		p.put(old, false)
		p.update(func() {
			next := p.aging.notBefore
			tooEarly := p.aging.replacing && time.Now().Before(next)
			if tooEarly || next.Sub(begun) < want/2 || time.Until(next) > want {
				t.Errorf("got %+v, want a back-off of up to %v", p.aging, want)
			}
		})
	}
}

func TestReplacementStaysWhileTheOldConnectionIsBusy(t *testing.T) {
	p := newStubPool(t)
	p.put(p.takeNew(2*time.Hour), false)
	old := p.take()
	p.results <- nil
	p.await("the replacement has logged in", func() bool { return !p.aging.replacing })
	if old.broken() {
		t.Error("the connection was closed during a request")
	}
	p.put(old, false)
	if p.take() == old {
		t.Error("the old connection is still used")
	}
	p.await("the old connection is closed", old.broken)
}

func TestWorkingConnectionIsKeptWhenAnotherIsSilent(t *testing.T) {
	p := newStubPool(t)
	silent, working := p.takeNew(0), p.takeNew(0)
	p.suspect(silent, silent.broken, func() { silent.end(true) })
	p.put(working, false)
	p.update(func() { p.suspicions[0].since = time.Now().Add(-2 * maxSilence) })
	p.await("the silent connection is closed", silent.broken)
	p.put(silent, false)
	p.results <- errStubLogin
	p.await("the suspicion has ended", func() bool { return len(p.suspicions) == 0 })
	if p.take() != working {
		t.Error("the working connection was closed")
	}
}

// A replacement would be the next link to be used, so the pool might never shrink.
func TestOldConnectionIsNotReplacedWhileItIsUnused(t *testing.T) {
	for _, listens := range []bool{false, true} {
		p := newStubPool(t)
		l := p.takeNew(0)
		p.put(l, false)
		p.update(func() {
			l.listens = listens
			p.replaceAged(time.Now().Add(2 * time.Hour))
			if p.aging.replacing != listens {
				t.Errorf("listens = %v: replacing = %v, want only a listening connection to be replaced", listens, p.aging.replacing)
			}
		})
	}
}

func TestBrokenConnectionIsReplacedWithoutDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newStubPool(t)
		broken, other := p.takeNew(0), p.takeNew(0)
		p.put(other, false)
		broken.end(true)
		begun := time.Now()
		p.put(broken, false)
		if p.takeNew(0) == other {
			t.Error("the other connection was not replaced")
		}
		if took := time.Since(begun); took >= lastChance {
			t.Errorf("the replacement took %v, want less than %v", took, lastChance)
		}
	})
}

func TestConnectionsThatBreakTogetherCostOneLogin(t *testing.T) {
	p := newStubPool(t)
	for _, l := range []*link{p.takeNew(0), p.takeNew(0)} {
		l.end(true)
		p.put(l, false)
	}
	p.results <- nil
	p.await("the login has ended", func() bool { return !p.opening })
	p.update(func() {
		if len(p.idle) != 1 {
			t.Errorf("%d idle connections, want the new one", len(p.idle))
		}
	})
}

func TestConnectionLifetimesHaveJitter(t *testing.T) {
	config := mustParse(t, "postgres://app@127.0.0.1/shop")[0]
	minutes := make(map[time.Duration]bool)
	for range 100 {
		lifetime := poolLimitsOf(config).lifetime
		if lifetime < 54*time.Minute || lifetime > time.Hour {
			t.Fatalf("the lifetime is %v, want up to a tenth less than an hour", lifetime)
		}
		minutes[lifetime.Truncate(time.Minute)] = true
	}
	if len(minutes) < 3 {
		t.Errorf("got lifetimes in the minutes %v, want at least 3 different minutes", minutes)
	}
}
