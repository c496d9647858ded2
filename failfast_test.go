package redlock_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/elect"
	"example.com/redlock/every"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/locktest"
	"example.com/redlock/semaphore"
)

const instantly = 10 * time.Millisecond

// reconnectPause is how long a best-effort client pauses after a broken connection. FailFast waits for that.
const reconnectPause = 100 * time.Millisecond

// failFastCase has declared nodes, and a Locker with FailFast that has not used them yet.
type failFastCase struct {
	*testing.T
	*locktest.Service
	options *redlock.Options
	lk      *redlock.Locker
}

// runFailFast runs test under a fake clock, on one node and on three, in both modes.
func runFailFast(t *testing.T, test func(failFastCase)) {
	for _, nodes := range []int{1, 3} {
		for _, bestEffort := range []bool{false, true} {
			t.Run(fmt.Sprintf("nodes=%d,bestEffort=%v", nodes, bestEffort), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					o := &redlock.Options{FailFast: true, BestEffort: bestEffort}
					_, s := locktest.New(t, nodes, o)
					test(failFastCase{t, s, o, s.Open(t, o)})
				})
			})
		}
	}
}

func (c failFastCase) majority(harm func(locktest.Node)) {
	for _, n := range c.Nodes[len(c.Nodes)/2:] {
		harm(n)
	}
}

func (c failFastCase) setDown(down bool) { c.majority(func(n locktest.Node) { n.Down(down) }) }

func noWork(context.Context, *redlock.Lease) error { return nil }

func errorOf[T any](_ T, err error) error { return err }

func (c failFastCase) try() error {
	l, err := c.lk.TryAcquire(c.Context(), "free", nil)
	if err == nil {
		_ = l.Release(c.Context()) // a slow node may confirm too late
	}
	return err
}

func (c failFastCase) hold(name string) *redlock.Lease {
	c.Helper()
	l, err := c.lk.Acquire(c.Context(), name, nil)
	if err != nil {
		c.Fatal(err)
	}
	return l
}

func (c failFastCase) want(target error, within time.Duration, call func() error) {
	c.Helper()
	began := time.Now()
	if err := call(); !errors.Is(err, target) || time.Since(began) > within {
		c.Fatalf("got %v after %v, want %v within %v", err, time.Since(began), target, within)
	}
}

func TestFailFastEndsEveryCallInAnOutage(t *testing.T) {
	runFailFast(t, func(c failFastCase) {
		ctx, held := c.Context(), c.hold("held")
		handle, err := c.hold("moved").Handle()
		slots, slotsErr := semaphore.New(c.lk, "slots", 3)
		if err != nil || slotsErr != nil {
			c.Fatalf("Handle returned %v and semaphore.New returned %v, want no errors", err, slotsErr)
		}
		c.setDown(true)
		for _, call := range []func() error{
			c.try,
			func() error { return c.lk.Do(ctx, "x", nil, noWork) },
			func() error { return errorOf(c.lk.AcquireAll(ctx, []string{"a", "b"}, nil)) },
			func() error { return errorOf(c.lk.Resume(ctx, handle, nil)) },
			func() error { return errorOf(slots.Acquire(ctx, nil)) },
			func() error { return errorOf(every.StartSchedule(ctx, c.lk, "x", every.Interval(time.Hour), nil)) },
		} {
			c.want(redlock.ErrNoQuorum, instantly+reconnectPause, call)
			time.Sleep(time.Second)
		}
		c.setDown(false)
		time.Sleep(time.Minute)
		c.want(nil, instantly, c.try)
		c.want(nil, 0, held.Context().Err)
	})
}

func TestFailFastSucceedsWhileAQuorumCanVote(t *testing.T) {
	for name, prepare := range map[string]func(failFastCase){
		"slow first connection": func(c failFastCase) { c.majority(func(n locktest.Node) { n.Delay(400 * time.Millisecond) }) },
		"one late answer": func(c failFastCase) {
			c.hold("other")
			c.majority(locktest.Node.Freeze)
			time.AfterFunc(300*time.Millisecond, func() { c.majority(locktest.Node.Thaw) })
		},
		"minority down": func(c failFastCase) { c.Nodes[0].Down(len(c.Nodes) > 1) },
	} {
		t.Run(name, func(t *testing.T) {
			runFailFast(t, func(c failFastCase) {
				prepare(c)
				c.want(nil, 5*time.Second, c.try)
			})
		})
	}
}

