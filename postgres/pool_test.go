//go:build linux

package postgres

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"example.com/redlock"
	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/internal/testutil/leftover"
)

func (s setup) address() string {
	_, rest, _ := strings.Cut(s.url, "@")
	address, _, _ := strings.Cut(rest, "/")
	return address
}

func (s setup) proxied() (setup, *faultproxy.Proxy) {
	proxy, err := faultproxy.Start(s.address())
	s.must(err)
	s.Cleanup(func() { s.must(proxy.Close()) })
	return s.at(strings.Replace(s.url, s.address(), proxy.Addr(), 1)), proxy
}

// limited creates an unprivileged user with a limit of n connections, and returns a setup that connects
// as that user.
func (s setup) limited(n int) (user setup, role string) {
	role = "u" + strings.ToLower(rand.Text())
	s.sql(fmt.Sprintf("CREATE USER %s CONNECTION LIMIT %d; GRANT USAGE ON SCHEMA @ TO %[1]s; GRANT ALL ON ALL TABLES IN SCHEMA @ TO %[1]s", role, n))
	return s.as(role), role
}

// loseStandby makes synchronous commits wait for a standby that does not exist.
func (s setup) loseStandby() {
	s.sql("ALTER SYSTEM SET synchronous_standby_names = 'absent'")
	s.sql("SELECT pg_reload_conf()")
}

func TestWaiterAndHolderHaveOneConnection(t *testing.T) {
	s := newSetup(t)
	lease := s.take(s.open())
	through, proxy := s.proxied()
	proxy.SetDelay(faultproxy.ToServer, 2*shareWait)
	waiter := through.at(through.url + "?sslmode=disable").caller()
	s.occupyWatchdog(waiter.store)
	waiter.try(false)
	waiter.try(false)
	waiter.awaitWake(1) // the subscription is confirmed
	s.must(lease.Release(t.Context()))
	waiter.awaitWake(2)
	waiter.try(true)
	s.renews(waiter.claim)
	s.must(waiter.Drop(t.Context()))
	if n := proxy.Stats().Accepted; n != 1 {
		t.Errorf("%d connections were opened, want 1", n)
	}
}

func TestIdleConnectionsCloseButAHolderKeepsOne(t *testing.T) {
	s, proxy := newSetup(t).proxied()
	st, _ := s.at(s.url + "?pool_max_conn_idle_time=10ms").store()
	s.occupyWatchdog(st)
	claims := s.holders(st, 50)
	await.True(t, testTimeout, "one connection is left", func() bool { return proxy.Stats().Open == 1 })
	logins := proxy.Stats().Accepted
	s.renews(claims[0])
	if proxy.Stats().Accepted != logins {
		t.Error("the renewal opened a connection, want it to reuse the remaining one")
	}
	for _, c := range claims {
		c.Close()
	}
	await.True(t, testTimeout, "none is left", func() bool { return proxy.Stats().Open == 0 })
}

func TestRequestsShareAConnectionIfTheServerAllowsNoSecond(t *testing.T) {
	user, _ := newSetup(t).limited(1)
	st, _ := user.store()
	user.holders(st, 200)
}

// Faults: F104.
func TestFailedLoginsAreSpacedOut(t *testing.T) {
	t.Parallel()
	s, proxy := blankSetup(t).proxied()
	st, _ := s.at(strings.TrimSuffix(s.url, "postgres") + "missing?sslmode=disable").store()
	begun := time.Now()
	for range 8 {
		s.want(st.queryJSON(t.Context(), "SELECT 1", nil), redlock.ErrUnfit)
	}
	if logins, took := proxy.Stats().Accepted, time.Since(begun); took < 2*maxRedial {
		t.Errorf("%d logins took %v, want at least %v", logins, took, 2*maxRedial)
	}
}

