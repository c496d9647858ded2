package overload_test

import (
	"context"
	"log/slog"
	"runtime"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/overload"
	"example.com/redlock/internal/shared/report"
	"example.com/redlock/internal/testutil/testaid"
)

func liveBytes() int64 {
	runtime.GC()
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// overloadAll lets three callers run out of time on each of n locks, after d.
func overloadAll(rule *overload.Rule, prefix string, n int, d time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	defer cancel()
	var callers []*overload.Caller
	for i := range 3 * n {
		name := prefix + strconv.Itoa(i%n)
		callers = append(callers, rule.Begin(ctx, overload.Key{Name: name}, contract.Request{Name: name}))
	}
	<-ctx.Done()
	for _, c := range callers {
		c.WaitEnded(lockerr.ErrHeld)
	}
}

// serveAll lets one caller after the other finish on each of n locks, until their overloads have ended.
func serveAll(rule *overload.Rule, prefix string, n int) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	for i := range 4 * n {
		name := prefix + strconv.Itoa(i%n)
		c := rule.Begin(ctx, overload.Key{Name: name}, contract.Request{Name: name})
		c.Join()
		c.WaitEnded(nil)
		c.Leave()
		c.Released(ctx)
	}
}

func TestMemoryReturnsAfterManyLocksWereOverloaded(t *testing.T) {
	testaid.Long(t, "it overloads many locks")
	const locks = 100_000
	synctest.Test(t, func(t *testing.T) {
		var overloaded atomic.Int64
		reporter := report.New(slog.New(slog.DiscardHandler), func(e backend.Event) {
			overloaded.Add(map[backend.EventKind]int64{backend.EventOverloadBegan: 1, backend.EventOverloadEnded: -1}[e.Kind])
		})
		defer reporter.Flush(t.Context())
		rule := overload.New(reporter, func() bool { return false })
		defer rule.Close()
		wantOverloaded := func(want int64) {
			if synctest.Wait(); overloaded.Load() != want {
				t.Fatalf("%d locks are overloaded, want %d", overloaded.Load(), want)
			}
		}

		overloadAll(rule, "stays/", 1, time.Minute) // so the state is never empty
		before := liveBytes()
		overloadAll(rule, "lock/", locks, timeout)
		wantOverloaded(1 + locks)
		during := liveBytes()
		serveAll(rule, "lock/", locks/2) // these keep only their credit
		wantOverloaded(1 + locks/2)
		time.Sleep(5 * timeout)
		wantOverloaded(1)
		after := liveBytes()
		t.Logf("%d bytes for each lock, and %d bytes remain", (during-before)/locks, after-before)
		if after-before > locks {
			t.Errorf("%d bytes remain", after-before)
		}
	})
}
