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
		if n := strings.Count(f.get("/"), "<li "); n != 3 {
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

func TestLocksThatAreOnlyNamedLikeSlotsAreNoSemaphore(t *testing.T) {
	for _, c := range []struct {
		names   []string
		waiters bool
		want    string
	}{
		{[]string{"pr#12", "pr#13"}, true, "2 locks · 2 waiting"},
		{[]string{"pr#12", "pr#13"}, false, "2 locks · 0 waiting"},
		{[]string{"pr#1"}, false, "1 lock · 0 waiting"},
		{[]string{"shard#0", "shard#1"}, true, "2 locks · 2 waiting"},
		{[]string{"pr#256", "pr#00", "pr#-0", "pr#", "#0"}, false, "5 locks · 0 waiting"},
	} {
		t.Run(fmt.Sprint(c.names, c.waiters), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFixture(t, 1, redlock.Options{})
				f.start()
				for _, name := range c.names {
					f.acquire(name, redlock.AcquireOptions{})
					if c.waiters {
						f.wait(name, "ci")
					}
				}
				time.Sleep(3 * soon)
				f.want("/", c.want, "- taken")
				_, waiting, _ := strings.Cut(strings.TrimSuffix(c.want, " waiting"), " · ")
				f.want("/metrics", "redlock_store_waiters "+waiting+"\n", "uninspected_locks 0\n")
			})
		})
	}
}

func TestASemaphoreStaysOneRowAfterSlot0IsReleased(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1, redlock.Options{})
		slots, err := semaphore.New(f.client, "import", 3)
		f.must(err)
		var held []*semaphore.Slot
		for range 3 {
			slot, err := slots.Acquire(t.Context(), nil)
			f.must(err)
			held = append(held, slot)
		}
		f.start()
		time.Sleep(soon)
		f.want("/", "1 lock ·", "3 slots taken")
		f.must(held[0].Release(t.Context()))
		time.Sleep(2 * soon)
		f.want("/", "1 lock ·", "2 slots taken", "-import#0")
	})
}

// In a large store, a slot's queue may be read long after the entrance.
func TestACallerThatArrivesAfterTheEntranceWasReadDoesNotSplitASemaphore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1, redlock.Options{})
		for i := range namesPerRun - 1 {
			f.acquire(fmt.Sprint("a", i), redlock.AcquireOptions{})
			f.acquire(fmt.Sprint("z", i), redlock.AcquireOptions{})
		}
		slots := f.holdSlots(2)
		f.start()
		time.Sleep(tick)
		f.background(func(ctx context.Context) { _, _ = slots.Acquire(ctx, nil) })
		for range 30 {
			time.Sleep(tick)
			f.want("/?q=import", "2 slots taken")
		}
	})
}

// That is how a caller looks if it has just arrived, and does not hold the entrance yet.
func TestACallerThatIsSeenOnlyAtTheSlotsCountsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1, redlock.Options{})
		f.holdSlots(2)
		f.wait("import#0", "ann")
		f.wait("import#1", "ann")
		f.start()
		time.Sleep(2 * tick)
		f.want("/", "1 lock · 1 waiting", "2 slots taken")
	})
}