// Faults: F107.
func TestAbandonedRequestCountsAgainstThePoolUntilItFinishes(t *testing.T) {
	s := newSetup(t)
	const hanging = "SELECT FROM pg_locks WHERE NOT granted"
	tx := s.uncommitted("LOCK TABLE @.counters")
	st, _ := s.at(s.url + "?pool_max_conns=1").store()
	ctx, cancel := context.WithCancel(t.Context())
	var asking sync.WaitGroup
	asking.Go(func() { _ = st.queryJSON(ctx, "TABLE @.counters", nil) })
	s.await(hanging)
	cancel()
	asking.Wait()
	err := st.queryJSON(t.Context(), "SELECT 1", nil)
	s.want(err, errOrphans)
	s.want(err, driver.ErrUnsent)
	s.must(tx.Commit(t.Context()))
	await.True(t, testTimeout, "requests are sent again", func() bool { return st.queryJSON(t.Context(), "SELECT 1", nil) == nil })
}

// Faults: F107.
func TestSuccessiveClientsDoNotPileUpBehindAStandby(t *testing.T) {
	t.Parallel()
	s := newSetup(t).on(server.Copy)
	s.loseStandby()
	const stuck = "SELECT FROM pg_stat_activity WHERE wait_event = 'SyncRep'"
	await.True(t, testTimeout, "several writes hang", func() bool { // the server reloads its configuration asynchronously
		st, _ := s.store()
		before, ended := s.sql(stuck), make(chan error, 1)
		go func() { ended <- st.queryJSON(t.Context(), syncCommitSQL+"CREATE TABLE @.t"+rand.Text()+" ()", nil) }()
		await.True(t, testTimeout, "a write ends or hangs", func() bool { return len(ended) > 0 || s.sql(stuck) > before })
		s.must(st.Close(t.Context()))
		return s.sql(stuck) >= maxStuck
	})
	s.await(stuck + " HAVING max(query_start) < now() - interval '1 s'")
	late := s.caller()
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	_, err := late.Try(ctx)
	if !errors.Is(err, driver.ErrUnsent) || !strings.Contains(err.Error(), "synchronous standby") {
		t.Errorf("Try = %v, want an ErrUnsent that mentions the synchronous standby", err)
	}
	s.want(late.store.Break(ctx, "job", false), driver.ErrUnsent)
	_, err = late.store.Inspect(ctx, "job")
	s.must(err)

	s.sql("ALTER SYSTEM RESET synchronous_standby_names")
	s.sql("SELECT pg_reload_conf()")
	await.True(t, testTimeout, "writes are sent again", func() bool {
		turn, _ := late.Try(ctx)
		return turn.Token != 0
	})
}

// Faults: F109.
func TestCancelledWaitIsNoticedWhereWarningsAreOff(t *testing.T) {
	t.Parallel()
	s := newSetup(t).on(server.Copy)
	holder := s.at(s.url + "?client_min_messages=error").caller()
	holder.try(true)
	s.loseStandby()
	ended := make(chan error, 1)
	go func() {
		var err error
		for err == nil { // the server reloads its configuration asynchronously
			_, err = holder.Renew(t.Context())
		}
		ended <- err
	}()
	s.await("SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'")
	await.True(t, testTimeout, "Renew fails", func() bool { return len(ended) > 0 })
}

func TestLeaseIsRenewedWhileTheCallersPoolIsExhausted(t *testing.T) {
	s := newSetup(t)
	pool := s.at(s.url + "?pool_max_conns=1").pool()
	lk, err := New(pool, &s.options)
	s.must(err)
	lease := s.take(lk)
	conn, err := pool.Acquire(t.Context())
	s.must(err)
	err = lease.Extend(t.Context())
	conn.Release()
	s.must(errors.Join(err, leftover.Close(t.Context(), lk)))
}

func TestRenewalsRunTheHooksOfTheCallersPool(t *testing.T) {
	s := newSetup(t)
	_, role := s.limited(5)
	s.sql("CREATE USER via" + role + " NOINHERIT IN ROLE " + role)
	config := s.as("nobody").pool().Config()
	config.BeforeConnect = func(_ context.Context, c *pgx.ConnConfig) error {
		c.User = "via" + role
		return nil
	}
	config.AfterConnect = func(ctx context.Context, conn *pgx.Conn) error {
		_, err := conn.Exec(ctx, "SET ROLE "+role)
		return err
	}
	pool, err := pgxpool.NewWithConfig(t.Context(), config)
	s.must(err)
	defer pool.Close()
	lk, err := New(pool, &s.options)
	s.must(err)
	s.must(errors.Join(s.take(lk).Extend(t.Context()), leftover.Close(t.Context(), lk)))
}

