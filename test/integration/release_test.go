package integration

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/faultproxy"
)

// TestWhatEndedTheLease: release and extend tell apart what became of a lease,
// through wrapping and joining.
// Faults: B87.
func TestWhatEndedTheLease(t *testing.T) {
	t.Parallel()
	for _, n := range []int{1, 3} {
		shared := start(t, n)
		shared.open(nil) // declares the nodes
		for _, tt := range endings() {
			t.Run(fmt.Sprintf("%s, %d nodes", tt.state, n), func(t *testing.T) {
				t.Parallel()
				rs := shared.sharedWith(t)
				lk, other := rs.open(nil), rs.open(nil)
				for method, do := range map[string]func(*redlock.Lease, context.Context) error{
					"release": (*redlock.Lease).Release, "extend": (*redlock.Lease).Extend,
				} {
					name, ttl := method+" "+tt.state, longTTL
					if tt.state == "expired" {
						ttl = time.Second
					}
					l := mustAcquire(t, lk, name, &redlock.AcquireOptions{TTL: ttl, NoRenew: true})
					if ttl == longTTL { // a short one may be gone before we look
						rs.awaitLease(name, rs.All()...)
					}
					tt.prepare(rs, other, l)
					want := tt.release
					if method == "extend" {
						want = tt.extend
					}
					err := errors.Join(errors.New("more"), fmt.Errorf("wrapped: %w", do(l, context.Background())))
					wantOnly(t, name, err, want)
					if tt.state == "released and taken" {
						if s, err := lk.Inspect(t.Context(), name); err != nil || !s.Held {
							t.Errorf("%s of an old lease freed the new one: %+v, %v", name, s, err)
						}
					}
					if tt.state == "stolen" && !strings.HasPrefix(rs.held(0, name), "eeee") {
						t.Errorf("%s touched the thief's key: %q", name, rs.held(0, name))
					}
				}
			})
		}
	}
}

// ending is what may have become of a lease, and what its methods then return.
type ending struct {
	state           string
	release, extend error
	prepare         func(rs *redisServers, lk *redlock.Locker, l *redlock.Lease)
}

func endings() []ending {
	return []ending{
		{"held", nil, nil, func(*redisServers, *redlock.Locker, *redlock.Lease) {}},
		{"expired", redlock.ErrLost, redlock.ErrLost, func(rs *redisServers, _ *redlock.Locker, l *redlock.Lease) {
			awaitEnd(rs.T, l)
		}},
		{"stolen", redlock.ErrLost, redlock.ErrLost, func(rs *redisServers, _ *redlock.Locker, l *redlock.Lease) {
			rs.occupy(l.Name(), "e", time.Minute, rs.All()...)
		}},
		{"vanished", redlock.ErrLost, redlock.ErrLost, func(rs *redisServers, _ *redlock.Locker, l *redlock.Lease) {
			rs.forget(l.Name(), rs.All()...)
		}},
		{"released", nil, redlock.ErrReleased, func(rs *redisServers, _ *redlock.Locker, l *redlock.Lease) {
			release(rs.T, l)
		}},
		{"released and taken", nil, redlock.ErrReleased, func(rs *redisServers, lk *redlock.Locker, l *redlock.Lease) {
			release(rs.T, l)
			mustAcquire(rs.T, lk, l.Name(), nil)
		}},
		{"moved", nil, redlock.ErrReleased, func(rs *redisServers, lk *redlock.Locker, l *redlock.Lease) {
			handle, err := l.Handle()
			if err != nil {
				rs.T.Fatal(err)
			}
			if _, err := lk.Resume(context.Background(), handle, nil); err != nil {
				rs.T.Fatal(err)
			}
			_, err = lk.Resume(context.Background(), handle, nil)
			wantErrors(rs.T, err, []error{redlock.ErrLost}, redlock.ErrHeld)
		}},
		{"broken", redlock.ErrLost, redlock.ErrLost, func(rs *redisServers, lk *redlock.Locker, l *redlock.Lease) {
			if err := lk.Break(context.Background(), l.Name(), &redlock.BreakOptions{Now: true}); err != nil {
				rs.T.Fatal(err)
			}
		}},
	}
}

