package report_test

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/locktest"
)

// tryFor makes a request for another lock every 100 ms, for d, and waits for all of them.
func tryFor(lk *redlock.Locker, d time.Duration) {
	var requests sync.WaitGroup
	for i := range int(d / (100 * time.Millisecond)) {
		requests.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
			defer cancel()
			if l, err := lk.TryAcquire(ctx, fmt.Sprint("order/", i), nil); err == nil {
				_ = l.Release(ctx)
			}
		})
		time.Sleep(100 * time.Millisecond)
	}
	requests.Wait()
}

func lastLine(log string) string {
	log = strings.TrimSpace(log)
	return log[strings.LastIndex(log, "\n")+1:]
}

// wantCountBeforeRecovery checks that the log counts the calls that waited, and ends with the recovery.
func wantCountBeforeRecovery(t *testing.T, log *testaid.Buffer, recovery string) {
	t.Helper()
	time.Sleep(time.Minute)
	if text := log.String(); !strings.Contains(text, "repeats=") || !strings.Contains(lastLine(text), recovery) {
		t.Errorf("want a count of repeats, and %q last:\n%s", recovery, text)
	}
}

func TestTheLogEndsWithTheEndOfAnOutage(t *testing.T) {
	onBothEngines(t, func(f *fixture) {
		f.setDown(true)
		tryFor(f.lk, 2*time.Second)
		f.setDown(false)
		time.Sleep(time.Second)
		tryFor(f.lk, time.Second)
		wantCountBeforeRecovery(f.T, &f.log, "node answers again")
	})
}

func TestTheLogEndsWithTheEndOfAQuarantine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log testaid.Buffer
		lk, service := locktest.New(t, 1, &redlock.Options{MaxTTL: 2 * time.Second, Logger: slog.New(slog.NewTextHandler(&log, nil))})
		service.Nodes[0].Restart(true)
		tryFor(lk, 5*time.Second)
		wantCountBeforeRecovery(t, &log, "the server is ready again")
	})
}

// No line reports the end of a wait, so the summary itself must say that it is about the past.
func TestLongWaitsAreSummarizedAsPast(t *testing.T) {
	for _, closes := range []bool{false, true} {
		onBothEngines(t, func(f *fixture) {
			var waiters sync.WaitGroup
			for i := range 8 {
				name := fmt.Sprint("job/", i)
				_, err := f.rival.Acquire(f.Context(), name, nil)
				f.is(err, nil)
				waiters.Go(func() { _, _ = f.lk.Acquire(f.Context(), name, &redlock.AcquireOptions{Wait: 6 * time.Second}) })
			}
			waiters.Wait()
			if closes {
				f.is(f.lk.Close(f.Context()), nil)
			} else {
				time.Sleep(30 * time.Second)
			}
			if last := lastLine(f.log.String()); !strings.Contains(last, "redlock: earlier: still waiting for a lock") {
				f.Errorf("the log ends with %s", last)
			}
		})
	}
}
