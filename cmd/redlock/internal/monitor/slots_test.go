package monitor

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/semaphore"
)

// holdSlots takes all n slots of "import".
func (f *fixture) holdSlots(n int) *semaphore.Semaphore {
	for i := range n {
		f.acquire(fmt.Sprint("import#", i), redlock.AcquireOptions{Owner: fmt.Sprint("worker-", i), TTL: 30 * time.Second})
	}
	slots, err := semaphore.New(f.client, "import", n)
	f.must(err)
	return slots
}

func TestASemaphoreIsOneRow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1, redlock.Options{})
		slots := f.holdSlots(8)
		for _, owner := range []string{"ann", "bob", "bob"} {
			f.background(func(ctx context.Context) { _, _ = slots.Acquire(ctx, &semaphore.Options{Owner: owner}) })
			time.Sleep(time.Second)
		}
		f.acquire("import", redlock.AcquireOptions{})
		f.start()
		time.Sleep(soon)
		f.want("/metrics", "redlock_store_waiters 3\n", `locks{state="held"} 9`, "uninspected_locks 0\n")
		f.want("/", "2 locks · 3 waiting", "8 slots taken", "and 3 more", "-entrance", "-worker-7")
		if n := strings.Count(f.get("/"), "<li>"); n != 3 {
			t.Errorf("the page shows %d waiters, want 3", n)
		}
		f.want("/?q=worker-7", "1 of 2 locks", "import#7")
		f.must(f.client.Break(t.Context(), "import#6", nil))
		time.Sleep(soon)
		f.want("/", "import#6: broken")
	})
}

// The list and each queue are read at different times, so they may disagree about a caller.
func TestACallerThatComesAndGoesNeverCountsTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1, redlock.Options{})
		slots := f.holdSlots(namesPerRun + 20)
		f.start()
		time.Sleep(time.Second)
		f.background(func(ctx context.Context) {
			for _, owner := range []string{"ann", "bob"} {
				_, _ = slots.Acquire(ctx, &semaphore.Options{Owner: owner, Wait: 5 * time.Second})
			}
		})
		most := 0
		for range 60 {
			time.Sleep(tick)
			waiting, _ := f.monitor.snapshot().totals()
			most = max(most, waiting)
		}
		if most != 1 {
			t.Errorf("up to %d waiters, want 1", most)
		}
		f.want("/metrics", "redlock_store_waiters 0\n")
	})
}

func TestLocksThatLookLikeSlotsKeepTheirWaiters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1, redlock.Options{})
		for i, name := range []string{"pr#1", "pr#255", "pr#256", "pr#01", "pr#-1", "pr#", "#1"} {
			f.acquire(name, redlock.AcquireOptions{})
			f.wait(name, fmt.Sprint("waiter-", i))
		}
		time.Sleep(time.Second)
		f.start()
		time.Sleep(soon)
		f.want("/", "6 locks · 7 waiting", "2 slots taken")
	})
}

// That is how a caller looks if it arrives between the reads of the entrance and of the slots.
func TestACallerThatIsSeenOnlyAtTheSlotsCountsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1, redlock.Options{})
		f.holdSlots(2)
		f.wait("import#0", "ann")
		f.wait("import#1", "ann")
		f.start()
		time.Sleep(soon)
		f.want("/metrics", "redlock_store_waiters 1\n")
	})
}