// wantOnly fails unless err is want, nil for none, and none of the others.
func wantOnly(t testing.TB, what string, err, want error) {
	t.Helper()
	for _, sentinel := range []error{
		redlock.ErrHeld, redlock.ErrNoQuorum, redlock.ErrLost, redlock.ErrReleased, redlock.ErrMaxHold,
		redlock.ErrClosed, redlock.ErrMismatch, redlock.ErrUnfit, redlock.ErrForeignKey, redlock.ErrBadOption,
	} {
		if errors.Is(err, sentinel) != (sentinel == want) {
			t.Errorf("%s: %v, want %v only", what, err, want)
		}
	}
	var q *redlock.QuorumError
	if want != nil && !errors.As(err, &q) {
		t.Errorf("%s: %v holds no QuorumError", what, err)
	}
}

// TestOwnershipIsTheHandle: whoever has the lease may release it, in another
// goroutine or another process.
// Faults: B102.
func TestOwnershipIsTheHandle(t *testing.T) {
	t.Parallel()
	rs := start(t, 5)
	lk := rs.open(nil)
	l := mustAcquire(t, lk, "x", &redlock.AcquireOptions{TTL: longTTL})
	released := make(chan error)
	go func() { released <- l.Release(context.Background()) }()
	if err := <-released; err != nil {
		t.Error(err)
	}
	rs.awaitNoLeases(rs.All()...)

	l = mustAcquire(t, lk, "x", &redlock.AcquireOptions{TTL: longTTL})
	handle, err := l.Handle()
	if err != nil {
		t.Fatal(err)
	}
	wantErrors(t, context.Cause(l.Context()), []error{redlock.ErrReleased})
	_, out := rs.spawn(roleRelease, handleEnv+"="+handle)
	var token uint64
	if _, err := fmt.Sscan(readLine(t, out), &token); err != nil || token <= uint64(l.Token()) {
		t.Errorf("the other process has token %d, %v, after %d", token, err, l.Token())
	}
	rs.awaitNoLeases(rs.All()...)
	_, err = lk.Resume(t.Context(), handle, nil)
	wantErrors(t, err, []error{redlock.ErrLost}, redlock.ErrHeld)
	if strings.Contains(fmt.Sprint(err), handle) {
		t.Error("the error tells the handle")
	}
}

// TestCloseFreesAll: many leases whose holders release them do not have to wait for their TTL, also if
// a connection breaks under their releases.
// Faults: B125.
func TestCloseFreesAll(t *testing.T) {
	t.Parallel()
	const leases = 30
	for name, disturb := range map[string]func(rs *redisServers){
		"all is well":               func(*redisServers) {},
		"a connection is cut":       func(rs *redisServers) { rs.Proxies[0].CutAfter(faultproxy.ToServer, 0) },
		"a reply is cut":            func(rs *redisServers) { rs.Proxies[0].CutAfter(faultproxy.ToClient, 0) },
		"all connections were cut":  func(rs *redisServers) { each(rs, (*faultproxy.Proxy).Cut) },
		"a node answers after 50ms": func(rs *redisServers) { rs.SetRoundTrip(50*time.Millisecond, 0) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rs := startProxied(t, 3)
			lk := rs.open(nil)
			var held []*redlock.Lease
			for i := range leases {
				held = append(held, mustAcquire(t, lk, fmt.Sprint("x", i), &redlock.AcquireOptions{TTL: longTTL}))
			}
			for _, i := range rs.All() {
				await.True(t, patience, "all are on every node", func() bool { return len(rs.leases(i)) == leases })
			}
			disturb(rs)
			for _, l := range held {
				context.AfterFunc(l.Context(), func() { _ = l.Release(context.Background()) }) // the servers are checked below
			}
			if err := lk.Close(context.Background()); err != nil {
				t.Errorf("close: %v", err)
			}
			for _, i := range rs.All() {
				if left := len(rs.leases(i)); left > 0 {
					t.Errorf("close left %d leases on node %d", left, i+1)
				}
			}
			for _, l := range held {
				wantErrors(t, context.Cause(l.Context()), []error{redlock.ErrClosed})
			}
			_, err := lk.Acquire(t.Context(), "y", nil)
			wantErrors(t, err, []error{redlock.ErrClosed})
		})
	}
}

func each(rs *redisServers, f func(*faultproxy.Proxy)) {
	for _, p := range rs.Proxies {
		f(p)
	}
}

