package integration

import (
	"fmt"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/test/internal/fixture"
)

// Otherwise a server would lose more room for a day whenever it reaches its limit.
func TestAFullServerStillListsATrace(t *testing.T) {
	t.Parallel()
	rs := start(t, 1)
	l := mustAcquire(t, rs.open(nil), "x", &redlock.AcquireOptions{TTL: longTTL})
	rs.Text(0, "CONFIG", "SET", "maxmemory", "1")
	_, err := l.Handle()
	fixture.Must(t, err)
	await.True(t, patience, "the name is in the index", func() bool { return rs.Do(0, "ZSCORE", "redlock:expiring", "x").Error() == nil })
}

// A process leaves more than one step of tidying can delete. Another, which only holds an ordinary lock, deletes all of
// it, even while the server is out of memory.
func TestWhatHasExpiredIsTidied(t *testing.T) {
	t.Parallel()
	const ttl = 2 * time.Second
	rs := start(t, 1)
	service := rs.open(nil)
	job := mustAcquire(t, service, "job", &redlock.AcquireOptions{TTL: longTTL})
	count := func(pattern string) int {
		keys, err := rs.Do(0, "KEYS", pattern).AsStrSlice()
		fixture.Must(t, err)
		return len(keys)
	}

	brief := rs.open(nil)
	leave := func(name string, o *redlock.AcquireOptions) {
		_, err := mustAcquire(t, brief, name, o).Handle()
		fixture.Must(t, err)
	}
	for i := range 300 {
		leave(fmt.Sprint("event/", i), &redlock.AcquireOptions{TTL: ttl, NoRenew: i%2 == 0})
	}
	for range 40 {
		leave("report", &redlock.AcquireOptions{TTL: ttl, Mode: redlock.Shared})
	}
	release(t, mustAcquire(t, brief, "held", &redlock.AcquireOptions{MinHold: ttl}))
	dated := mustAcquire(t, brief, "dated", nil)
	fixture.Must(t, dated.KeepUntil(t.Context(), time.Now().Add(ttl)))
	release(t, dated)
	closeLocker(t, brief)
	await.True(t, patience, "only the job is left", func() bool { return count("*}") == 1 && count("*}:kept") == 0 })

	rs.Text(0, "CONFIG", "SET", "maxmemory", "1")
	await.True(t, patience, "only the job's trace is left", func() bool {
		fixture.Must(t, job.Extend(t.Context()))
		return count("redlock:{*") == 2 && count("redlock:expiring") == 0 && count("redlock:kept") == 0
	})
	release(t, job)
}
