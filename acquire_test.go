package redlock_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/locktest"
)

// TestBadOptionsAreRefusedBeforeAnyIO: the nodes are frozen, so anything
// sent would not come back.
// Faults: B38.
func TestBadOptionsAreRefusedBeforeAnyIO(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, nil)
		for _, n := range s.Nodes {
			n.Freeze()
		}
		defer func() {
			for _, n := range s.Nodes {
				n.Thaw()
			}
		}()
		start := time.Now()
		for name, o := range map[string]redlock.AcquireOptions{
			"TTL 1 ns":           {TTL: 1},
			"TTL 500 µs":         {TTL: 500 * time.Microsecond},
			"TTL 19 ms":          {TTL: 19 * time.Millisecond},
			"TTL negative":       {TTL: -time.Second},
			"TTL above max":      {TTL: 31 * time.Second},
			"TTL barely over":    {TTL: 30*time.Second + 1},
			"TTL barely under 0": {TTL: -1},
			"mode":               {Mode: 7},
			"wait negative":      {Wait: -time.Second},
			"attempts negative":  {MaxAttempts: -1},
			"validity negative":  {MinValidity: -1},
			"validity of all":    {MinValidity: 10 * time.Second},
			"validity and drift": {MinValidity: 9900 * time.Millisecond},
			"owner long":         {Owner: strings.Repeat("x", 129)},
			"owner control":      {Owner: "a\nb"},
			"owner not UTF-8":    {Owner: "\xff"},
		} {
			l, err := lk.Acquire(t.Context(), "x", &o)
			if !errors.Is(err, redlock.ErrBadOption) || l != nil {
				t.Errorf("%s: Acquire returned %v, %v, want no lease and ErrBadOption", name, l, err)
			}
		}
		for name, o := range map[string]string{
			"empty": "", "long": strings.Repeat("x", 513), "in the namespace": "redlock:x",
		} {
			if l, err := lk.TryAcquire(t.Context(), o, nil); !errors.Is(err, redlock.ErrBadOption) || l != nil {
				t.Errorf("name %s: %v, %v", name, l, err)
			}
			if _, err := lk.Inspect(t.Context(), o); !errors.Is(err, redlock.ErrBadOption) {
				t.Errorf("inspect name %s: got %v, want ErrBadOption", name, err)
			}
			if err := lk.Break(t.Context(), o, nil); !errors.Is(err, redlock.ErrBadOption) {
				t.Errorf("break name %s: got %v, want ErrBadOption", name, err)
			}
		}
		for _, handle := range []string{"", "x", "rl1.", "rl1.e30", "rl1.!!"} {
			if _, err := lk.Resume(t.Context(), handle, nil); !errors.Is(err, redlock.ErrBadOption) {
				t.Errorf("handle %q: got %v, want ErrBadOption", handle, err)
			}
		}
		if took := time.Since(start); took != 0 {
			t.Errorf("took %v: something was sent", took)
		}
	})
}

func TestOpenRefusesBadOptions(t *testing.T) {
	urls := []string{"redis://127.0.0.1:1", "redis://127.0.0.1:2", "redis://127.0.0.1:3"}
	for name, o := range map[string]redlock.Options{
		"namespace brace":  {Namespace: "a{b"},
		"namespace space":  {Namespace: "a b"},
		"namespace long":   {Namespace: strings.Repeat("n", 65)},
		"cluster bar":      {Cluster: "a|b"},
		"TTL above max":    {TTL: time.Minute},
		"max TTL small":    {MaxTTL: time.Second},
		"max TTL large":    {MaxTTL: 25 * time.Hour},
		"quorum minority":  {Quorum: 1},
		"quorum above N":   {Quorum: 4},
		"quorum negative":  {Quorum: -1},
		"timeout negative": {NodeTimeout: -1},
		"timeout long":     {NodeTimeout: 20 * time.Second},
		"connect negative": {ConnectWait: -1},
		"drift negative":   {DriftRate: -0.1},
		"drift large":      {DriftRate: 0.5},
		"drift NaN":        {DriftRate: math.NaN()},
		"floor negative":   {DriftFloor: -1},
		"TLS for redis://": {TLS: &tls.Config{}},
	} {
		if lk, err := redlock.Open(t.Context(), urls, &o); !errors.Is(err, redlock.ErrBadOption) || lk != nil {
			t.Errorf("%s: Open returned %p, %v, want no Locker and ErrBadOption", name, lk, err)
		}
	}
	for name, urls := range map[string][]string{
		"none": nil, "no URL": {"::"}, "twice": {"redis://a:6379", "redis://b", "redis://A"},
	} {
		if lk, err := redlock.Open(t.Context(), urls, nil); !errors.Is(err, redlock.ErrBadOption) || lk != nil {
			t.Errorf("nodes %s: %v", name, err)
		}
	}
}

