// Package ticktest, for Redlock's own tests, checks that several schedulers run each tick of a job
// once, in real time and on real Redis servers.
package ticktest

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/redisserver"
)

const (
	// Period is the time between two ticks. They fall on whole seconds.
	Period = time.Second
	// Patience is how long a test waits for an expected event.
	Patience = time.Minute
)

// Instance is one copy of a program.
type Instance struct {
	// Locker is this instance's own Locker. All instances use the same servers.
	Locker *redlock.Locker
	// Lag is how late its scheduler must start each tick, as if its clock were behind.
	Lag time.Duration
}

// lags makes two instances compete. The third comes when a quick job is over.
var lags = []time.Duration{0, 0, Period / 8}

// Start returns three instances on three new servers, for the duration of the test.
func Start(t *testing.T) []Instance {
	t.Helper()
	var urls []string
	for _, server := range redisserver.StartN(t, 3) {
		urls = append(urls, server.URL())
	}
	operator := open(t, urls)
	await.Success(t, Patience, redlock.ErrNoQuorum, func() error {
		// Without Force, a node that timed out in an earlier Init would stay in quarantine.
		_, err := operator.Init(t.Context(), &redlock.InitOptions{Force: true})
		return err
	})
	var instances []Instance
	for _, lag := range lags {
		instances = append(instances, Instance{Locker: open(t, urls), Lag: lag})
	}
	return instances
}

// open returns a Locker with timeouts that a busy machine keeps.
func open(t *testing.T, urls []string) *redlock.Locker {
	t.Helper()
	lk, err := redlock.Open(t.Context(), urls, &redlock.Options{
		NodeTimeout: 2 * time.Second,
		TTL:         30 * time.Second,
		Logger:      slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = lk.Close(context.Background()) })
	return lk
}

// Log records what the instances do at each tick. The zero value is empty. It is safe for
// concurrent use.
type Log struct {
	mu       sync.Mutex // guards attempts, and their fields
	attempts []*attempt
}

// attempt is what one instance did at one tick.
type attempt struct {
	began time.Time
	// ended is zero while the attempt lasts.
	ended time.Time
	ran   bool
}

// Begin records that an instance has reached a tick. The instance calls end when it has skipped the
// job, or has run it and released the lock.
func (l *Log) Begin() (end func(ran bool)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	a := &attempt{began: time.Now()}
	l.attempts = append(l.attempts, a)
	return func(ran bool) {
		l.mu.Lock()
		defer l.mu.Unlock()
		a.ended = time.Now()
		a.ran = ran
	}
}

// WantOnce watches the next n ticks, and fails the test unless each ran exactly once. A busy machine
// may delay an instance by more than a lock can make up for. Such a tick does not count.
func (l *Log) WantOnce(t *testing.T, n int) {
	t.Helper()
	tick := time.Now().Truncate(Period)
	await.True(t, Patience, "enough ticks were on time", func() bool {
		if time.Since(tick) < Period+Period/2 {
			return false
		}
		tick = tick.Add(Period)
		runs, onTime := l.runsAt(tick)
		if !onTime {
			return false
		}
		if runs != 1 {
			t.Errorf("the tick at %s ran %d times", tick.Format(time.TimeOnly), runs)
		}
		n--
		return n == 0
	})
}

// runsAt counts the runs of a tick. The tick was on time if all instances were done with it within
// half a period, and had been idle for half a period before it.
func (l *Log) runsAt(tick time.Time) (runs int, onTime bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	from, until := tick.Add(-Period/2), tick.Add(Period/2)
	attempts := 0
	for _, a := range l.attempts {
		lasts := a.ended.IsZero()
		earlier := !lasts && a.ended.Before(from)
		if earlier || a.began.After(until) {
			continue
		}
		if lasts || a.began.Before(tick) || a.ended.After(until) {
			return 0, false
		}
		attempts++
		if a.ran {
			runs++
		}
	}
	return runs, attempts == len(lags)
}