func TestRenewalBorrowsIfTheServerRefusesAnExtraConnection(t *testing.T) {
	user, _ := newSetup(t).limited(1)
	lk, err := New(user.at(user.url+"?pool_max_conns=1").pool(), &user.options)
	user.must(err)
	user.must(errors.Join(user.take(lk).Extend(t.Context()), leftover.Close(t.Context(), lk)))
}

// The pool's connections outlast a password or a token that has expired.
func TestRenewalBorrowsIfTheLoginIsNoLongerValid(t *testing.T) {
	s := newSetup(t)
	user, role := s.limited(5)
	user, proxy := user.proxied()
	lk, err := New(user.at(user.url+"?pool_max_conns=1&sslmode=disable").pool(), &s.options)
	s.must(err)
	defer func() { _ = leftover.Close(context.Background(), lk) }()
	lease := s.take(lk)
	s.sql("ALTER USER " + role + " NOLOGIN")
	begun := time.Now()
	for range 20 {
		s.must(lease.Extend(t.Context()))
	}
	if refused, took := proxy.Stats().Accepted-1, time.Since(begun); int(refused) > 1+int(took/fullRedial) {
		t.Errorf("%d logins were refused in %v, want at most one per %v", refused, took, fullRedial)
	}
}

// The calls share one slow connection, so together they take longer than the timeout of any single call.
func TestQueueingBehindOurOwnRequestsDoesNotTimeOut(t *testing.T) {
	t.Parallel()
	s, proxy := newSetup(t).proxied()
	lk := s.at(s.url + "?pool_max_conns=1").open()
	s.take(lk)
	proxy.SetDelay(faultproxy.ToServer, 100*time.Millisecond)
	s.atOnce(60, func(i int) error {
		if i%2 == 0 {
			return lk.Break(t.Context(), fmt.Sprint(i), nil)
		}
		_, err := lk.Inspect(t.Context(), fmt.Sprint(i))
		return err
	})
}

func TestQueueingForABusyConnectionDoesNotTimeOut(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	st, cfg := s.at(s.url + "?pool_max_conns=2").store()
	lk, err := driver.NewLocker(st, cfg)
	s.must(err)
	defer leftover.Close(t.Context(), lk)
	lease := s.take(lk)
	busy, err := st.route.pool.borrow(t.Context(), kindChange)
	s.must(err)
	broken := make(chan error, 1)
	go func() { broken <- lk.Break(t.Context(), "other", nil) }()
	// Renewals show that the server answers, for longer than the timeout of Break.
	begun := time.Now()
	await.True(t, testTimeout, "the timeout has passed", func() bool {
		s.must(lease.Extend(t.Context()))
		return time.Since(begun) > 5500*time.Millisecond
	})
	st.route.pool.put(busy, false)
	s.must(<-broken)
}

// A server that is full leaves a client one connection, for which some renewal may always be waiting.
func TestRenewalsDoNotStarveOtherRequests(t *testing.T) {
	user, _ := newSetup(t).limited(1)
	st, _ := user.store()
	p := st.route.pool
	lent := make(chan *link, 2)
	enqueue := func(k requestKind, queued int) {
		go func() {
			l, _ := p.borrow(t.Context(), k)
			lent <- l
		}()
		await.True(t, testTimeout, "the request is queued", func() (is bool) {
			p.update(func() { is = len(p.queue) == queued })
			return is
		})
	}
	l, err := p.borrow(t.Context(), kindRenewal)
	user.must(err)
	enqueue(kindChange, 1)
	turns := 0
	for ; l.kind == kindRenewal && turns <= 2*maxOvertakes; turns++ {
		enqueue(kindRenewal, 2)
		p.put(l, false)
		l = <-lent
	}
	p.put(l, false)
	p.put(<-lent, false)
	if overtakes := turns - 1; overtakes != maxOvertakes {
		t.Errorf("%d renewals have gone first, want %d", overtakes, maxOvertakes)
	}
}