// TestCloseWaitsForBodies, and frees what they held after they have ended.
// Faults: B127.
func TestCloseWaitsForBodies(t *testing.T) {
	t.Parallel()
	rs := start(t, 3)
	lk := rs.open(nil)
	inside := make(chan struct{})
	finish := make(chan struct{})
	done := make(chan error, 1)
	go func() {
		done <- lk.Do(context.Background(), "x", nil, func(ctx context.Context, l *redlock.Lease) error {
			close(inside)
			<-ctx.Done()
			if cause := context.Cause(ctx); !errors.Is(cause, redlock.ErrClosed) {
				t.Errorf("cause %v", cause)
			}
			<-finish
			holding := 0 // one node may not have been asked before Close
			for _, i := range rs.All() {
				if rs.held(i, "x") != "" {
					holding++
				}
			}
			if holding < 2 || time.Until(l.Deadline()) < 0 {
				t.Errorf("the name was freed under the body: %d nodes have it", holding)
			}
			return nil
		})
	}()
	<-inside
	waiter := make(chan error, 1)
	go func() { _, err := lk.Acquire(context.Background(), "x", nil); waiter <- err }()
	closed := make(chan error, 1)
	go func() { closed <- lk.Close(context.Background()) }()
	wantErrors(t, <-waiter, []error{redlock.ErrClosed})
	select {
	case err := <-closed:
		t.Errorf("close did not wait for the body: %v", err)
	default:
	}
	close(finish)
	if err := <-done; err != nil {
		t.Errorf("do: %v", err)
	}
	if err := <-closed; err != nil {
		t.Errorf("close: %v", err)
	}
	for _, i := range rs.All() {
		if left := rs.leases(i); len(left) > 0 {
			t.Errorf("close has left %q on node %d", left, i+1)
		}
	}
}

// TestCloseIsBounded: a body that does not end keeps its lease, and Close says so.
func TestCloseIsBounded(t *testing.T) {
	t.Parallel()
	rs := start(t, 3)
	lk := rs.open(nil)
	inside, finish := make(chan struct{}), make(chan struct{})
	var body sync.WaitGroup
	body.Go(func() {
		_ = lk.Do(context.Background(), "x", nil, func(context.Context, *redlock.Lease) error {
			close(inside)
			<-finish
			return nil
		})
	})
	<-inside
	rs.awaitLease("x", 0)
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	wantErrors(t, lk.Close(ctx), []error{context.DeadlineExceeded})
	if rs.held(0, "x") == "" {
		t.Error("the name was freed under the body")
	}
	close(finish)
	body.Wait()
}

// TestCloseDuringAcquires: whatever is under way ends with ErrClosed and leaves
// nothing.
func TestCloseDuringAcquires(t *testing.T) {
	t.Parallel()
	rs := startProxied(t, 3)
	rs.SetRoundTrip(2*time.Millisecond, rs.All()...)
	rs.open(nil) // declares them
	for round := range 8 {
		lk, err := redlock.Open(t.Context(), rs.URLs(), &redlock.Options{NodeTimeout: nodeTimeout, Logger: quiet})
		if err != nil {
			t.Fatal(err)
		}
		warmUp(t, lk)
		var wg sync.WaitGroup
		for i := range 20 {
			wg.Go(func() {
				l, err := lk.Acquire(context.Background(), fmt.Sprint(round, i), &redlock.AcquireOptions{TTL: longTTL})
				if (l == nil) == (err == nil) {
					t.Errorf("lease %v and error %v", l, err)
				}
				if err != nil {
					wantErrors(t, err, []error{redlock.ErrClosed}, redlock.ErrNoQuorum)
				}
			})
		}
		elapse(time.Duration(round) * 800 * time.Microsecond)
		closeLocker(t, lk)
		wg.Wait()
	}
	rs.awaitNoLeases(rs.All()...)
}

// TestReleaseWhoseReplyWasCut: the release is repeated, finds nothing, and that
// is its own doing, not the loss of the lease.
func TestReleaseWhoseReplyWasCut(t *testing.T) {
	t.Parallel()
	rs := startProxied(t, 3)
	lk := rs.open(nil)
	warmUp(t, lk)
	rs.Kill(2)
	for round := range 5 {
		l := mustAcquire(t, lk, fmt.Sprint("x", round), &redlock.AcquireOptions{TTL: longTTL})
		rs.Proxies[0].CutAfter(faultproxy.ToClient, 0)
		rs.SetRoundTrip(200*time.Millisecond, 1)
		release(t, l)
		rs.SetRoundTrip(0, 1)
	}
	rs.awaitNoLeases(0, 1)
}
