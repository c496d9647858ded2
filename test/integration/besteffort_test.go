package integration

import (
	"strings"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/testutil/backendtest"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/test/internal/fault"
	"example.com/redlock/test/internal/fixture"
)

var bestEffort = &redlock.Options{BestEffort: true, NodeTimeout: nodeTimeout}

// plainMiniredis is miniredis as an application's tests have it. Its keys expire only because
// this moves its clock.
func plainMiniredis(t *testing.T) *miniredis.Miniredis {
	m := miniredis.RunT(t)
	go func() {
		tick := time.NewTicker(5 * time.Millisecond)
		defer tick.Stop()
		for last := time.Now(); t.Context().Err() == nil; <-tick.C {
			now := time.Now()
			m.FastForward(now.Sub(last))
			last = now
		}
	}()
	return m
}

// Miniredis compiles a script again for each run, in this process and one at a time. So an answer
// may wait behind those of all other cases, and the test fills a processor.
func TestConformanceOnPlainMiniredis(t *testing.T) {
	testaid.Nightly(t, "it repeats the conformance suite")
	m := plainMiniredis(t)
	runConformance(t, backendtest.Harness{
		Open: withBestEffort(m.Addr()),
		Entries: func(_ *testing.T, name string) (count int) {
			for _, suffix := range []string{"", ":queue", ":shared"} {
				if m.Exists(key(name) + suffix) {
					count++
				}
			}
			return count
		},
	})
}

func TestRefusalsNameBestEffort(t *testing.T) {
	t.Parallel()
	for name, url := range map[string]func(*testing.T) string{
		"miniredis": func(t *testing.T) string { return miniredis.RunT(t).Addr() },
		"no INFO":   userURL("-info"),
		"renamed":   serverURL("--rename-command", "INFO", ""),
		"empty":     serverURL(),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			urls := []string{url(t)}
			_, err := openBlank(t, urls, &redlock.Options{NodeTimeout: nodeTimeout}).Acquire(t.Context(), "x", &redlock.AcquireOptions{Wait: answerTime})
			remedy := "--best-effort (Options.BestEffort) skips this check"
			if name == "empty" {
				remedy = "never held locks, run: redlock init"
			}
			if err == nil || !strings.Contains(err.Error(), remedy) {
				t.Errorf("checked: %v", err)
			}
			warmUp(t, openBlank(t, urls, bestEffort))
		})
	}
}

func TestWhatBestEffortDoesNotCure(t *testing.T) {
	t.Parallel()
	for reason, url := range map[backend.UnfitReason]func(*testing.T) string{
		backend.UnfitPermission: userURL("-publish"),
		backend.UnfitReplica:    serverURL("--replicaof", replicaOf(fixture.Deaf(t))),
	} {
		urls := []string{url(t)}
		for _, o := range []redlock.Options{{NodeTimeout: nodeTimeout}, *bestEffort} {
			o.ConnectWait = connectWaitBeforeRefusal(string(reason))
			_, err := openBlank(t, urls, &o).Acquire(t.Context(), "x", nil)
			if unfitFor(err) != reason || strings.Contains(err.Error(), "--best-effort") {
				t.Errorf("want %s, best effort %v: %v", reason, o.BestEffort, err)
			}
		}
	}
}

// An application's tests empty their server between two cases, and go on with the same Locker.
func TestBestEffortOutlastsAFlushAndARestart(t *testing.T) {
	t.Parallel()
	rs := start(t, 1)
	lk := openBlank(t, rs.URLs(), bestEffort)
	acquireAfter := func(before *redlock.Lease) *redlock.Lease {
		t.Helper()
		after := mustAcquire(t, lk, "x", nil)
		if after.Token() <= before.Token() || !after.TokenByClock() {
			t.Errorf("token %d after %d, by clock %v", after.Token(), before.Token(), after.TokenByClock())
		}
		return after
	}
	first := mustAcquire(t, lk, "x", &redlock.AcquireOptions{NoRenew: true}) // a renewal would reclaim it
	rs.Inject(fault.Flush, 0)
	second := acquireAfter(first)
	wantErrors(t, first.Extend(t.Context()), []error{redlock.ErrLost})

	// A restart ends the connection, so the Locker reclaims its lease before it acquires another.
	rs.Inject(fault.RestartEmpty, 0)
	_, err := lk.TryAcquire(t.Context(), "x", nil)
	wantErrors(t, err, []error{redlock.ErrHeld})
	fixture.Must(t, second.Release(t.Context()))
	acquireAfter(second)
}
