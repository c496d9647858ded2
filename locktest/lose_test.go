package locktest_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/elect"
	"example.com/redlock/every"
	"example.com/redlock/locktest"
	"example.com/redlock/semaphore"
)

// onBothClocks runs test in real time and in a bubble, where it also checks that nothing waits for a renewal.
func onBothClocks(t *testing.T, name string, test func(*testing.T)) {
	t.Run(name+"/real", test)
	t.Run(name+"/bubble", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			test(t)
			if took := time.Since(began); took > 500*time.Millisecond {
				t.Errorf("the test took %v, want at most 500ms", took)
			}
		})
	})
}

func wantErr(t *testing.T, what string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func tryAcquire(t *testing.T, lk *redlock.Locker, name string, o *redlock.AcquireOptions) *redlock.Lease {
	t.Helper()
	l, err := lk.TryAcquire(t.Context(), name, o)
	if err != nil {
		t.Fatalf("acquiring %q: %v", name, err)
	}
	return l
}

// startWaiter returns once lk waits for the lock "job". It calls acquired with the lease, on another goroutine.
func startWaiter(t *testing.T, lk *redlock.Locker, acquired func(*redlock.Lease)) {
	waiting, signal := context.WithCancel(t.Context())
	go func() {
		defer signal()
		l, err := lk.Acquire(t.Context(), "job", &redlock.AcquireOptions{OnWait: func(redlock.Wait) { signal() }})
		wantErr(t, "the waiter's Acquire", err, nil)
		acquired(l)
	}()
	<-waiting.Done()
}

func TestLoseIsARealLoss(t *testing.T) {
	for name, c := range map[string]struct {
		nodes   int
		locker  redlock.Options
		acquire redlock.AcquireOptions
	}{
		"default":      {nodes: 3},
		"one node":     {nodes: 1},
		"best effort":  {nodes: 1, locker: redlock.Options{BestEffort: true}},
		"plain keys":   {nodes: 3, locker: redlock.Options{PlainKeys: true}},
		"no renewal":   {nodes: 3, acquire: redlock.AcquireOptions{NoRenew: true}},
		"shared":       {nodes: 3, acquire: redlock.AcquireOptions{Mode: redlock.Shared}},
		"minimum hold": {nodes: 3, acquire: redlock.AcquireOptions{MinHold: time.Hour}},
	} {
		onBothClocks(t, name, func(t *testing.T) {
			ends := make(chan redlock.Event, 10)
			o := c.locker
			o.Observer = func(e redlock.Event) {
				if e.Kind == redlock.EventLost || e.Kind == redlock.EventReleased {
					ends <- e
				}
			}
			lk, service := locktest.New(t, c.nodes, &o)
			l, other := tryAcquire(t, lk, "job", &c.acquire), tryAcquire(t, lk, "job#4711", nil)
			hookRan := false
			l.BeforeRelease(func() { hookRan = true })

			service.Lose(t, "job")
			wantErr(t, "the cause", context.Cause(l.Context()), redlock.ErrLost)
			next := tryAcquire(t, service.Open(t, &c.locker), "job", &c.acquire)
			wantErr(t, "Extend", l.Extend(t.Context()), redlock.ErrLost)
			wantErr(t, "Release", l.Release(t.Context()), redlock.ErrLost)
			if !hookRan {
				t.Error("Release did not call the function of BeforeRelease")
			}
			if e := <-ends; e.Kind != redlock.EventLost || e.Loss != redlock.LossRemoved {
				t.Errorf("got the event %+v, want EventLost with LossRemoved", e)
			}
			wantErr(t, "extending another lock", other.Extend(t.Context()), nil)
			wantErr(t, "extending the next lease", next.Extend(t.Context()), nil)
			service.Lose(t, "job")
			wantErr(t, "the cause of the next lease", context.Cause(next.Context()), redlock.ErrLost)
		})
	}
}

func TestLoseCancelsTheWorkBeforeItReturns(t *testing.T) {
	type work = func(context.Context) error
	for name, run := range map[string]func(context.Context, *redlock.Locker, work) error{
		"Do": func(ctx context.Context, lk *redlock.Locker, w work) error {
			return lk.Do(ctx, "job", nil, func(ctx context.Context, _ *redlock.Lease) error { return w(ctx) })
		},
		"AcquireAll": func(ctx context.Context, lk *redlock.Locker, w work) error {
			set, err := lk.AcquireAll(ctx, []string{"a", "job"}, nil)
			if err != nil {
				return err
			}
			return errors.Join(w(set.Context()), set.Release(ctx))
		},
		"semaphore": func(ctx context.Context, lk *redlock.Locker, w work) error {
			s, err := semaphore.New(lk, "job", 3)
			if err != nil {
				return err
			}
			return s.Do(ctx, nil, func(ctx context.Context, _ *semaphore.Slot) error { return w(ctx) })
		},
		"every": func(ctx context.Context, lk *redlock.Locker, w work) error {
			_, err := every.Do(ctx, lk, "job", time.Hour, nil, func(ctx context.Context, _ *redlock.Lease) error { return w(ctx) })
			return err
		},
	} {
		onBothClocks(t, name, func(t *testing.T) {
			lk, service := locktest.New(t, 3, nil)
			err := run(t.Context(), lk, func(ctx context.Context) error {
				service.Lose(t, "job")
				wantErr(t, "the cause", context.Cause(ctx), redlock.ErrLost)
				return nil
			})
			wantErr(t, "the result", err, redlock.ErrLost)
		})
	}
}

func TestLoseWorksWhileANodeIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, service := locktest.NewLease(t, "job")
		service.Nodes[0].Down(true)
		service.Lose(t, "job")
		wantErr(t, "the cause", context.Cause(l.Context()), redlock.ErrLost)
		tryAcquire(t, service.Open(t, nil), "job", nil)
	})
}

func TestLoseEndsTheTermOfALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, service := locktest.New(t, 3, nil)
		terms := 0
		err := elect.New(lk, "job", nil).Run(t.Context(), func(ctx context.Context, _ *redlock.Lease) error {
			if terms++; terms == 1 {
				service.Lose(t, "job")
				wantErr(t, "the cause", context.Cause(ctx), redlock.ErrLost)
			}
			return nil
		})
		if err != nil || terms != 2 {
			t.Errorf("Run returned %v after %d terms, want nil after 2", err, terms)
		}
	})
}

func TestLosePassesTheLockToAWaiter(t *testing.T) {
	for name, c := range map[string]struct {
		holders int
		options redlock.AcquireOptions
	}{"writer": {holders: 1}, "readers": {3, redlock.AcquireOptions{Mode: redlock.Shared}}} {
		onBothClocks(t, name, func(t *testing.T) {
			lk, service := locktest.New(t, 3, nil)
			var held []*redlock.Lease
			for range c.holders {
				l := tryAcquire(t, service.Open(t, nil), "job", &c.options)
				context.AfterFunc(l.Context(), func() { _ = l.Release(t.Context()) })
				held = append(held, l)
			}
			next := make(chan *redlock.Lease, 1)
			startWaiter(t, lk, func(won *redlock.Lease) {
				for _, l := range held {
					wantErr(t, "the cause when the waiter has the lock", context.Cause(l.Context()), redlock.ErrLost)
				}
				next <- won
			})
			service.Lose(t, "job")
			wantErr(t, "extending the waiter's lease", (<-next).Extend(t.Context()), nil)
		})
	}
}

func TestLoseTakesOneSlotOrAll(t *testing.T) {
	onBothClocks(t, "two slots", func(t *testing.T) {
		lk, service := locktest.New(t, 3, nil)
		s, err := semaphore.New(lk, "job", 2)
		wantErr(t, "New", err, nil)
		acquire := func() *semaphore.Slot {
			slot, err := s.Acquire(t.Context(), nil)
			if err != nil {
				t.Fatalf("acquiring a slot: %v", err)
			}
			return slot
		}
		first, second := acquire(), acquire()
		service.Lose(t, first.Name())
		wantErr(t, "extending the other slot", second.Extend(t.Context()), nil)
		third := acquire()
		service.Lose(t, "job")
		for _, slot := range []*semaphore.Slot{first, second, third} {
			wantErr(t, slot.Name(), context.Cause(slot.Context()), redlock.ErrLost)
		}
	})
}

func TestLoseWorksIfTheHolderThenClosesItsLocker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, service := locktest.New(t, 3, nil)
		l := tryAcquire(t, lk, "job", nil)
		for _, n := range service.Nodes {
			n.Delay(time.Millisecond)
		}
		context.AfterFunc(l.Context(), func() { _ = lk.Close(t.Context()) })
		service.Lose(t, "job")
		tryAcquire(t, service.Open(t, nil), "job", nil)
	})
}

// errorRecorder keeps the message of Errorf instead of failing the test.
type errorRecorder struct {
	testing.TB
	message string
}

func (r *errorRecorder) Errorf(format string, args ...any) { r.message = fmt.Sprintf(format, args...) }

func TestLoseSaysWhyItFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, service := locktest.NewLease(t, "job")
		wantFailure := func(name, want string) {
			t.Helper()
			r := &errorRecorder{TB: t}
			service.Lose(r, name)
			if !strings.Contains(r.message, want) {
				t.Errorf("Lose(%q) failed with %q, want it to contain %q", name, r.message, want)
			}
		}
		wantFailure("jbo", `no Locker of this Service holds it (held locks: ["job"])`)
		for _, n := range service.Nodes {
			n.Down(true)
		}
		wantFailure("job", `break "job"`)
		wantErr(t, "Release", l.Release(t.Context()), redlock.ErrNoQuorum)
		wantFailure("job", "(held locks: [])")
	})
}
