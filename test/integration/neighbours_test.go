package integration

import (
	"context"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/test/internal/fixture"
)

// The tests in this file are about a server that has many other clients.

// With maxclients below the number of clients, a connection that is closed can never be replaced.
// Faults: F138.
func TestAStallOfAFullServerCostsNoConnection(t *testing.T) {
	testaid.Nightly(t, "it waits out a pause of the server")
	t.Parallel()
	inBothModes(t, "client", func(t *testing.T, bestEffort bool) {
		rs := start(t, 1)
		o := &redlock.Options{BestEffort: bestEffort, TTL: longTTL, ConnectWait: patience}
		lk, rival := rs.open(o), rs.open(o)
		job := mustAcquire(t, lk, "job", nil)
		served := make(chan error, 1)
		go func() {
			served <- rival.Do(t.Context(), "job", nil, func(context.Context, *redlock.Lease) error { return nil })
		}()
		subscribed := func() bool { return strings.Contains(rs.Text(0, "CLIENT", "LIST"), " sub=1 ") }
		await.True(t, patience, "the rival is in the queue, and has subscribed", func() bool {
			status, err := lk.Inspect(t.Context(), "job")
			return err == nil && status.Waiting == 1 && subscribed()
		})
		rs.Text(0, "CONFIG", "SET", "maxclients", "1")

		const stall = 8 * time.Second // the waiter leaves the queue meanwhile, because of the outage
		rs.Text(0, "CLIENT", "PAUSE", fmt.Sprint(stall.Milliseconds()))
		over := time.After(stall)
		wantErrors(t, job.Extend(t.Context()), []error{redlock.ErrNoQuorum})
		<-over

		awaitRecovery(t, lk)
		fixture.Must(t, job.Extend(t.Context()))
		if !subscribed() {
			t.Error("the waiter has lost its subscription")
		}
		release(t, job)
		fixture.Must(t, <-served)
	})
}

// Faults: F139.
func TestIdleLockersDoNotStormARestartedServer(t *testing.T) {
	testaid.Nightly(t, "it opens many Lockers, and watches them for seconds")
	const lockers = 100
	rs := start(t, 1)
	for range lockers {
		warmUp(t, rs.open(nil))
	}
	rs.Kill(0)
	rs.Restart(0)
	elapse(6 * time.Second)
	scripts := 0
	for _, match := range regexp.MustCompile(`cmdstat_eval\w*:calls=(\d+)`).FindAllStringSubmatch(rs.Text(0, "INFO", "commandstats"), -1) {
		n, _ := strconv.Atoi(match[1])
		scripts += n
	}
	// A hello, a reading of the clocks and a poll take four scripts, and each lost swap takes two more.
	if each := scripts / lockers; each < 1 || each > 12 {
		t.Errorf("each Locker has run %d scripts", each)
	}
}
