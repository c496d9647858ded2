//go:build linux

package postgres

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/internal/testkit/pgserver"
	"example.com/redlock/internal/testutil/leftover"
)

// and returns a setup whose URL lists the host of s, followed by the host of other.
func (s setup) and(other setup) setup {
	return s.at(strings.Replace(s.url, s.address(), s.address()+","+other.address(), 1))
}

// awaitUnfit repeats request until it fails with an ErrUnfit that contains words. Early requests may
// succeed, because a slow host has not answered its probe yet.
func (s setup) awaitUnfit(words string, request func() error) {
	s.Helper()
	await.True(s, testTimeout, "the hosts are refused: "+words, func() bool {
		err := request()
		return errors.Is(err, redlock.ErrUnfit) && strings.Contains(err.Error(), words)
	})
}

func (s setup) inspects(lk *redlock.Locker, err error) func() error {
	s.must(err)
	s.Cleanup(func() { s.must(leftover.Close(context.Background(), lk)) })
	return func() error {
		_, err := lk.Inspect(s.Context(), "job")
		return err
	}
}

// Faults: F102.
func TestTwoPrimariesInOneURLAreRefused(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	user, _ := s.limited(20)
	copied := s.on(server.Copy)
	both := user.and(copied)
	lk := both.open()
	both.awaitUnfit("both accept writes", func() error {
		_, err := lk.Init(t.Context(), nil)
		return err
	})
	_, err := lk.TryAcquire(t.Context(), "job", nil)
	s.want(err, redlock.ErrUnfit)
	both.finds("hosts", backend.SeverityFailure)
	both.awaitUnfit("both accept writes", both.inspects(New(both.pool(), &s.options)))
	both.awaitUnfit("both accept writes", both.inspects(NewDB(both.database("pgx"), &s.options)))
	both.awaitUnfit("both accept writes", both.inspects(New(both.pool2(pgxpool.Options{}), &s.options)))
	both.awaitUnfit("both accept writes", both.inspects(NewDB(both.database2(), &s.options)))

	late, proxy := copied.proxied()
	proxy.SetMode(faultproxy.ToClient, faultproxy.Hold)
	inspect := s.inspects(Open(t.Context(), user.and(late).url+"?connect_timeout=60", &s.options))
	s.must(inspect())
	proxy.SetMode(faultproxy.ToClient, faultproxy.Pass)
	s.awaitUnfit("both accept writes", inspect)
}

// The cases share the other server, because initdb takes a second.
func TestIndependentServersAreRefused(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	other := s.on(func(ctx context.Context) (*pgserver.Server, error) {
		return pgserver.Start(ctx, "--shared_buffers=1MB")
	})
	t.Run("a conflict at a later login invalidates existing connections", func(t *testing.T) { laterLoginFinds(s.in(t), other.in(t)) })
	t.Run("a read-only server is refused too", func(t *testing.T) {
		s, other := s.in(t), other.in(t)
		other.sql("ALTER DATABASE postgres SET default_transaction_read_only = on")
		s.awaitUnfit("are independent servers", s.inspects(Open(t.Context(), other.and(s).url, &s.options)))
		pool := s.at(other.and(s).url + "?target_session_attrs=read-write").pool2(pgxpool.Options{})
		s.awaitUnfit("are independent servers", s.inspects(New(pool, &s.options)))
	})
}

func laterLoginFinds(s, other setup) {
	first, firstProxy := s.proxied()
	second, secondProxy := other.proxied()
	s.must(secondProxy.Refuse(true))
	st, _ := s.at(first.and(second).url + "?connect_timeout=60").store()
	holder := s.holders(st, 1)[0]
	s.must(secondProxy.Refuse(false))
	firstProxy.SetMode(faultproxy.ToServer, faultproxy.Hold) // makes the next login probe both hosts
	_, err := st.route.pool.source(s.Context())
	s.want(err, errSeparate)
	firstProxy.SetMode(faultproxy.ToServer, faultproxy.Pass)
	_, err = holder.Renew(s.Context())
	s.want(err, errSeparate)
}

