//go:build linux

package postgres

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/faultproxy"
)

func claimOf(st *store, name string) *claim {
	return st.Claim(contract.Request{Name: name, TTL: time.Hour}, func() {}).(*claim)
}

// holders returns n claims that hold the locks "0", "1" and so on.
func (s setup) holders(st *store, n int) []*claim {
	s.Helper()
	claims := make([]*claim, n)
	var trying sync.WaitGroup
	for i := range claims {
		claims[i] = claimOf(st, fmt.Sprint(i))
		trying.Go(func() {
			if turn, err := claims[i].Try(s.Context()); err != nil || turn.Token == 0 {
				s.Errorf("Try = %+v, %v; want a grant", turn, err)
			}
		})
	}
	trying.Wait()
	return claims
}

// uncommitted runs statements in a transaction that stays open.
func (s setup) uncommitted(statements string) pgx.Tx {
	s.Helper()
	tx, err := s.pool().BeginTx(s.Context(), pgx.TxOptions{IsoLevel: pgx.ReadCommitted})
	s.must(err)
	s.Cleanup(func() { _ = tx.Rollback(context.Background()) })
	_, err = tx.Exec(s.Context(), schemaOf(s.options.Namespace).expand(statements))
	s.must(err)
	return tx
}

// forbid adds a trigger that fails an insert or update on table if condition is true at commit time.
func (s setup) forbid(table, condition string) {
	s.sql("CREATE FUNCTION @.forbid() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN IF " + condition +
		" THEN RAISE 'forbidden'; END IF; RETURN NULL; END $$; CREATE CONSTRAINT TRIGGER forbid AFTER INSERT OR UPDATE ON " +
		table + " INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION @.forbid()")
}

// tryInOneBatch sends a try for each claim in one batch. It retries if the statement times out on a busy
// machine.
func (s setup) tryInOneBatch(claims ...*claim) []*answer {
	s.Helper()
	st, ops := claims[0].store, make([]operation, len(claims))
	for i, c := range claims {
		ops[i] = c.tryOperation()
		ops[i].Key = st.schema.key(c.request.Name)
	}
	var found []*answer
	var err error
	await.True(s, testTimeout, "the batch ends in time", func() bool {
		found, err = st.sendChanges(s.Context(), changeSQL, driver.ReadClocks, false, ops)
		return sqlState(err) != queryCanceled
	})
	s.must(err)
	return found
}

func TestRenewalsShareRoundTrips(t *testing.T) {
	s, proxy := newSetup(t).proxied()
	st, _ := s.store()
	claims := s.holders(st, 500)
	proxy.SetDelay(faultproxy.ToServer, 20*time.Millisecond)
	var renewing sync.WaitGroup
	for _, c := range claims {
		renewing.Go(func() {
			if _, err := c.Renew(t.Context()); err != nil {
				t.Error(err)
			}
		})
	}
	renewing.Wait()
	if n := s.sql("SELECT DISTINCT xmin::text FROM @.leases WHERE renewed > since"); n == 0 || n > len(claims)/4 {
		t.Errorf("%d renewals took %d transactions, want 1 to %d", len(claims), n, len(claims)/4)
	}
}

// Faults: F103.
func TestRenewalOvertakesBlockedRequests(t *testing.T) {
	s := newSetup(t)
	st, _ := s.at(s.url + "?pool_max_conns=2").store()
	holder := s.holders(st, 1)[0]
	tx := s.uncommitted("LOCK TABLE @.counters")
	var asking sync.WaitGroup
	for range 2 {
		asking.Go(func() { _, _ = st.route.request(t.Context(), kindChange, st.schema.expand("TABLE @.counters")) })
	}
	await.True(t, testTimeout, "both are lent or queued", func() (both bool) {
		st.route.pool.update(func() { both = st.route.pool.ordinary+len(st.route.pool.queue) == 2 })
		return both
	})
	s.await("SELECT FROM pg_locks WHERE NOT granted")
	s.renews(holder)
	if n := s.sql("SELECT FROM pg_locks WHERE NOT granted"); n != 1 {
		t.Errorf("%d of 2 connections are blocked, want 1", n)
	}
	s.must(tx.Commit(t.Context()))
	asking.Wait()
}

