package integration

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/test/internal/fixture"
)

// The only sentinel cannot finish its failover, because the second replica does not sync.
func TestNewClientsPauseOnlyAtTheStartOfALongFailover(t *testing.T) {
	testaid.Nightly(t, "it waits for Sentinel to fail over")
	t.Parallel()
	s := sentinelStart(t, redisserver.SentinelOptions{Sentinels: 1, Replicas: 2, DownAfter: sentinelsStay})
	sentinel := s.Sentinels()[0]
	sentinelDo(t, sentinel, "SENTINEL", "SET", redisserver.MasterName, "failover-timeout", "600000")
	ctx := sentinelContext(t)
	for _, replica := range s.Servers()[1:] {
		fixture.Must(t, s.Lag(ctx, replica))
	}
	began := time.Now()
	_, err := s.Failover(ctx)
	fixture.Must(t, err)

	await.True(t, patience, "a new client gets a lock at once", func() bool {
		c := s.open(t, s.URL(), redlock.Options{BestEffort: true, FailFast: true})
		defer closeLocker(t, c.Locker)
		_, err := c.TryAcquire(ctx, "x", nil)
		return err == nil
	})
	if took := time.Since(began); took < 2*time.Second {
		t.Errorf("a new client got a lock %v after the failover began", took)
	}
	if state := fmt.Sprint(sentinelDo(t, sentinel, "SENTINEL", "MASTER", redisserver.MasterName)); !strings.Contains(state, "failover_in_progress") {
		t.Errorf("the failover has ended: %s", state)
	}
}