// Two proxies to one server simulate a primary and the standby that replaces it.
//
// Faults: F110.
func TestSilentHostCostsOneRenewal(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	old, proxy := s.proxied()
	next, nextProxy := s.proxied()
	s.must(nextProxy.Refuse(true))
	both := old.and(next)
	st, _ := both.at(both.url + "?connect_timeout=600").store()
	holder := s.holders(st, 100)[0]
	proxy.SetMode(faultproxy.ToServer, faultproxy.Hold)
	s.must(nextProxy.Refuse(false))
	ctx, cancel := context.WithTimeout(t.Context(), answerWait)
	defer cancel()
	_, err := holder.Renew(ctx)
	if !errors.Is(err, errDeadConnection) { // on a busy machine the timeout comes first
		s.want(err, context.DeadlineExceeded)
	}
	await.True(t, testTimeout, "the stale connections are given up", func() (none bool) {
		st.route.pool.update(func() { none = st.route.pool.generation > 0 })
		return none
	})
	ctx, cancel = context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	_, err = holder.Renew(ctx)
	s.must(err)
}

// The pool opens one link at a time, so a hanging login blocks all requests.
func TestLoginAtASilentHostFindsTheNextPrimary(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	old, proxy := s.proxied()
	next, nextProxy := s.proxied()
	proxy.SetMode(faultproxy.ToServer, faultproxy.Hold)
	nextProxy.SetMode(faultproxy.ToServer, faultproxy.Hold)
	st, _ := s.at(old.and(next).url + "?connect_timeout=600&sslmode=disable").store()
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	answered := make(chan error, 1)
	go func() { answered <- st.queryJSON(ctx, "SELECT 1", nil) }()
	await.True(t, testTimeout, "the second host is probed", func() bool { return nextProxy.Stats().BytesIn > 0 })
	nextProxy.Cut()
	nextProxy.SetMode(faultproxy.ToServer, faultproxy.Pass)
	s.must(<-answered)
}

func TestOneServerUnderTwoAddressesIsAccepted(t *testing.T) {
	s := newSetup(t)
	alias, _ := s.proxied()
	s.and(alias).cycle(0)
}

func TestStandbyAnswersWhereTransactionsAreSerializable(t *testing.T) {
	s := newSetup(t).on(server.Standby)
	lk := s.at(s.url + "?default_transaction_isolation=serializable").open()
	_, err := lk.Inspect(t.Context(), "job")
	s.must(err)
	config, err := pgx.ParseConfig(s.url + "?default_transaction_isolation=serializable")
	s.must(err)
	if v := (&hosts{login: pgx.ConnectConfig}).probe(t.Context(), config); v.System == "" {
		t.Errorf("probe returned no system identifier and the error %v, want the standby's identifier", v.err)
	}
}

// A host that is really silent would stop the virtual clock, so the logins are stubs.
func TestAStandbyBesideASilentPrimaryGetsFewLoginsUnlessALeaseIsHeld(t *testing.T) {
	config, err := pgx.ParseConfig("host=silent,standby sslmode=disable connect_timeout=3")
	if err != nil {
		t.Fatal(err)
	}
	for holders := range int64(2) {
		synctest.Test(t, func(t *testing.T) {
			set := newPoolSet()
			defer set.end()
			set.demand.holders.Store(holders)
			var logins atomic.Int64
			h := set.newHosts(func(_ context.Context, c *pgx.ConnConfig) (*pgx.Conn, error) {
				if c.Host == "silent" {
					time.Sleep(c.ConnectTimeout)
					return nil, context.DeadlineExceeded
				}
				logins.Add(1)
				return nil, errors.New("a standby")
			})
			for _, d := range []time.Duration{settling, time.Minute} {
				logins.Store(0)
				for begun := time.Now(); time.Since(begun) < d; {
					_, _ = h.connect(set.lifeCtx, config)
				}
			}
			if n := logins.Load(); (n > loginBudget) != (holders > 0) {
				t.Errorf("%d logins in a minute with %d holders, want more than %d only for a holder", n, holders, loginBudget)
			}
		})
	}
}