func (s setup) renews(c *claim) {
	s.Helper()
	ctx, cancel := context.WithTimeout(s.Context(), testTimeout)
	defer cancel()
	_, err := c.Renew(ctx)
	s.must(err)
}

// Faults: F105.
func TestBlockedOrFailingRenewalDoesNotAffectItsBatch(t *testing.T) {
	s := newSetup(t)
	st, _ := s.store()
	claims := s.holders(st, 7)
	s.forbid("@.leases", "NEW.name = '0'")
	s.sql("DELETE FROM @.leases WHERE name = '1'; UPDATE @.leases SET expires = now() WHERE name = '2'; SELECT @.break('3', false)")
	tx := s.uncommitted("SELECT FROM @.leases WHERE name = '4' FOR UPDATE; SELECT @.enter('5')")
	var ops []operation
	for _, c := range claims {
		ops = append(ops, newOperation(c.request.Name, c.id, 2*time.Hour))
	}
	got, err := st.sendRenewals(t.Context(), ops)
	s.must(err)
	if got[0].failure == nil || got[1] != nil || got[2] != nil || got[3] != nil || !got[4].Busy ||
		got[5].Token != claims[5].token || got[6].Token != claims[6].token {
		t.Errorf("got the answers %+v, want one failure, three nils, one Busy and two renewals", got)
	}
	if n := s.sql("SELECT FROM @.leases WHERE expires = renewed + interval '2 h'"); n != 2 {
		t.Errorf("%d leases were renewed, want 2", n)
	}
	s.must(tx.Commit(t.Context()))
	s.renews(claims[4])
}

// The rival finds the lease expired, because the renewal is not committed yet.
func TestRivalSeesARenewalThatIsUnderWay(t *testing.T) {
	s := newSetup(t)
	holder, rival := s.caller(), s.caller()
	holder.try(true)
	tx := s.uncommitted("SELECT")
	await.True(t, testTimeout, "a renewal comes in time", func() bool {
		s.sql(expireSQL + " + interval '0.2 s'")
		_, err := tx.Exec(t.Context(), holder.store.fill(renewSQL, newOperation("job", holder.id, time.Hour)))
		s.must(err)
		return s.sql("SELECT FROM @.leases FOR UPDATE SKIP LOCKED") == 0
	})
	s.await("SELECT FROM @.leases WHERE expires < now()")
	var turn driver.Turn
	var err error
	var asking sync.WaitGroup
	asking.Go(func() { turn, err = rival.Try(t.Context()) })
	s.await("SELECT FROM pg_locks WHERE NOT granted")
	s.must(tx.Commit(t.Context()))
	asking.Wait()
	if err != nil || turn.Token != 0 {
		t.Errorf("the rival's Try = %+v, %v; want no token and no error", turn, err)
	}
}

func TestRenewalCommitsSynchronously(t *testing.T) {
	s := newSetup(t)
	holder := s.caller()
	holder.try(true)
	s.forbid("@.leases", "current_setting('synchronous_commit') <> 'on'")
	s.renews(holder.claim)
}

func TestBusyNameDoesNotHoldUpItsBatch(t *testing.T) {
	s := newSetup(t)
	st, _ := s.store()
	s.uncommitted("SELECT @.enter('busy')")
	if got := s.tryInOneBatch(claimOf(st, "busy"), claimOf(st, "free")); !got[0].Busy || got[1].Token == 0 {
		t.Errorf("got the answers %+v and %+v, want Busy and a grant", got[0], got[1])
	}
}

func TestFailingTryDoesNotAffectItsBatch(t *testing.T) {
	s, proxy := newSetup(t).proxied()
	st, _ := s.at(s.url + "?pool_max_conns=1").store()
	s.forbid("@.leases", "NEW.name = 'bad'")
	proxy.SetDelay(faultproxy.ToServer, 2*time.Millisecond)
	var failing sync.WaitGroup
	for range 20 {
		failing.Go(func() { _, _ = claimOf(st, "bad").Try(t.Context()) })
	}
	s.holders(st, 20)
	failing.Wait()
}

