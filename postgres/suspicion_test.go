//go:build linux

package postgres

import (
	"context"
	"crypto/rand"
	"errors"
	"maps"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5"

	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/internal/testutil/leftover"
)

// noLimit keeps a role's few sessions from making the server look crowded.
const noLimit = -1

// fillServer refuses the role's further logins, as if another application took every connection that becomes free.
func (s setup) fillServer(role string) { s.sql("ALTER USER " + role + " CONNECTION LIMIT 0") }

// withEachKindOfStore runs all cases at once, whatever the limit on parallel tests, because they only wait.
func withEachKindOfStore(t *testing.T, kinds map[string]func(setup) application, test func(s setup, open func(setup) application)) {
	t.Parallel()
	kinds = maps.Clone(kinds)
	kinds["own connections"] = func(s setup) application {
		st, _ := s.store()
		return application{store: st}
	}
	var cases sync.WaitGroup
	for name, open := range kinds {
		cases.Go(func() { t.Run(name, func(t *testing.T) { test(newSetup(t), open) }) })
	}
	cases.Wait()
}

// Faults: F138.
func TestStallOfAFullServerCostsNoConnection(t *testing.T) {
	withEachKindOfStore(t, applications, func(s setup, open func(setup) application) {
		user, role := s.limited(noLimit)
		user, proxy := user.proxied()
		lk, err := newLocker(open(user).store, s.config())
		s.must(err)
		defer leftover.Close(s.Context(), lk)
		lease, err := lk.TryAcquire(s.Context(), rand.Text(), nil)
		s.must(err)
		s.must(lease.Extend(s.Context()))
		calls := func(limit time.Duration) error {
			ctx, cancel := context.WithTimeout(s.Context(), limit)
			defer cancel()
			extended := make(chan error)
			go func() { extended <- lease.Extend(ctx) }()
			_, err := lk.TryAcquire(ctx, rand.Text(), nil)
			return errors.Join(err, <-extended)
		}

		s.fillServer(role)
		proxy.SetMode(faultproxy.ToServer, faultproxy.Hold)
		for begun := time.Now(); time.Since(begun) < borrowTimeout+answerWait/2; {
			s.want(calls(200*time.Millisecond), context.DeadlineExceeded)
		}
		proxy.SetMode(faultproxy.ToServer, faultproxy.Pass)
		// A refused login may still fail one call, if it is answered well before the old connection is.
		await.True(s, testTimeout, "the old connections serve calls again", func() bool { return calls(testTimeout) == nil })
	})
}

// stallingSession is a connection whose requests wait while stall holds a value. Unlike an ownSession, it does not
// read between requests, which would keep the clock of a synctest bubble from advancing.
type stallingSession struct {
	conn  *pgx.Conn
	stall chan struct{}
}

func (s stallingSession) exchange(ctx context.Context, sql string) ([][]byte, error) {
	s.stall <- struct{}{}
	<-s.stall
	return exchange(ctx, s.conn, sql)
}

func (s stallingSession) broken() bool { return s.conn.IsClosed() }
func (s stallingSession) end(bool)     { hangUp(s.conn) }

