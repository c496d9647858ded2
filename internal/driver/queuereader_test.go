package driver_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/driver"
)

func TestWaitersShareReadsButGetNoneFromBeforeTheirCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		type queue struct {
			key  string
			sent time.Time
		}
		var reads atomic.Int64
		r := driver.NewQueueReader(func(_ context.Context, key string) (queue, error) {
			reads.Add(1)
			defer time.Sleep(time.Second)
			return queue{key, time.Now()}, nil
		})
		tick := time.Now().Add(time.Minute)
		var all sync.WaitGroup
		for i := range 100 {
			all.Go(func() {
				key, called := fmt.Sprint(i%2), time.Now()
				if q, err := r.Read(t.Context(), key); err != nil || q.key != key || q.sent.Before(called) {
					t.Errorf("a call for %s at %v got %v, %v", key, called, q, err)
				}
				if again := r.Again(time.Minute); again != time.Until(tick) {
					t.Errorf("the next try is in %v, want %v", again, time.Until(tick))
				}
			})
			time.Sleep(time.Millisecond)
		}
		all.Wait()
		if n := reads.Load(); n != 6 {
			t.Errorf("%d reads, want three of each queue", n)
		}
	})
}