func TestGrantBatchedWithAWaiterCommitsSynchronously(t *testing.T) {
	s := newSetup(t)
	s.caller().try(true)
	waiter := s.caller()
	waiter.try(false)
	s.forbid("@.leases", "NEW.token > 0 AND current_setting('synchronous_commit') <> 'on'")
	slot := func(name string) int64 { return waiter.store.schema.key(name) & (counters - 1) }
	earlier := "a"
	for i := 0; slot(earlier) > slot("job"); i++ {
		earlier = fmt.Sprint(i)
	}
	s.tryInOneBatch(claimOf(waiter.store, earlier), waiter.claim)
}

func manyClaimsOf(st *store) []*claim {
	claims := make([]*claim, 100)
	for i := range claims {
		claims[i] = claimOf(st, fmt.Sprint(i))
	}
	return claims
}

func TestBatchKeepsToItsShareOfTheLockTable(t *testing.T) {
	s := newSetup(t)
	st, _ := s.store()
	s.forbid("@.leases", "(SELECT count(*) FROM pg_locks WHERE pid = pg_backend_pid()) > current_setting('max_locks_per_transaction')::int")
	s.tryInOneBatch(manyClaimsOf(st)...)
}

// Two batches would deadlock otherwise.
func TestBatchTakesCountersInAscendingOrder(t *testing.T) {
	s := newSetup(t)
	st, _ := s.store()
	s.forbid("@.counters", "NEW.slot < nullif(current_setting('test.slot', true), '')::int OR set_config('test.slot', NEW.slot::text, true) IS NULL")
	s.tryInOneBatch(manyClaimsOf(st)...)
}

// A timeout or a cancel request may strike between the BEGIN and the COMMIT of a batch.
func TestBatchThatFailsLeavesNoTransactionOpen(t *testing.T) {
	test := func(s setup, st *store) {
		s.Helper()
		claimOf(st, "job") // an open claim makes the pool keep its connection
		_, err := st.route.request(s.Context(), kindChange, nextTransactionSQL+"BEGIN; SELECT 1 / 0")
		if sqlState(err) != "22012" {
			s.Fatalf("got %v, want a division by zero (SQLSTATE 22012)", err)
		}
		s.must(st.queryJSON(s.Context(), "SELECT 1", nil))
	}
	s := blankSetup(t)
	st, _ := s.at(s.url + "?pool_max_conns=1").store()
	test(s, st)
	withEachDriver(t, func(s setup, driverName string) {
		db := s.database(driverName)
		db.SetMaxOpenConns(2)
		test(s, s.storeOn(db))
	})
}

func TestInspectionsShareRoundTrips(t *testing.T) {
	s, proxy := newSetup(t).proxied()
	st, _ := s.store()
	const held, names = 50, 100
	s.holders(st, held)
	proxy.SetDelay(faultproxy.ToServer, 20*time.Millisecond)
	var batches atomic.Int64
	st.inspections = driver.NewBatcher(batchSize, 1, func(ctx context.Context, batch []hexText) ([]peeked[inspection], error) {
		batches.Add(1)
		return st.sendInspections(ctx, batch)
	})
	var inspecting sync.WaitGroup
	for i := range names {
		inspecting.Go(func() {
			got, err := st.Inspect(t.Context(), fmt.Sprint(i))
			if err != nil || got.Held != (i < held) || got.Held && got.Name != fmt.Sprint(i) {
				t.Errorf("Inspect(%d) = %+v, %v; want the status of that lock, with Held = %v", i, got, err, i < held)
			}
		})
	}
	inspecting.Wait()
	if n := batches.Load(); n == 0 || n > names/4 {
		t.Errorf("%d inspections took %d batches, want 1 to %d", names, n, names/4)
	}
}