// After a stall, a full server may refuse the replacement of a silent connection just before it answers on that
// connection. Without lastChance, the refusal would fail the calls that are waiting for the connection.
//
// The bubble's clock stands still while the server is working, so the order of the answers is always the same.
func TestCallsOutlastAStallAfterWhichLoginsAreRefused(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	user, role := s.limited(noLimit)
	synctest.Test(t, func(t *testing.T) {
		s := s.in(t)
		stall, refusals := make(chan struct{}, 1), make(chan error)
		set := newPoolSet()
		defer func() {
			set.end()
			set.rebalance()
			set.tasks.wait(t.Context())
		}()
		set.demand.claims.Add(1)
		r := set.newRoute(func(lifeCtx context.Context) (session, error) {
			conn, err := pgx.Connect(lifeCtx, user.url)
			if err != nil {
				select {
				case refusals <- err:
				case <-lifeCtx.Done():
				}
				return nil, err
			}
			return stallingSession{conn, stall}, nil
		}, poolLimits{size: 1, keepsLast: true})
		call := func(limit time.Duration) error {
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			defer cancel()
			_, err := r.request(ctx, kindQuery, "SELECT 1")
			return err
		}
		s.must(call(testTimeout))

		s.fillServer(role)
		stall <- struct{}{}
		s.want(call(answerWait), context.DeadlineExceeded) // the pool now tries to replace the connection
		queued := make(chan error, 1)
		go func() { queued <- call(testTimeout) }()
		synctest.Wait()
		if err := <-refusals; sqlState(err) != tooManyConnections {
			t.Errorf("the login failed with %v, want too many connections", err)
		}
		time.Sleep(lastChance / 2)
		<-stall
		if err := <-queued; err != nil {
			t.Errorf("the queued call returned %v, want success on the old connection", err)
		}
	})
}

// The request has reached the server, so the watchdog finds nothing wrong.
func TestConnectionThatLosesAnAnswerIsReplaced(t *testing.T) {
	kinds := maps.Clone(applications)
	kinds["pgxpool of one"] = func(s setup) application {
		pool := s.at(s.url + "?pool_max_conns=1").pool()
		st := poolStore(pool, pool, s.config())
		s.Cleanup(func() { s.must(st.Close(context.Background())) })
		return application{store: st}
	}
	kinds["sql.DB of one"] = func(s setup) application {
		db := s.pgxDatabase(false)
		db.SetMaxOpenConns(1)
		return s.applicationOnDB(db)
	}
	withEachKindOfStore(t, kinds, func(s setup, open func(setup) application) {
		user, role := s.limited(noLimit)
		user, proxy := user.proxied()
		defer proxy.Cut()
		st := open(user).store
		lock := "SELECT pg_advisory_xact_lock(hashtext('" + role + "'))"
		tx := s.uncommitted(lock)
		ctx, cancel := context.WithCancel(s.Context())
		defer cancel()
		go func() { _ = st.queryJSON(ctx, lock, nil) }()
		s.await("SELECT FROM pg_stat_activity WHERE wait_event = 'advisory' AND usename = '" + role + "'")
		proxy.Abandon(false)
		s.must(tx.Commit(s.Context()))
		cancel()
		p := st.route.pool
		await.True(s, maxSilence/2, "the connection is given up", func() (is bool) {
			p.update(func() { is = p.ordinary == 0 })
			return is
		})
		s.must(st.queryJSON(s.Context(), "SELECT 1", nil))
	})
}

func TestListenerKeepsASlowConnectionToAFullServer(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	user, role := s.limited(noLimit)
	direct, proxy := user.proxied()
	lease, waiter := s.take(s.open()), s.at(s.url+"?listen="+direct.url).caller()
	waiter.try(false)
	waiter.awaitWake(1) // the subscription is confirmed
	s.fillServer(role)
	logins := proxy.Stats().Accepted
	proxy.SetMode(faultproxy.ToClient, faultproxy.Hold)
	subscription, _ := waiter.store.listener.subscription(false)
	subscription.quietSince.Store(new(time.Now().Add(-maxQuiet)))
	await.True(t, testTimeout, "the waiter tries to log in again", func() bool {
		waiter.try(false)
		return proxy.Stats().Accepted > logins
	})
	proxy.SetMode(faultproxy.ToClient, faultproxy.Pass)
	s.must(context.Cause(subscription.lifeCtx))
	s.must(lease.Release(t.Context()))
	await.True(t, testTimeout, "the waiter is notified", waiter.woken.Load)
}

