package monitor

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/semaphore"
)

func TestAHolderThatWaitsForAnotherSlotAddsNoRow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1, redlock.Options{})
		slots := f.holdSlots(2)
		o := &semaphore.Options{Inherited: func(_ context.Context, slot string) bool { return slot == "import#1" }}
		f.background(func(ctx context.Context) { _, _ = slots.Acquire(ctx, o) })
		f.acquire("orders#waiting", redlock.AcquireOptions{})
		time.Sleep(time.Second)
		f.start()
		time.Sleep(soon)
		f.want("/metrics", "redlock_store_waiters 1\n", `locks{state="held"} 3`)
		f.want("/", "2 locks · 1 waiting", "2 slots taken", "orders#waiting", "-import#1#waiting")
	})
}
