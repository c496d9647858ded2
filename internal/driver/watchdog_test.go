package driver_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/driver"
)

// watchedConn is a connection to a server that answers a new connection after login.
type watchedConn struct {
	login            time.Duration
	received, checks atomic.Uint64
	givenUp          atomic.Bool
}

func (c *watchedConn) Received() uint64 { return c.received.Load() }

func (c *watchedConn) Check(ctx context.Context, staysSilent func() bool) {
	c.checks.Add(1)
	select {
	case <-time.After(c.login):
		if staysSilent() {
			c.givenUp.Store(true)
		}
	case <-ctx.Done():
	}
}

// request is answered after the given time.
func (c *watchedConn) request(t *testing.T, w *driver.Watchdog, takes time.Duration) {
	defer w.Watch(t.Context(), c)()
	time.Sleep(takes)
	c.received.Add(1)
}

func TestWatchdogSparesASlowServerAndThenFindsADeadConnection(t *testing.T) {
	for name, server := range map[string]struct {
		answer, login time.Duration
		maxChecks     uint64 // in a minute
	}{
		"fast":   {200 * time.Millisecond, 0, 0},
		"far":    {500 * time.Millisecond, time.Second, 1},
		"loaded": {2 * time.Second, time.Second, 3},
		"frozen": {time.Minute, time.Hour, 7},
	} {
		synctest.Test(t, func(t *testing.T) {
			var w driver.Watchdog
			slow := &watchedConn{login: server.login}
			var callers sync.WaitGroup
			for range 20 {
				callers.Go(func() {
					for range time.Minute / server.answer {
						slow.request(t, &w, server.answer)
					}
				})
			}
			callers.Wait()
			if slow.givenUp.Load() || slow.checks.Load() > server.maxChecks {
				t.Errorf("%s: %d checks; given up: %t", name, slow.checks.Load(), slow.givenUp.Load())
			}
			time.Sleep(2 * time.Minute)
			dead := &watchedConn{}
			dead.request(t, &w, 500*time.Millisecond)
			if !dead.givenUp.Load() {
				t.Errorf("%s: a dead connection was kept", name)
			}
		})
	}
}

func TestWatchdogLeavesAConnectionThatAnswersOtherRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w driver.Watchdog
		c := &watchedConn{}
		defer w.Watch(t.Context(), c)()
		for range 20 {
			c.request(t, &w, 200*time.Millisecond)
		}
		if n := c.checks.Load(); n > 0 {
			t.Errorf("%d checks", n)
		}
	})
}

func TestWatchdogFinishesACheckThatOutlastsItsRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &watchedConn{login: 2500 * time.Millisecond}
		time.AfterFunc(time.Second, new(driver.Watchdog).Watch(t.Context(), c))
		time.Sleep(5 * time.Second)
		if !c.givenUp.Load() {
			t.Error("a dead connection was kept")
		}
	})
}