// TestEachEndOfAWaitHasItsOwnError: the caller's context and what stood in
// the way are told apart, and both are there.
// Faults: B60.
func TestEachEndOfAWaitHasItsOwnError(t *testing.T) {
	cause := errors.New("the caller's own cause")
	for name, c := range map[string]struct {
		end     func(context.Context) (context.Context, context.CancelFunc)
		o       redlock.AcquireOptions
		frozen  bool
		is, not []error
		after   time.Duration
	}{
		"cancelled": {
			end: func(ctx context.Context) (context.Context, context.CancelFunc) {
				ctx, cancel := context.WithCancelCause(ctx)
				time.AfterFunc(5*time.Second, func() { cancel(cause) })
				return ctx, func() { cancel(nil) }
			},
			is: []error{context.Canceled, cause, redlock.ErrHeld}, not: []error{context.DeadlineExceeded},
			after: 5 * time.Second,
		},
		"deadline": {
			end: func(ctx context.Context) (context.Context, context.CancelFunc) {
				return context.WithTimeout(ctx, 5*time.Second)
			},
			is: []error{context.DeadlineExceeded, redlock.ErrHeld}, not: []error{context.Canceled},
			after: 5 * time.Second,
		},
		"wait": {
			o:  redlock.AcquireOptions{Wait: 250 * time.Millisecond},
			is: []error{redlock.ErrHeld}, not: []error{context.DeadlineExceeded, redlock.ErrNoQuorum},
			after: 250 * time.Millisecond,
		},
		"attempts": {
			o:  redlock.AcquireOptions{MaxAttempts: 1},
			is: []error{redlock.ErrHeld}, not: []error{context.DeadlineExceeded},
		},
		"no wait": {
			o:  redlock.AcquireOptions{Wait: redlock.NoWait},
			is: []error{redlock.ErrHeld}, not: []error{context.DeadlineExceeded},
		},
		"outage": {
			frozen: true,
			is:     []error{redlock.ErrNoQuorum}, not: []error{context.DeadlineExceeded, redlock.ErrHeld},
			after: 10 * time.Second,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				lk, s := locktest.New(t, 3, nil)
				acquire(t, s.Open(t, nil), "x", nil)
				ctx, cancel := t.Context(), func() {}
				if c.end != nil {
					ctx, cancel = c.end(ctx)
				}
				defer cancel()
				if c.frozen {
					for _, n := range s.Nodes {
						n.Freeze()
						defer n.Thaw()
					}
				}
				start := time.Now()
				l, err := lk.Acquire(ctx, "x", &c.o)
				if l != nil || err == nil {
					t.Fatalf("Acquire returned %v, %v, want no lease and an error", l, err)
				}
				for _, want := range c.is {
					if !errors.Is(err, want) {
						t.Errorf("%v is not %v", err, want)
					}
				}
				for _, other := range c.not {
					if errors.Is(err, other) {
						t.Errorf("%v is %v", err, other)
					}
				}
				if took := time.Since(start); took < c.after || took > c.after+500*time.Millisecond {
					t.Errorf("took %v, want %v", took, c.after)
				}
			})
		})
	}
}

// TestTheLastBackoffIsCutShort: a wait ends exactly at its limit, in any
// phase of the polling.
// Faults: B62.
func TestTheLastBackoffIsCutShort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, nil)
		acquire(t, s.Open(t, nil), "x", nil)
		for wait := 50 * time.Millisecond; wait < 10*time.Second; wait = wait * 13 / 10 {
			start := time.Now()
			_, err := lk.Acquire(t.Context(), "x", &redlock.AcquireOptions{Wait: wait})
			if took := time.Since(start); !errors.Is(err, redlock.ErrHeld) || took != wait {
				t.Errorf("wait %v: %v after %v", wait, err, took)
			}
		}
	})
}

