package semaphore_test

import (
	"context"
	"runtime"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/locktest"
	"example.com/redlock/semaphore"
)

func TestUnusedSemaphoresAreForgotten(t *testing.T) {
	heavy(t)
	synctest.Test(t, func(t *testing.T) {
		lk, _ := locktest.New(t, 1, nil)
		fill(t, mustNew(t, lk, 1), 1) // one stays in use
		heapAfter := func(prefix string, semaphores int) int64 {
			for i := range semaphores {
				s, err := semaphore.New(lk, prefix+strconv.Itoa(i), 2)
				must(t, err)
				must(t, s.Do(t.Context(), nil, func(context.Context, *semaphore.Slot) error { return nil }))
				<-time.After(20 * time.Microsecond)
			}
			<-time.After(3 * time.Second)
			var stats runtime.MemStats
			runtime.GC()
			runtime.GC() // empties the caches of sync.Pool
			runtime.ReadMemStats(&stats)
			return int64(stats.HeapAlloc)
		}
		before := heapAfter("warm-up/", 5000)
		if grown := heapAfter("tenant/", 100_000) - before; grown > 1<<20 {
			t.Errorf("the heap has grown by %d bytes, want at most 1 MiB", grown)
		}
	})
}
