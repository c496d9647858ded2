package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"example.com/redlock"
	"example.com/redlock/semaphore"
	"example.com/redlock/testkit/await"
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
	s := newSetup(t)
	holder := s.take(s.open())
	pool := s.at(s.url + "?pool_max_conns=1").pool()
	s.options.FailFast = true
	lk, err := New(pool, &s.options)
	s.must(err)
	conn, err := pool.Acquire(t.Context())
	s.must(err)
	defer conn.Release()
	time.AfterFunc(borrowTimeout+time.Second, func() { _ = holder.Release(context.Background()) })
	lease, err := lk.Acquire(t.Context(), holder.Name(), &redlock.AcquireOptions{TTL: 2 * time.Second, Wait: testTimeout})
	s.must(err)
	s.must(errors.Join(lease.Release(t.Context()), lk.Close(t.Context())))
}

func TestErrorSaysThatTheCallersDatabaseIsFull(t *testing.T) {
	withEachDriver(t, func(s setup, driverName string) {
		s.options.FailFast = true
		db := s.database(driverName)
		db.SetMaxOpenConns(1)
		lk := s.initOn(db)
		tx, err := db.BeginTx(s.Context(), nil)
		s.must(err)
		const cause = "your pool is full, perhaps of transactions that wait for a lock"
		if _, err := lk.Acquire(s.Context(), "job", nil); !errors.Is(err, redlock.ErrNoQuorum) || strings.Count(err.Error(), cause) != 1 {
			s.Errorf("Acquire: %v", err)
		}
		ctx, cancel := context.WithTimeout(s.Context(), borrowTimeout/10)
		defer cancel()
		if _, err := claimOf(s.storeOn(db), "job").Try(ctx); err == nil || !strings.Contains(err.Error(), cause) {
			s.Errorf("a request that times out before the wait for a connection: %v", err)
		}
		s.must(tx.Rollback())
		await.True(s, testTimeout, "locks work again", func() bool {
			lease, err := lk.Acquire(s.Context(), "job", nil)
			return err == nil && lease.Release(s.Context()) == nil
		})
	})
}