// TestWithoutAWaitForEverAtScale: a caller that does not bound its wait waits as long as it
// takes.
// Faults: B62.
func TestWithoutAWaitForEverAtScale(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, nil)
		held := acquire(t, s.Open(t, nil), "x", nil)
		whole := scaled(11*time.Minute, time.Hour)
		start := time.Now()
		time.AfterFunc(whole, func() { _ = held.Release(context.Background()) })
		l := acquire(t, lk, "x", nil)
		if took := time.Since(start); took < whole || took > whole+time.Second {
			t.Errorf("waited for %v", took)
		}
		if err := l.Release(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

// TestWaitAndTTLAreIndependent: whatever the two are, there is one holder.
// Faults: B22.
func TestWaitAndTTLAreIndependent(t *testing.T) {
	for _, ttl := range []time.Duration{20 * time.Millisecond, time.Second, 30 * time.Second} {
		for _, wait := range []time.Duration{redlock.NoWait, 0, time.Millisecond, ttl / 2, 2 * ttl} {
			synctest.Test(t, func(t *testing.T) {
				lk, _ := locktest.New(t, 3, nil)
				var (
					wg     sync.WaitGroup
					mu     sync.Mutex
					inside int
				)
				for range 4 {
					wg.Go(func() {
						for range 4 {
							l, err := lk.Acquire(t.Context(), "x", &redlock.AcquireOptions{TTL: ttl, Wait: wait})
							if err != nil {
								if !errors.Is(err, redlock.ErrHeld) && !errors.Is(err, redlock.ErrNoQuorum) {
									t.Errorf("TTL %v, wait %v: %v", ttl, wait, err)
								}
								continue
							}
							mu.Lock()
							if inside++; inside > 1 {
								t.Errorf("TTL %v, wait %v: two holders", ttl, wait)
							}
							mu.Unlock()
							time.Sleep(ttl / 4)
							mu.Lock()
							inside--
							mu.Unlock()
							if err := l.Release(t.Context()); err != nil {
								t.Errorf("TTL %v, wait %v: release: %v", ttl, wait, err)
							}
						}
					})
				}
				wg.Wait()
			})
		}
	}
}

func TestOneOfManyThatTryAtOnceWinsAtScale(t *testing.T) {
	for n := 1; n <= 5; n++ {
		synctest.Test(t, func(t *testing.T) {
			_, s := locktest.New(t, n, nil)
			for i, node := range s.Nodes { // so that votes split
				node.Delay(time.Duration(i+1) * time.Millisecond)
			}
			for round := range scaled(6, 100) {
				var wg sync.WaitGroup
				var mu sync.Mutex
				won := 0
				for range 5 {
					lk := s.Open(t, nil)
					wg.Go(func() {
						_, err := lk.TryAcquire(t.Context(), fmt.Sprint("x", round), nil)
						mu.Lock()
						defer mu.Unlock()
						switch {
						case err == nil:
							won++
						case !errors.Is(err, redlock.ErrHeld):
							t.Errorf("%d nodes, round %d: %v", n, round, err)
						}
					})
				}
				wg.Wait()
				if won != 1 {
					t.Errorf("%d nodes, round %d: %d won", n, round, won)
				}
			}
		})
	}
}

func TestWaitIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, nil)
		acquire(t, s.Open(t, nil), "x", &redlock.AcquireOptions{Owner: "host a, pid 7", TTL: 20 * time.Second})
		var waits []redlock.Wait
		_, err := lk.Acquire(t.Context(), "x", &redlock.AcquireOptions{
			Wait: time.Second, OnWait: func(w redlock.Wait) { waits = append(waits, w) },
		})
		if !errors.Is(err, redlock.ErrHeld) || len(waits) == 0 {
			t.Fatalf("%v after %d waits", err, len(waits))
		}
		w := waits[0]
		if w.Owner != "host a, pid 7" || w.Attempts != 1 || w.Remaining < 13*time.Second || !errors.Is(w.Err, redlock.ErrHeld) {
			t.Errorf("the first OnWait got %+v, want the holder's owner, 1 attempt, at least 13 s remaining and ErrHeld", w)
		}
	})
}

