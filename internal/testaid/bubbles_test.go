package testaid_test

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/testaid"
)

func TestMain(m *testing.M) {
	testaid.ProtectBubbles()
	m.Run()
}

// TestManyGoroutinesSetTimersThatAreDue crashes the race detector of Go 1.26 unless
// ProtectBubbles was called. Once it passes without that call, ProtectBubbles can go.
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
