package integration

import (
	"context"
	"fmt"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testutil/leftover"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/internal/testutil/trial"
)

// wait is a caller that waits in the queue.
type wait struct {
	began time.Time
	took  time.Duration
	lease *redlock.Lease
	err   error
	done  chan struct{}
}

// enqueue has a caller wait for a name that is held, and returns once it does.
func enqueue(t *testing.T, lk *redlock.Locker, name string, o redlock.AcquireOptions) *wait {
	t.Helper()
	w, stands := &wait{began: time.Now(), done: make(chan struct{})}, make(chan struct{}, 1)
	o.OnWait = func(e redlock.Wait) {
		if e.Position >= 0 {
			select {
			case stands <- struct{}{}:
			default:
			}
		}
	}
	go func() {
		defer close(w.done)
		ctx, cancel := context.WithTimeout(context.Background(), 2*patience)
		defer cancel()
		w.lease, w.err = lk.Acquire(ctx, name, &o)
		w.took = time.Since(w.began)
	}()
	select {
	case <-stands:
	case <-w.done:
		t.Fatalf("it does not wait: %v", w.err)
	case <-time.After(patience):
		t.Fatal("it does not wait in the queue")
	}
	return w
}

// want waits for a lease.
func (w *wait) want(t *testing.T) *redlock.Lease {
	t.Helper()
	select {
	case <-w.done:
	case <-time.After(patience):
		t.Fatalf("waits for longer than %v", patience)
	}
	if w.err != nil {
		t.Fatal(w.err)
	}
	return w.lease
}

// Waiters are woken whatever characters the namespace contains.
// Faults: B98.
func TestWaitersAreWokenInAnyNamespace(t *testing.T) {
	testaid.Nightly(t, "only its speed tells a wake from a heartbeat")
	t.Parallel()
	rs := start(t, 3)
	for _, namespace := range []string{"a:b:", "a:b", ":", "a*", "wake:", "[a]"} {
		t.Logf("namespace %q", namespace)
		o := &redlock.Options{Namespace: namespace}
		wantWakes(t, rs.open(o), rs.open(o))
	}
}

// wantWakes fails unless a waiter is served well before it would find its turn by a heartbeat. The two
// clients must differ, because a Locker hands a lock to its own waiters without a wake.
func wantWakes(t *testing.T, holder, other *redlock.Locker) {
	t.Helper()
	const limit, handover = heartbeat / 2, 100 * time.Millisecond
	trial.Run(t, func() error {
		held := mustAcquire(t, holder, "woken", nil)
		w := enqueue(t, other, "woken", redlock.AcquireOptions{})
		return trial.Timed(limit-handover, func() error {
			began := time.Now()
			release(t, held)
			defer release(t, w.want(t))
			if took := time.Since(began); took >= limit {
				return fmt.Errorf("the waiter was served after %v, want less than %v", took, limit)
			}
			return nil
		})
	})
}

// Faults: B62.
func TestAWaitInTheQueueIsBounded(t *testing.T) {
	t.Parallel()
	const bound = answerTime
	rs := start(t, 3)
	lk := rs.open(longLeases)
	held := mustAcquire(t, lk, "x", nil)
	w := enqueue(t, lk, "x", redlock.AcquireOptions{Wait: bound})
	select {
	case <-w.done:
	case <-time.After(patience):
		t.Fatal("it waits in vain")
	}
	wantErrors(t, w.err, []error{redlock.ErrHeld}, redlock.ErrNoQuorum)
	if w.took < bound {
		t.Errorf("waited for %v", w.took)
	}
	release(t, held)
	rs.awaitNoLeases(rs.All()...)
}

// TestStoppedServersUnderTheQueue: nothing waits for a server that does not answer,
// neither a caller that waits in the queue or comes to it, nor Close.
// Faults: B64.
func TestStoppedServersUnderTheQueue(t *testing.T) {
	t.Parallel()
	const bound = time.Second
	for _, stopped := range []int{1, 3} {
		t.Run(fmt.Sprint(stopped), func(t *testing.T) {
			t.Parallel()
			rs := start(t, 3)
			lk, err := redlock.Open(t.Context(), rs.URLs(), &redlock.Options{NodeTimeout: nodeTimeout, Logger: quiet})
			if err != nil {
				t.Fatal(err)
			}
			declare(t, lk)
			mustAcquire(t, lk, "x", &redlock.AcquireOptions{TTL: longTTL, NoRenew: true})
			w := enqueue(t, lk, "x", redlock.AcquireOptions{})
			rs.Freeze(rs.All()[:stopped]...)
			defer rs.Thaw(rs.All()[:stopped]...)
			ctx, cancel := context.WithTimeout(t.Context(), bound)
			defer cancel()
			l, err := lk.Acquire(ctx, "x", nil)
			wantErrors(t, err, []error{context.DeadlineExceeded})
			if l != nil {
				t.Error("a lease")
			}
			select {
			case <-w.done:
				t.Errorf("it does not wait any more: %v", w.err)
			default:
			}
			ctx, cancel = context.WithTimeout(t.Context(), bound)
			defer cancel()
			_ = leftover.Close(ctx, lk)
			<-w.done
			wantErrors(t, w.err, []error{redlock.ErrClosed})
		})
	}
}