// TestTakenAndDownAreToldApart shows every mixture in the error.
// Faults: B86.
func TestTakenAndDownAreToldApart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 5, &redlock.Options{ConnectWait: time.Second})
		for _, n := range s.Nodes[:2] {
			n.Set("redlock:{x}", "0123456789abcdef0123456789abcdef:9 somebody", time.Minute)
		}
		for _, n := range s.Nodes[3:] {
			n.Down(true)
			defer n.Down(false)
		}
		_, err := lk.TryAcquire(t.Context(), "x", nil)
		if errors.Is(err, redlock.ErrNoQuorum) || !errors.Is(err, redlock.ErrHeld) { // a quorum votes
			t.Fatalf("got error %v, want ErrHeld without ErrNoQuorum", err)
		}
		var q *redlock.QuorumError
		if !errors.As(err, &q) || len(q.Votes) != 5 || q.Need != 3 {
			t.Fatalf("TryAcquire returned %#v, want a QuorumError with 5 votes of which 3 are needed", err)
		}
		want := []string{"refused", "refused", "granted", "failed", "failed"}
		for i, v := range q.Votes {
			if string(v.Outcome) != want[i] {
				t.Errorf("vote %d: %v, want %s", i, v, want[i])
			}
		}
		if q.Votes[0].Owner != "somebody" || !errors.Is(q.Votes[4].Err, memnode.ErrDown) {
			t.Errorf("votes: %v", q.Votes)
		}
		for _, word := range []string{`"x"`, "node1, node2 refused", `"somebody"`, "node4, node5 failed", "need 3"} {
			if !strings.Contains(err.Error(), word) {
				t.Errorf("%q is not in %q", word, err)
			}
		}
	})
}

// TestClientsThatDifferAreRefused: whoever comes second, with another quorum,
// MaxTTL, kind of keys or set of nodes.
func TestClientsThatDifferAreRefused(t *testing.T) {
	for field, o := range map[string]redlock.Options{
		"quorum":     {Quorum: 3},
		"max TTL":    {MaxTTL: 20 * time.Second},
		"plain keys": {PlainKeys: true},
		"cluster":    {Cluster: "other"},
	} {
		synctest.Test(t, func(t *testing.T) {
			lk, s := locktest.New(t, 3, nil)
			acquire(t, lk, "x", nil)
			start := time.Now()
			_, err := s.Open(t, &o).Acquire(t.Context(), "x", nil)
			if !errors.Is(err, redlock.ErrMismatch) || !strings.Contains(err.Error(), field) {
				t.Errorf("Acquire returned %v, want an ErrMismatch that mentions %q", err, field)
			}
			if took := time.Since(start); took > time.Second {
				t.Errorf("%s: refused only after %v", field, took)
			}
		})
	}
}

// TestOneNodeOfAnotherServiceFailsTheRound: X lists {1,2,3}, Y lists {3,4,5};
// Y has a majority in {4,5} that shares no node with X's {1,2}.
func TestOneNodeOfAnotherServiceFailsTheRound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, x := locktest.New(t, 3, nil)
		y := &locktest.Service{Nodes: []locktest.Node{x.Nodes[2], memnode.New("node4"), memnode.New("node5")}}
		xl, yl := x.Open(t, nil), y.Open(t, nil)
		if _, err := yl.Init(t.Context(), nil); !errors.Is(err, redlock.ErrMismatch) {
			t.Errorf("init of Y: got %v, want ErrMismatch", err)
		}
		acquire(t, xl, "x", nil)
		synctest.Wait()
		if _, err := yl.Acquire(t.Context(), "x", nil); !errors.Is(err, redlock.ErrMismatch) {
			t.Errorf("Acquire on Y returned %v, want ErrMismatch", err)
		}
	})
}

func TestForeignKeysAreNeverTouched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, nil)
		for _, n := range s.Nodes {
			n.Set("redlock:{x}", "somebody's data", 0)
		}
		if _, err := lk.Acquire(t.Context(), "x", nil); !errors.Is(err, redlock.ErrForeignKey) {
			t.Errorf("Acquire: got %v, want ErrForeignKey", err)
		}
		if err := lk.Break(t.Context(), "x", &redlock.BreakOptions{Now: true}); !errors.Is(err, redlock.ErrForeignKey) {
			t.Errorf("Break: got %v, want ErrForeignKey", err)
		}
		for _, n := range s.Nodes {
			if v, ttl, _ := n.Get("redlock:{x}"); v != "somebody's data" || ttl != 0 {
				t.Errorf("now %q, %v", v, ttl)
			}
		}
	})
}

