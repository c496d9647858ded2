//go:build linux

package budget

import (
	"context"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/shared/wait"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/test/internal/fixture"
	"example.com/redlock/test/internal/stage"
)

// A node has a back-off, and so has each sentinel and each member of a Cluster. In a client that was already in use,
// they end at different times.
func TestBackOffsDoNotAddUp(t *testing.T) {
	testaid.Long(t, "starts Sentinel and a Cluster")
	for _, name := range []string{"Sentinel", "Cluster"} {
		t.Run(name, func(t *testing.T) {
			s := startOnVirtualClock(t, rows[name].start)
			synctest.Test(t, func(t *testing.T) {
				time.Sleep(time.Until(s.clock.Now()))
				s.prepare(t, checked)
				var clients sync.WaitGroup
				for phase := time.Duration(0); phase < wait.MaxLastingBackoff; phase += 100 * time.Millisecond {
					n := s.newNetwork(t)
					lk := s.open(t, n, checked)
					fixture.Must(t, lockOnce(t.Context(), lk, phase.String()))
					clients.Go(func() {
						late, err := lateness(t.Context(), lk, n[len(n)-3:], phase) // the sentinels, or the masters
						if limit := wait.MaxLastingBackoff + 500*time.Millisecond; err != nil || late > limit {
							t.Errorf("phase %v: got %v after %v, want a lock within %v", phase, err, late, limit)
						}
						t.Logf("phase %v: has a lock %v after the fault", phase, late)
					})
				}
				clients.Wait()
			})
		})
	}
}

// lateness lets the ports fail for about a minute, and returns how long after that lk has a lock again. phase varies when
// the calls begin and when the fault ends.
func lateness(ctx context.Context, lk *redlock.Locker, failing []*port, phase time.Duration) (time.Duration, error) {
	inject := func(f fault) {
		for _, p := range failing {
			p.inject(f)
		}
	}
	inject(refuses)
	end := time.Now().Add(50*time.Second + phase)
	time.AfterFunc(time.Until(end), func() { inject(none) })
	ctx, cancel := context.WithDeadline(ctx, end.Add(time.Minute))
	defer cancel()
	time.Sleep(10 * phase)
	for stage.Sleep(ctx, 250*time.Millisecond) {
		if lockOnce(ctx, lk, phase.String()) == nil && time.Now().After(end) {
			break
		}
	}
	return time.Since(end), ctx.Err()
}

// startOnVirtualClock starts a store whose servers all follow virtual time. They cannot watch each other then, so the
// test must not need a failover.
func startOnVirtualClock(t *testing.T, start func(*testing.T) *store) *store {
	clock := fixture.NewClock(t)
	for _, variable := range clock.Env() {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}
	s := start(t)
	clock.Freeze()
	s.clock = clock
	return s
}
