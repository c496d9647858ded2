package testaid_test

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/testutil/testaid"
)

func TestMain(m *testing.M) {
	testaid.ProtectBubbles()
	m.Run()
}

// TestManyGoroutinesSetTimersThatAreDue often crashes the race detector of Go 1.26 without
// ProtectBubbles. To see whether a later Go needs it, use -race -cpu 4 -count 100 on several cores.
func TestManyGoroutinesSetTimersThatAreDue(t *testing.T) {
	const goroutines, timers = 50, 1000
	synctest.Test(t, func(t *testing.T) {
		var fired atomic.Int64
		var setters sync.WaitGroup
		for range goroutines {
			setters.Go(func() {
				for range timers {
					<-time.After(0)
					fired.Add(1)
				}
			})
		}
		setters.Wait()
		if got := fired.Load(); got != goroutines*timers {
			t.Errorf("%d timers fired, want %d", got, goroutines*timers)
		}
	})
}