func TestFailFastWaitsOnlyOnceForSilentNodes(t *testing.T) {
	runFailFast(t, func(c failFastCase) {
		c.majority(locktest.Node.Freeze)
		c.want(redlock.ErrNoQuorum, 2600*time.Millisecond, c.try)
		for range 50 {
			time.Sleep(200 * time.Millisecond)
			c.want(redlock.ErrNoQuorum, 400*time.Millisecond, c.try)
		}
		c.majority(locktest.Node.Thaw)
		for range 30 {
			_ = c.try()
			time.Sleep(100 * time.Millisecond)
		}
		c.want(nil, instantly, c.try)
	})
}

// A process that makes one try, as a cron job does, must still end a quarantine whose time is over.
func TestFailFastInAQuarantine(t *testing.T) {
	runFailFast(t, func(c failFastCase) {
		if c.options.BestEffort {
			return
		}
		c.want(nil, instantly, c.try)
		c.majority(func(n locktest.Node) { n.Restart(true) })
		c.want(redlock.ErrQuarantined, instantly, c.try)
		c.want(redlock.ErrQuarantined, instantly, func() error { return c.lk.Do(c.Context(), "x", nil, noWork) })
		c.want(nil, time.Second, func() error { return c.lk.Close(c.Context()) })
		time.Sleep(time.Minute)
		c.lk = c.Open(c.T, c.options)
		c.want(nil, 2*time.Second, c.try)
	})
}

func TestFailFastInThePauseAfterALoss(t *testing.T) {
	runFailFast(t, func(c failFastCase) {
		if !c.options.BestEffort {
			return
		}
		c.want(nil, instantly, c.try)
		for _, keepsData := range []bool{true, false} {
			c.majority(func(n locktest.Node) { n.Restart(keepsData) }) // no outage was seen, so the pause is waited out
			c.want(nil, 1100*time.Millisecond, c.try)
		}

		c.setDown(true)
		c.want(redlock.ErrNoQuorum, 300*time.Millisecond, c.try)
		c.setDown(false)
		time.Sleep(300 * time.Millisecond)
		c.want(redlock.ErrNoQuorum, instantly, c.try)
		time.Sleep(2 * time.Second)
		c.want(nil, instantly, c.try)
	})
}

func TestFailFastWaitsForAHolderUntilTheNodesFail(t *testing.T) {
	runFailFast(t, func(c failFastCase) {
		c.hold("x")
		results := make(chan error, 3)
		for range cap(results) {
			go func() { results <- c.lk.Do(c.Context(), "x", nil, noWork) }()
		}
		time.Sleep(time.Minute)
		if len(results) > 0 {
			c.Fatalf("did not wait: %v", <-results)
		}
		c.setDown(true)
		time.Sleep(time.Second)
		for range cap(results) {
			c.want(redlock.ErrNoQuorum, instantly, func() error { return <-results })
		}
		c.setDown(false)
		time.Sleep(5 * time.Second)
	})
}

func TestFailFastCandidateOutlastsAnOutageWithoutSpinning(t *testing.T) {
	runFailFast(t, func(c failFastCase) {
		c.setDown(true)
		time.AfterFunc(10*time.Second, func() { c.setDown(false) })
		failures := 0
		candidate := elect.New(c.lk, "leader", &elect.Options{OnError: func(error) { failures++ }})
		c.want(nil, 13*time.Second, func() error { return candidate.Run(c.Context(), noWork) })
		if failures < 10 || failures > 50 {
			c.Errorf("%d campaigns have failed", failures)
		}
	})
}

func TestATryLogsAtOnceWhyItWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &testaid.Buffer{}
		lk, s := locktest.New(t, 1, &redlock.Options{Logger: slog.New(slog.NewTextHandler(log, nil))})
		s.Nodes[0].Restart(true)
		time.AfterFunc(instantly, func() {
			if said := waitsIn(log); len(said) != 1 || !strings.Contains(said[0], "restarted") {
				t.Errorf("said %q", said)
			}
		})
		if _, err := lk.TryAcquire(t.Context(), "x", nil); err != nil || len(waitsIn(log)) != 1 {
			t.Errorf("got %v, and said %q", err, waitsIn(log))
		}
	})
}
