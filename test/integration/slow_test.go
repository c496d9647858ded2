package integration

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/faultproxy"
)

// TestNobodyWaitsForOneFrozenNode: no operation waits for its node timeout, even without a
// deadline of the caller's.
// Faults: B57.
func TestNobodyWaitsForOneFrozenNode(t *testing.T) {
	t.Parallel()
	for _, connected := range []bool{true, false} {
		t.Run(fmt.Sprintf("connected=%v", connected), func(t *testing.T) {
			t.Parallel()
			rs := start(t, 5)
			lk := rs.open(&redlock.Options{NodeTimeout: endless, MaxTTL: 4 * endless, TTL: 4 * endless})
			if connected {
				warmUp(t, lk)
			}
			rs.Freeze(1)
			ctx, cancel := context.WithCancel(t.Context())
			defer time.AfterFunc(patience, cancel).Stop()
			for round := range 10 {
				l := mustAcquire(t, lk, fmt.Sprint("x", round), nil)
				if err := l.Extend(ctx); err != nil {
					t.Error(err)
				}
				release(t, l)
			}
			rs.Thaw(1)
			rs.awaitNoLeases(rs.All()...)
		})
	}
}

// TestTheCallersDeadlineCutsASlowNode: whatever the node's timeout is.
// Faults: B58.
func TestTheCallersDeadlineCutsASlowNode(t *testing.T) {
	t.Parallel()
	const deadline = 50 * time.Millisecond
	rs := startProxied(t, 1)
	lk := rs.open(&redlock.Options{NodeTimeout: endless, MaxTTL: 4 * endless, TTL: 4 * endless})
	warmUp(t, lk)
	l := mustAcquire(t, lk, "held", nil)
	rs.SetMode(faultproxy.ToClient, faultproxy.Hold, 0)
	timed := func(what string, f func(ctx context.Context) error) {
		ctx, cancel := context.WithTimeout(t.Context(), deadline)
		defer cancel()
		t.Log(what)
		wantErrors(t, f(ctx), []error{context.DeadlineExceeded}, redlock.ErrHeld)
	}
	timed("acquire", func(ctx context.Context) error { _, err := lk.Acquire(ctx, "x", nil); return err })
	timed("try", func(ctx context.Context) error { _, err := lk.TryAcquire(ctx, "x", nil); return err })
	timed("do", func(ctx context.Context) error {
		return lk.Do(ctx, "x", nil, func(context.Context, *redlock.Lease) error { return nil })
	})
	timed("extend", func(ctx context.Context) error { return l.Extend(ctx) })
	timed("inspect", func(ctx context.Context) error { _, err := lk.Inspect(ctx, "x"); return err })
	timed("resume", func(ctx context.Context) error {
		_, err := lk.Resume(ctx, "rl1.eyJuIjoiZUE9PSIsImkiOiIwMTIzNDU2Nzg5YWJjZGVmMDEyMzQ1Njc4OWFiY2RlZiIsInQiOjF9", nil)
		return err
	})
	rs.SetMode(faultproxy.ToClient, faultproxy.Pass, 0)
	release(t, l)
	rs.awaitNoLeases(0)
}

// TestWhyTheWaitWasOver: cancelled, timed out and held are told apart, and found
// together where both are true.
// Faults: B60.
func TestWhyTheWaitWasOver(t *testing.T) {
	t.Parallel()
	rs := start(t, 3)
	lk := rs.open(nil)
	l := mustAcquire(t, rs.open(nil), "x", nil)
	cause := errors.New("the caller's reason")
	for name, tt := range map[string]struct {
		end  func(context.Context, *redlock.AcquireOptions) (context.Context, context.CancelFunc)
		o    redlock.AcquireOptions
		want []error
		not  []error
	}{
		"cancelled": {cancelled(nil), redlock.AcquireOptions{},
			[]error{context.Canceled, redlock.ErrHeld}, []error{context.DeadlineExceeded}},
		"cancelled with a cause": {cancelled(cause), redlock.AcquireOptions{},
			[]error{context.Canceled, redlock.ErrHeld, cause}, []error{context.DeadlineExceeded}},
		"deadline": {func(ctx context.Context, _ *redlock.AcquireOptions) (context.Context, context.CancelFunc) {
			return context.WithTimeout(ctx, answerTime)
		}, redlock.AcquireOptions{}, []error{context.DeadlineExceeded, redlock.ErrHeld}, []error{context.Canceled}},
		"wait": {goesOn, redlock.AcquireOptions{Wait: answerTime},
			[]error{redlock.ErrHeld}, []error{context.DeadlineExceeded, context.Canceled}},
		"no wait": {goesOn, redlock.AcquireOptions{Wait: redlock.NoWait},
			[]error{redlock.ErrHeld}, []error{context.DeadlineExceeded, context.Canceled}},
		"attempts": {goesOn, redlock.AcquireOptions{MaxAttempts: 3},
			[]error{redlock.ErrHeld}, []error{context.DeadlineExceeded, context.Canceled}},
		"dead before": {func(ctx context.Context, _ *redlock.AcquireOptions) (context.Context, context.CancelFunc) {
			ctx, cancel := context.WithCancel(ctx)
			cancel()
			return ctx, cancel
		}, redlock.AcquireOptions{}, []error{context.Canceled}, []error{redlock.ErrNoQuorum, context.DeadlineExceeded}},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := tt.end(t.Context(), &tt.o)
			defer cancel()
			got, err := lk.Acquire(ctx, "x", &tt.o)
			if got != nil {
				t.Errorf("a lease besides %v", err)
			}
			wantErrors(t, err, tt.want, append(tt.not, redlock.ErrNoQuorum)...)
		})
	}
	release(t, l)
}

// cancelled returns a maker of contexts that end as soon as the nodes have said who has the name.
func cancelled(cause error) func(context.Context, *redlock.AcquireOptions) (context.Context, context.CancelFunc) {
	return func(ctx context.Context, o *redlock.AcquireOptions) (context.Context, context.CancelFunc) {
		ctx, cancel := context.WithCancelCause(ctx)
		o.OnWait = func(redlock.Wait) { cancel(cause) }
		return ctx, func() { cancel(nil) }
	}
}

func goesOn(ctx context.Context, _ *redlock.AcquireOptions) (context.Context, context.CancelFunc) {
	return context.WithCancel(ctx)
}