// A foreign client's lock with plain keys is a lock like any other.
func TestForeignLocksAreWaitedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, &redlock.Options{PlainKeys: true})
		for _, n := range s.Nodes {
			n.Set("x", "bG9jaw==", 4*time.Second)
		}
		if _, err := lk.TryAcquire(t.Context(), "x", nil); !errors.Is(err, redlock.ErrHeld) {
			t.Errorf("TryAcquire: got %v, want ErrHeld", err)
		}
		start := time.Now()
		acquire(t, lk, "x", nil)
		if took := time.Since(start); took < 4*time.Second || took > 5*time.Second {
			t.Errorf("won after %v, want when the other's time was over", took)
		}
	})
}

// After all nodes have restarted, no lock is granted for the length of one quarantine, but a holder keeps its
// lease.
func TestAllNodesRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		count := map[redlock.EventKind]int{}
		lk, s := locktest.New(t, 3, &redlock.Options{Observer: func(e redlock.Event) {
			mu.Lock()
			count[e.Kind]++
			mu.Unlock()
		}})
		x := acquire(t, lk, "x", nil)
		for _, n := range s.Nodes {
			n.Restart(true)
		}
		begin := time.Now()
		y := acquire(t, lk, "y", nil)
		// The longest lease, 1 % for clocks, and half of it for attempts.
		const q = 45300 * time.Millisecond
		if took := time.Since(begin); took < q || took > q+2*time.Second {
			t.Errorf("the service is back after %v, want %v", took, q)
		}
		if x.Context().Err() != nil {
			t.Errorf("the holder lost its lease: %v", context.Cause(x.Context()))
		}
		if y.Token() <= x.Token() || !y.TokenByClock() || x.TokenByClock() {
			t.Errorf("tokens %v and %v, by clock %v, %v", x.Token(), y.Token(), x.TokenByClock(), y.TokenByClock())
		}
		time.Sleep(q) // the third node may have been asked later
		mu.Lock()
		defer mu.Unlock()
		if count[redlock.EventNodeQuarantined] != 3 || count[redlock.EventNodeLifted] != 3 {
			t.Errorf("events: %v", count)
		}
	})
}

// TestALostAttemptLeavesNothing: votes go back, on every node that was
// asked, whatever it answered.
func TestALostAttemptLeavesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 5, nil)
		acquire(t, lk, "other", nil)
		synctest.Wait() // all nodes know us
		for _, n := range s.Nodes[2:] {
			n.Freeze()
		}
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		_, err := lk.Acquire(ctx, "x", &redlock.AcquireOptions{TTL: 30 * time.Second})
		if !errors.Is(err, context.DeadlineExceeded) || !redlock.MayBeHeld(err) {
			t.Errorf("%v; may be held: %v", err, redlock.MayBeHeld(err))
		}
		time.Sleep(100 * time.Millisecond)
		if got := stored(s, "x"); got != 0 {
			t.Errorf("%d live nodes still store it", got)
		}
		for _, n := range s.Nodes[2:] {
			n.Thaw()
		}
		time.Sleep(100 * time.Millisecond)
		if got := stored(s, "x"); got != 0 {
			t.Errorf("%d nodes store it after the thaw", got)
		}
	})
}

func TestTryAcquireEndsBesideAFlappingNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, &redlock.Options{ConnectWait: time.Second})
		// split for ever: two nodes with different holders
		acquire(t, lk, "warm", nil)
		id := func(c string) string {
			r := ""
			for range 32 {
				r += c
			}
			return r + ":5"
		}
		s.Nodes[0].Set("redlock:{x}", id("a"), time.Hour)
		s.Nodes[1].Set("redlock:{x}", id("b"), time.Hour)
		stop := make(chan struct{})
		go func() {
			for i := 0; ; i++ {
				select {
				case <-stop:
					return
				case <-time.After(300 * time.Millisecond):
				}
				s.Nodes[1].Down(i%2 == 0)
				s.Nodes[2].Down(i%2 == 0)
				if i%2 == 0 {
					s.Nodes[1].Set("redlock:{x}", id("b"), time.Hour)
				}
				s.Nodes[2].Set("redlock:{x}", id("c"), time.Hour)
			}
		}()
		start := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, err := lk.TryAcquire(ctx, "x", &redlock.AcquireOptions{TTL: 2 * time.Second})
		took := time.Since(start)
		close(stop)
		if errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("TryAcquire took %v: %v", took, err)
		} else {
			t.Logf("%v %v", took, err)
		}
		for _, n := range s.Nodes {
			n.Down(false)
		}
		time.Sleep(time.Second)
	})
}