func TestSilentConnectionIsClosedInTheEnd(t *testing.T) {
	t.Parallel()
	s, proxy := blankSetup(t).proxied()
	st, _ := s.store()
	s.must(st.queryJSON(t.Context(), "SELECT 1", nil))
	s.must(proxy.Refuse(true))
	proxy.Abandon(false)
	ctx, cancel := context.WithTimeout(t.Context(), answerWait)
	defer cancel()
	s.want(st.queryJSON(ctx, "SELECT 1", nil), context.DeadlineExceeded)
	p := st.route.pool
	await.True(t, maxSilence/2, "the pool is empty", func() (is bool) {
		p.update(func() {
			for i := range p.suspicions {
				p.suspicions[i].since = time.Now().Add(-2 * maxSilence)
			}
			is = p.links == 0 && len(p.suspicions) == 0
		})
		return is
	})
}

// awaitError repeats a query until it fails with text, which must happen long before a silent connection is closed.
func (s setup) awaitError(st *store, text string) {
	s.Helper()
	await.True(s, maxSilence/3, "a request fails with "+text, func() bool {
		ctx, cancel := context.WithTimeout(s.Context(), answerWait)
		defer cancel()
		err := st.queryJSON(ctx, "SELECT 1", nil)
		return err != nil && strings.Contains(err.Error(), text)
	})
}

func TestLoginErrorReachesRequestsBehindASilentConnection(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	user, role := s.limited(noLimit)
	user, proxy := user.proxied()
	st, _ := user.store()
	s.must(st.queryJSON(t.Context(), "SELECT 1", nil))
	s.fillServer(role)
	s.must(proxy.Refuse(true))
	proxy.Abandon(false)
	s.awaitError(st, "connection refused")
	s.must(proxy.Refuse(false))
	s.awaitError(st, "too many connections")
}

func TestSilentPingDoesNotBlockTheNextLogin(t *testing.T) {
	withEachKindOfStore(t, applications, func(s setup, open func(setup) application) {
		s, proxy := s.proxied()
		defer proxy.Cut()
		st := open(s).store
		conn, err := st.route.pool.source(s.Context())
		s.must(err)
		conn.end(false) // the caller's pool now has an idle connection
		s.must(proxy.Refuse(true))
		proxy.Abandon(false)
		s.awaitError(st, "connection refused")
		s.must(proxy.Refuse(false))
		await.True(s, maxSilence/3, "a request succeeds", func() bool { return st.queryJSON(s.Context(), "SELECT 1", nil) == nil })
	})
}

func TestIdleConnectionIsLentWhileItsReplacementHangs(t *testing.T) {
	t.Parallel()
	s := blankSetup(t)
	st, _ := s.store()
	p := st.route.pool
	l, err := p.borrow(t.Context(), kindChange)
	s.must(err)
	p.source = func(lifeCtx context.Context) (session, error) {
		<-lifeCtx.Done()
		return nil, lifeCtx.Err()
	}
	p.put(l, false)
	p.suspect(l, func() bool { return false }, func() {})
	ctx, cancel := context.WithTimeout(t.Context(), defaultIdleTimeout/2)
	defer cancel()
	l, err = p.borrow(ctx, kindRenewal)
	s.must(err)
	p.put(l, false)
}

func TestListenerSuspectsItsConnectionUntilANotificationArrives(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	direct, proxy := s.proxied()
	st, _ := s.at(s.url + "?listen=" + direct.url).store()
	s.must(st.listener.check(t.Context(), testTimeout))
	s.must(proxy.Refuse(true))
	proxy.Abandon(false)
	subscription, _ := st.listener.subscription(false)
	p := st.listener.direct.pool
	suspicions := func() (n int) {
		p.rebalance() // removes the cleared suspicions
		p.update(func() { n = len(p.suspicions) })
		return n
	}
	testAfterMaxQuiet := func() {
		if since := subscription.quietSince.Load(); since != nil {
			*since = since.Add(-maxQuiet)
		}
		st.listener.testIfQuiet(t.Context(), subscription)
	}
	testAfterMaxQuiet()
	await.True(t, testTimeout, "the connection is suspected", func() bool { return suspicions() > 0 })
	testAfterMaxQuiet()
	if n := suspicions(); n != 1 {
		t.Errorf("%d suspicions after the next test was due, want 1", n)
	}
}
