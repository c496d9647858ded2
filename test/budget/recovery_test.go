//go:build linux

package budget

import (
	"context"
	"fmt"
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
	testaid.Nightly(t, "its many clients of Sentinel and a Cluster take long under the race detector")
	for _, name := range []string{"Sentinel", "Cluster"} {
		t.Run(name, func(t *testing.T) {
			s := rows[name].start(t)
			synctest.Test(t, func(t *testing.T) {
				time.Sleep(time.Until(s.clock.Now()))
				s.prepare(t, checked)
				var clients sync.WaitGroup
				for _, f := range []fault{refuses, refusesLogin} {
					for phase := time.Duration(0); phase < wait.MaxLastingBackoff; phase += 100 * time.Millisecond {
						name := fmt.Sprintf("%s, phase %v", f, phase)
						n := s.newNetwork(t)
						lk := s.open(t, n, checked)
						fixture.Must(t, lockOnce(t.Context(), lk, name))
						clients.Go(func() {
							late, err := lateness(t.Context(), lk, n[len(n)-3:], f, phase) // the sentinels, or the masters
							if limit := wait.MaxLastingBackoff + 500*time.Millisecond; err != nil || late >= limit {
								t.Errorf("%s: got %v after %v, want a lock in less than %v", name, err, late, limit)
							}
							t.Logf("%s: has a lock %v after the fault", name, late)
						})
					}
				}
				clients.Wait()
			})
		})
	}
}

// lateness lets the ports fail for about a minute, and returns how long after that lk has a lock again. phase varies when
// the calls begin and when the fault ends.
func lateness(ctx context.Context, lk *redlock.Locker, failing []*port, how fault, phase time.Duration) (time.Duration, error) {
	inject := func(f fault) {
		for _, p := range failing {
			p.inject(f)
		}
	}
	inject(how)
	end := time.Now().Add(50*time.Second + phase)
	time.AfterFunc(time.Until(end), func() { inject(none) })
	ctx, cancel := context.WithDeadline(ctx, end.Add(time.Minute))
	defer cancel()
	time.Sleep(10 * phase)
	for stage.Sleep(ctx, 250*time.Millisecond) {
		if lockOnce(ctx, lk, fmt.Sprint(how, phase)) == nil && time.Now().After(end) {
			break
		}
	}
	return time.Since(end), ctx.Err()
}
