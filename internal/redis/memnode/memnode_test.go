package memnode

import (
	"context"
	"errors"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/quorum"
)

var _ quorum.Node = (*Node)(nil)

var (
	keys = protocol.Keyspace{Namespace: "redlock"}
	conf = protocol.Conf{Epoch: 1, Protocol: protocol.Version, N: 1, Q: 1, MaxTTL: 30_000}
)

const (
	idA = "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
	idB = "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb"
)

// started returns a node that has been introduced, and a way to send it one
// operation.
func started(t *testing.T) (*Node, func(context.Context, protocol.Op) (protocol.Answer, error)) {
	t.Helper()
	n := New("a:6379/0")
	h, err := n.Hello(t.Context(), protocol.Hello{Keys: keys, Conf: conf, Intent: protocol.IntentDeclareNew})
	if err != nil || h.Standing != protocol.StandingNew {
		t.Fatalf("the first Hello returned %+v, %v, want StandingNew", h, err)
	}
	return n, func(ctx context.Context, op protocol.Op) (protocol.Answer, error) {
		op.Name = "x"
		r, err := n.Call(ctx, &protocol.Call{Keys: keys, Guard: h.Guard, MaxTTL: conf.MaxTTL, Ops: []protocol.Op{op}})
		if err != nil {
			return protocol.Answer{}, err
		}
		return r.Answers[0], nil
	}
}

func acquire(id string) protocol.Op {
	return protocol.Op{Kind: protocol.Acquire, ID: id, Expires: time.Now().UnixMilli() + 10_000}
}

func wantCode(t *testing.T, a protocol.Answer, err error, want protocol.Code) {
	t.Helper()
	if err != nil || a.Code != want {
		t.Fatalf("got %v, %v, want %v", a, err, want)
	}
}

func wantError(t *testing.T, err, want error, sent bool) {
	t.Helper()
	var call *protocol.CallError
	if !errors.As(err, &call) || !errors.Is(err, want) || call.Sent != sent {
		t.Fatalf("got %v (%+v), want %v, sent %v", err, call, want, sent)
	}
}

// within calls fn with a ctx that ends after d.
func within(t *testing.T, d time.Duration, fn func(context.Context)) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	fn(ctx)
}

func TestFrozenCallsRunWhenThawed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, do := started(t)
		n.Freeze()
		var waiting sync.WaitGroup
		waiting.Go(func() {
			within(t, time.Second, func(ctx context.Context) {
				_, err := do(ctx, acquire(idA))
				wantError(t, err, context.DeadlineExceeded, true)
			})
		})
		synctest.Wait()
		waiting.Go(func() {
			a, err := do(t.Context(), acquire(idB))
			wantCode(t, a, err, protocol.Refused) // behind the one that gave up
		})
		time.Sleep(2 * time.Second)
		n.Thaw()
		waiting.Wait()
		a, err := do(t.Context(), protocol.Op{Kind: protocol.Release, ID: idA})
		wantCode(t, a, err, protocol.Done)
	})
}

func TestDelayKeepsTheOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, do := started(t)
		n.Delay(50 * time.Millisecond)
		begin := time.Now()
		var waiting sync.WaitGroup
		waiting.Go(func() {
			a, err := do(t.Context(), acquire(idA))
			wantCode(t, a, err, protocol.Granted)
			if took := time.Since(begin); took != 50*time.Millisecond {
				t.Errorf("the acquire took %v, want 50ms", took)
			}
		})
		synctest.Wait()
		n.Delay(0)
		a, err := do(t.Context(), acquire(idB))
		wantCode(t, a, err, protocol.Refused)
		waiting.Wait()
	})
}

func TestDelayedRepliesAreOfThePast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, do := started(t)
		n.DelayReplies(time.Second)
		go func() {
			time.Sleep(500 * time.Millisecond)
			if _, ttl, _ := n.Get("redlock:{x}"); ttl != 9500*time.Millisecond {
				t.Errorf("half way the lease lasts for %v", ttl)
			}
		}()
		begun := time.Now()
		a, err := do(t.Context(), acquire(idA))
		wantCode(t, a, err, protocol.Granted)
		if took := time.Since(begun); took != time.Second {
			t.Errorf("answered after %v", took)
		}
	})
}

func TestDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, do := started(t)
		n.Freeze()
		failed := make(chan error, 1)
		go func() {
			_, err := do(t.Context(), acquire(idA))
			failed <- err
		}()
		synctest.Wait()
		n.Down(true)
		wantError(t, <-failed, ErrReset, true)
		_, err := do(t.Context(), acquire(idB))
		wantError(t, err, ErrDown, false)
		n.Down(false)
		n.Thaw()
		a, err := do(t.Context(), acquire(idB))
		wantCode(t, a, err, protocol.Granted)
	})
}

func TestDroppedRepliesAreCarriedOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, do := started(t)
		n.DropReplies(true)
		within(t, time.Second, func(ctx context.Context) {
			_, err := do(ctx, acquire(idA))
			wantError(t, err, context.DeadlineExceeded, true)
		})
		n.DropReplies(false)
		a, err := do(t.Context(), acquire(idB))
		wantCode(t, a, err, protocol.Refused)
	})
}

func TestRestart(t *testing.T) {
	for _, keep := range []bool{false, true} {
		n, do := started(t)
		a, err := do(t.Context(), acquire(idA))
		wantCode(t, a, err, protocol.Granted)
		n.Restart(keep)
		r, err := n.Call(t.Context(), inspect)
		if err != nil {
			t.Fatal(err)
		}
		if g, ok := protocol.ParseGuard(r.Guard); ok != keep || g.Incarnation == r.Incarnation {
			t.Errorf("keep %v: %+v", keep, r.Trailer)
		}
		_, _, ok := n.Get(keys.Lease("x"))
		if ok != keep {
			t.Errorf("keep %v, found %v", keep, ok)
		}
	}
}

func TestWipeAndMeddling(t *testing.T) {
	n, do := started(t)
	n.Set(keys.Lease("x"), "foreign", time.Minute)
	a, err := do(t.Context(), acquire(idA))
	wantCode(t, a, err, protocol.Refused)
	n.Delete(keys.Lease("x"))
	a, err = do(t.Context(), acquire(idA))
	wantCode(t, a, err, protocol.Granted)
	n.Wipe()
	a, err = do(t.Context(), protocol.Op{Kind: protocol.Extend, ID: idA, TTL: 10_000})
	wantCode(t, a, err, protocol.NoGuard)
}

func TestShiftedClockExpiresLeasesForGood(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, do := started(t)
		a, err := do(t.Context(), acquire(idA))
		wantCode(t, a, err, protocol.Granted)
		n.ShiftClock(11 * time.Second)
		n.ShiftClock(-11 * time.Second)
		a, err = do(t.Context(), protocol.Op{Kind: protocol.Inspect})
		wantCode(t, a, err, protocol.Absent)

		a, err = do(t.Context(), acquire(idA))
		wantCode(t, a, err, protocol.Granted)
		n.ShiftClock(-time.Hour)
		a, err = do(t.Context(), protocol.Op{Kind: protocol.Release, ID: idB})
		if wantCode(t, a, err, protocol.Held); a.Remaining != conf.MaxTTL {
			t.Errorf("%d ms left, want them cut to %d", a.Remaining, conf.MaxTTL)
		}
	})
}

func TestCloseEndsCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, do := started(t)
		n.DropReplies(true)
		ended := make(chan error, 1)
		go func() {
			_, err := do(t.Context(), acquire(idA))
			ended <- err
		}()
		synctest.Wait()
		n.Close()
		wantError(t, <-ended, ErrClosed, true)
		_, err := do(t.Context(), acquire(idA))
		wantError(t, err, ErrClosed, false)
	})
}

// TestManyCallers feeds the race detector: faults are set while calls are served.
func TestManyCallers(t *testing.T) {
	n, do := started(t)
	var callers sync.WaitGroup
	for range 8 {
		callers.Go(func() {
			for range 100 {
				within(t, time.Millisecond, func(ctx context.Context) {
					do(ctx, acquire(idA))
					n.Delay(time.Microsecond)
					do(ctx, protocol.Op{Kind: protocol.Release, ID: idA})
				})
			}
		})
	}
	ctx, stop := context.WithCancel(t.Context())
	shift := func() { n.ShiftClock(time.Millisecond) }
	var faults sync.WaitGroup
	for _, fault := range []func(){n.Freeze, n.Thaw, shift} {
		faults.Go(func() {
			for ctx.Err() == nil {
				fault()
				runtime.Gosched()
			}
		})
	}
	callers.Wait()
	stop()
	faults.Wait()
}
