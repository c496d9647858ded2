//go:build linux

package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testutil/leftover"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/semaphore"
)

// The role may open the pool's connections and one more, which is all that New promises to need.
func TestRequestsThatFillTheCallersPoolCanLock(t *testing.T) {
	const connections, requests = 4, 40
	type body = func(context.Context, *redlock.Lease) error
	for name, lock := range map[string]func(context.Context, *redlock.Locker, int, body) error{
		"own names": func(ctx context.Context, lk *redlock.Locker, i int, f body) error {
			return lk.Do(ctx, fmt.Sprint("order/", i), nil, f)
		},
		"one name": func(ctx context.Context, lk *redlock.Locker, _ int, f body) error { return lk.Do(ctx, "job", nil, f) },
		"semaphore": func(ctx context.Context, lk *redlock.Locker, _ int, f body) error {
			slots, err := semaphore.New(lk, "job", 2)
			if err != nil {
				return err
			}
			return slots.Do(ctx, nil, func(ctx context.Context, slot *semaphore.Slot) error { return f(ctx, slot.Lease) })
		},
	} {
		t.Run(name, func(t *testing.T) {
			s, _ := newSetup(t).limited(connections + 1)
			pool := s.at(fmt.Sprint(s.url, "?pool_max_conns=", connections)).pool()
			lk, err := New(pool, &s.options)
			s.must(err)
			ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
			defer cancel()
			var all sync.WaitGroup
			errs := make([]error, requests)
			for i := range requests {
				all.Go(func() {
					errs[i] = pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
						return lock(ctx, lk, i, func(ctx context.Context, l *redlock.Lease) error {
							_, err := tx.Exec(ctx, "SELECT pg_sleep(0.005)")
							return errors.Join(err, l.Extend(ctx))
						})
					})
				})
			}
			all.Wait()
			s.must(errors.Join(cmp.Or(errs...), lk.Close(t.Context())))
		})
	}
}

// The pool stays full for longer than the waiter's TTL, and than a wait for one of its connections may take.
func TestWaiterKeepsItsPlaceWhileTheCallersPoolIsFull(t *testing.T) {
	testaid.Nightly(t, "a place in the queue must survive with a TTL of 2 s")
	s := newSetup(t)
	holder := s.take(s.open())
	s.options.FailFast = true
	lk := s.withFullPool(1)
	time.AfterFunc(borrowTimeout+time.Second, func() { _ = holder.Release(context.Background()) })
	lease, err := lk.Acquire(t.Context(), holder.Name(), &redlock.AcquireOptions{TTL: 2 * time.Second, Wait: testTimeout})
	s.must(err)
	s.must(lease.Release(t.Context()))
}

// withFullPool takes all connections of a new pool, and returns a Locker that uses the pool.
func (s setup) withFullPool(connections int) *redlock.Locker {
	pool := s.at(fmt.Sprint(s.url, "?pool_max_conns=", connections)).pool()
	lk, err := New(pool, &s.options)
	s.must(err)
	for range connections {
		conn, err := pool.Acquire(s.Context())
		s.must(err)
		s.Cleanup(conn.Release)
	}
	s.Cleanup(func() { s.must(leftover.Close(context.Background(), lk)) })
	return lk
}

func TestBlockedRequestsDelayRenewalsOnlyBrieflyWhileTheCallersPoolIsFull(t *testing.T) {
	testaid.Nightly(t, "it measures how long renewals take")
	for blocked, block := range map[string]func(setup) string{
		"name": func(s setup) string {
			st, _ := s.store()
			return fmt.Sprintf("SELECT pg_advisory_xact_lock(%d)", st.schema.key("busy"))
		},
		"rows": func(setup) string { return "LOCK @.counters" },
	} {
		t.Run(blocked, func(t *testing.T) {
			s := newSetup(t)
			lk := s.withFullPool(4)
			lease := s.take(lk)
			tx := s.uncommitted(block(s))
			ctx, cancel := context.WithCancel(t.Context())
			var calls sync.WaitGroup
			defer calls.Wait()
			defer cancel()
			for range 2 {
				calls.Go(func() { _ = lk.Break(ctx, "busy", nil) })
			}
			won := make(chan error, 1)
			calls.Go(func() { won <- lk.Do(ctx, "busy", nil, func(context.Context, *redlock.Lease) error { return nil }) })

			// Each renewal follows the one before at once, so it waits for a whole blocked statement. The median ignores a slow machine.
			var waits []time.Duration
			for range 7 {
				s.await("SELECT FROM pg_stat_activity WHERE wait_event_type = 'Lock' AND query LIKE '/* redlock %' AND query LIKE '%@%'")
				began := time.Now()
				s.must(lease.Extend(t.Context()))
				waits = append(waits, time.Since(began))
			}
			if slices.Sort(waits); waits[len(waits)/2] > 300*time.Millisecond {
				t.Errorf("the renewals took %v", waits)
			}
			inspectCtx, stop := context.WithTimeout(t.Context(), borrowTimeout/2)
			defer stop()
			_, err := lk.Inspect(inspectCtx, lease.Name())
			s.must(errors.Join(err, tx.Rollback(t.Context()), <-won))
		})
	}
}

// Connections come and go, so that a request is often served by the pool and the spare at the same moment.
func TestSpareStaysUsableWhileTheCallersPoolIsBusy(t *testing.T) {
	s := newSetup(t)
	pool := s.at(s.url + "?pool_max_conns=1").pool()
	st := poolStore(pool, pool, s.config())
	defer st.Close(t.Context())
	for range 300 {
		conn, err := pool.Acquire(t.Context())
		s.must(err)
		go conn.Release()
		s.must(st.queryJSON(t.Context(), "SELECT 1", nil))
	}
	spare := st.route.spare.pool
	await.True(s, testTimeout, "the spare is not lent", func() (is bool) {
		spare.update(func() { is = spare.ordinary == 0 })
		return is
	})
}

// The deadline also rolls back the transaction, which frees the connection just before the call returns.
func TestErrorSaysThatTheCallersDatabaseIsFull(t *testing.T) {
	testaid.Nightly(t, "a transaction must begin within 500 ms, and it waits out the timeout of the pool")
	withEachDriver(t, func(s setup, driverName string) {
		db := s.database(driverName)
		db.SetMaxOpenConns(1)
		lk := s.initOn(db)
		for _, timeout := range []time.Duration{500 * time.Millisecond, borrowTimeout + 500*time.Millisecond} {
			ctx, cancel := context.WithTimeout(s.Context(), timeout)
			_, err := db.BeginTx(ctx, nil)
			s.must(err)
			_, err = lk.Acquire(ctx, "job", nil)
			cancel()
			if !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), errPoolFull.Error()) {
				s.Errorf("after %v: %v", timeout, err)
			}
			s.must(s.take(lk).Release(s.Context()))
		}
	})
}
