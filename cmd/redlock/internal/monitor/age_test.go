package monitor

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/exit"
)

// skipTo2026 advances virtual time, because a token from before 2020 is not taken for a time.
func skipTo2026() { time.Sleep(time.Until(time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC))) }

func TestALockAgesAlthoughTheStoreStopsTellingItsAge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		skipTo2026()
		f := newFixture(t, 1, redlock.Options{})
		first := f.acquire("job", redlock.AcquireOptions{})
		time.Sleep(time.Minute)
		f.start()
		time.Sleep(5 * time.Second)
		f.backend.omitSince.Store(true)
		time.Sleep(time.Minute)
		f.wantSeconds("oldest_lock_age_seconds", 124, 126)
		f.want("/", "Held longest: <bdi>job</bdi>, for 2m")

		f.must(first.Release(t.Context()))
		f.acquire("job", redlock.AcquireOptions{})
		time.Sleep(65 * time.Second)
		f.wantSeconds("oldest_lock_age_seconds", 60, 65)
		f.want("/", "at least 1m ago")
	})
}

func TestOldestLockIgnoresLeadersAndMinHolds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		skipTo2026()
		f := newFixture(t, 1, redlock.Options{})
		f.monitor.longLived = LongLived{"scheduler", "leader/*"}
		f.acquire("scheduler", redlock.AcquireOptions{})
		f.acquire("leader/eu/mail", redlock.AcquireOptions{})
		f.must(f.acquire("nightly", redlock.AcquireOptions{MinHold: time.Hour}).Release(t.Context()))
		f.start()
		time.Sleep(time.Minute)
		f.want("/metrics", "oldest_lock_age_seconds 0\n")

		f.Nodes[0].Set("redlock:{foreign}", "its age is unknown", time.Hour)
		time.Sleep(soon)
		f.want("/metrics", "-oldest_lock_age_seconds")

		f.acquire("scheduler-cleanup", redlock.AcquireOptions{MinHold: time.Hour})
		time.Sleep(35 * time.Second)
		f.wantSeconds("oldest_lock_age_seconds", 34, 36)
	})
}

func TestLongLivedTakesNamesAndPrefixes(t *testing.T) {
	for entry, want := range map[string]error{"a": nil, "a/*": nil, "": exit.ErrUsage, "*/leader": exit.ErrUsage} {
		if err := (LongLived{entry}).Check(); !errors.Is(err, want) {
			t.Errorf("%q: %v, want %v", entry, err, want)
		}
	}
}
