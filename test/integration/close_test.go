package integration

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"example.com/redlock"
)

// TestCloseBesideManyAcquiresAtScale leaves no key on healthy nodes, whenever it comes.
// Faults: F92.
func TestCloseBesideManyAcquiresAtScale(t *testing.T) {
	t.Parallel()
	rs := start(t, 3)
	rs.open(nil)
	rnd := rand.New(rand.NewPCG(1, 2))
	for round := range scaled(60, 13_000) {
		lk := openAsIs(t, rs.URLs(), &redlock.Options{TTL: 30 * time.Second, NodeTimeout: 5 * time.Second})
		var callers sync.WaitGroup
		for i := range 16 {
			callers.Go(func() { acquireUntilClosed(t, lk, fmt.Sprint(round, "/", i%12)) })
		}
		elapse(time.Duration(rnd.IntN(5000)) * time.Microsecond)
		closeLocker(t, lk)
		callers.Wait()
		for i := range rs.All() {
			if left := rs.leases(i); len(left) > 0 {
				t.Fatalf("close %d has left %q on node %d", round, left, i)
			}
		}
	}
}

func acquireUntilClosed(t *testing.T, lk *redlock.Locker, name string) {
	for {
		l, err := lk.Acquire(t.Context(), name, nil)
		if err != nil {
			if !errors.Is(err, redlock.ErrClosed) {
				t.Error(err)
			}
			return
		}
		if err := l.Release(t.Context()); err != nil {
			t.Error(err)
		}
	}
}
