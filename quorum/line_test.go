package quorum

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/fence"
	"example.com/redlock/internal/core"
	"example.com/redlock/internal/protocol"
	"example.com/redlock/memnode"
)

// street is a set of nodes with processes that wait in line on them.
type street struct {
	t  *testing.T
	ms []*memnode.Node
}

func newStreet(t *testing.T, n int) *street {
	s := &street{t: t}
	for i := range n {
		s.ms = append(s.ms, memnode.New(fmt.Sprint("n", i)))
	}
	b := s.open(nil)
	b.Init(t.Context(), backend.InitOptions{})
	return s
}

// open returns a process, whose nodes wrap may change.
func (s *street) open(wrap func(i int, n *memnode.Client) Node) *Backend {
	s.t.Helper()
	return s.with(&Config{}, wrap)
}

func (s *street) with(c *Config, wrap func(i int, n *memnode.Client) Node) *Backend {
	s.t.Helper()
	nodes := make([]Node, len(s.ms))
	for i, m := range s.ms {
		nodes[i] = m.Client()
		if wrap != nil {
			nodes[i] = wrap(i, m.Client())
		}
	}
	c.Logger = slog.New(slog.DiscardHandler)
	b, err := New(nodes, c)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = b.Close(context.Background()) })
	return b
}

func (s *street) delay(d time.Duration) {
	for _, m := range s.ms {
		m.Delay(d)
	}
}

// wantNothing waits until the nodes store nothing of any name.
func (s *street) wantNothing(within time.Duration) {
	s.t.Helper()
	for end := time.Now().Add(within); ; time.Sleep(10 * time.Millisecond) {
		var left []string
		for i, m := range s.ms {
			for _, key := range m.Keys() {
				if strings.Contains(key, "{") {
					left = append(left, fmt.Sprint("n", i, " ", key))
				}
			}
		}
		if len(left) == 0 {
			return
		}
		if time.Now().After(end) {
			s.t.Fatalf("left behind: %q", left)
		}
	}
}

// left is how many waiters and operations a process has.
func left(b *Backend) (lines, busy int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.recipients), b.busy
}

var ofTenSeconds = backend.Request{Name: "x", TTL: 10 * time.Second}

// take waits for the name.
func (s *street) take(b *Backend, r backend.Request) backend.Lease {
	l, err := b.Acquire(s.t.Context(), r)
	if err != nil {
		s.t.Error(err)
		return nil
	}
	return l
}

// betweenBeats is a time after which who began to wait now is handed the name by push: at
// a heartbeat an answer could grant it, for the whole TTL.
const betweenBeats = 1500 * time.Millisecond

// holdFor has b hold the name for d.
func (s *street) holdFor(b *Backend, d time.Duration) {
	held := s.take(b, ofTenSeconds)
	time.AfterFunc(d, func() { _ = held.Release(context.Background()) })
}

// handedOver returns a lease that was waited for.
func (s *street) handedOver(b *Backend) *attempt {
	s.holdFor(b, betweenBeats)
	return s.take(b, ofTenSeconds).(*attempt)
}

// waiters are callers that come one after the other, hold the name for a while each and
// give it back.
type waiters struct {
	s  *street
	wg sync.WaitGroup

	mu     sync.Mutex
	inside int
	order  []int
	tokens []fence.Token
	at     []time.Time
}

func (q *waiters) wait(i int, b *Backend, hold time.Duration) {
	q.wg.Go(func() {
		l := q.s.take(b, ofTenSeconds)
		if l == nil {
			return
		}
		q.mu.Lock()
		if q.inside++; q.inside > 1 {
			q.s.t.Errorf("waiter %d holds with another", i)
		}
		q.order, q.tokens, q.at = append(q.order, i), append(q.tokens, l.Token()), append(q.at, time.Now())
		q.mu.Unlock()
		time.Sleep(hold)
		q.mu.Lock()
		q.inside--
		q.mu.Unlock()
		if err := l.Release(context.Background()); err != nil {
			q.s.t.Error(err)
		}
	})
	time.Sleep(100 * time.Millisecond) // it stands in line before the next comes
}

// served is how many have held the name.
func (q *waiters) served() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.order)
}

// want demands that n waiters were served in the order in which they came.
func (q *waiters) want(n int) {
	q.s.t.Helper()
	q.wg.Wait()
	if !slices.IsSorted(q.order) || len(q.order) != n {
		q.s.t.Errorf("served in the order %v", q.order)
	}
	if !slices.IsSorted(q.tokens) || len(slices.Compact(slices.Clone(q.tokens))) != len(q.tokens) {
		q.s.t.Errorf("tokens %v", q.tokens)
	}
}

func TestB69FirstComeFirstServed(t *testing.T) {
	for n := 1; n <= 5; n++ {
		synctest.Test(t, func(t *testing.T) {
			s := newStreet(t, n)
			s.delay(time.Millisecond)
			processes := []*Backend{s.open(nil), s.open(nil), s.open(nil)}
			held := s.take(processes[0], ofTenSeconds)
			q := &waiters{s: s}
			for i := range 12 {
				q.wait(i, processes[i%3], time.Millisecond)
			}
			released := time.Now()
			_ = held.Release(t.Context())
			q.want(12)
			if took := time.Since(released); took > 300*time.Millisecond {
				t.Errorf("%d nodes: twelve hand-overs took %v", n, took)
			}
			s.wantNothing(time.Second)
		})
	}
}

// Hundreds of callers take turns for half a minute: the name is never free for long, and nobody
// waits for longer than until all others have had their turn.
func TestB69HundredsTakeTurns(t *testing.T) {
	const callers, hold, handOver = 500, 50 * time.Millisecond, 5 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		s.delay(time.Millisecond)
		processes := []*Backend{s.open(nil), s.open(nil), s.open(nil), s.open(nil)}
		var mu sync.Mutex
		var idle, wait time.Duration // the longest
		freed, end := time.Now(), time.Now().Add(30*time.Second)
		var turns sync.WaitGroup
		for i := range callers {
			turns.Go(func() {
				for time.Now().Before(end) {
					asked := time.Now()
					l := s.take(processes[i%len(processes)], ofTenSeconds)
					if l == nil {
						return
					}
					mu.Lock()
					idle, wait = max(idle, time.Since(freed)), max(wait, time.Since(asked))
					mu.Unlock()
					time.Sleep(hold)
					mu.Lock()
					freed = time.Now()
					mu.Unlock()
					_ = l.Release(t.Context())
				}
			})
		}
		turns.Wait()
		if most := callers * (hold + handOver); idle > 10*handOver || wait > most {
			t.Errorf("the name was free for up to %v, and somebody waited for %v; want at most %v and %v", idle, wait, 10*handOver, most)
		}
	})
}

// tap is a node of one process that counts what is asked, loses what is pushed, and is
// cut off.
type tap struct {
	*memnode.Client
	t *taps
}

type taps struct {
	mu         sync.Mutex
	asked      map[protocol.Kind]int
	dropPushes atomic.Bool
	cutOff     atomic.Bool
	calls      atomic.Int64
	opened     atomic.Int64 // subscriptions
	listening  atomic.Int64 // of those, how many last
}

func (ts *taps) wrap(_ int, c *memnode.Client) Node { return tap{c, ts} }

// count is how many operations of a kind were asked for.
func (ts *taps) count(k protocol.Kind) int {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	return ts.asked[k]
}

func (x tap) Call(ctx context.Context, c *protocol.Call) (*protocol.Reply, error) {
	if x.t.cutOff.Load() {
		return nil, &protocol.CallError{Err: errors.New("cut off")}
	}
	x.t.calls.Add(1)
	x.t.mu.Lock()
	for _, op := range c.Ops {
		x.t.asked[op.Kind]++
	}
	x.t.mu.Unlock()
	return x.Client.Call(ctx, c)
}

func (x tap) Hello(ctx context.Context, h protocol.Hello) (protocol.HelloReply, error) {
	if x.t.cutOff.Load() {
		return protocol.HelloReply{}, &protocol.CallError{Err: errors.New("cut off")}
	}
	return x.Client.Hello(ctx, h)
}

func (x tap) Listen(ctx context.Context, keys protocol.Keyspace, client string, ready func(), got func(protocol.Push)) error {
	x.t.opened.Add(1)
	x.t.listening.Add(1)
	defer x.t.listening.Add(-1)
	if x.t.cutOff.Load() {
		return &protocol.CallError{Err: errors.New("cut off")}
	}
	return x.Client.Listen(ctx, keys, client, ready, func(p protocol.Push) {
		if !x.t.dropPushes.Load() {
			got(p)
		}
	})
}

func newTaps() *taps { return &taps{asked: map[protocol.Kind]int{}} }

// While it waits a caller sends one heartbeat a second, and it holds as soon as the
// name is given back.
func TestB67HandOverWithoutPolling(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		ts := newTaps()
		b := s.open(ts.wrap)
		held := s.take(s.open(nil), ofTenSeconds)
		time.Sleep(200 * time.Millisecond) // it has all nodes
		q := &waiters{s: s}
		q.wait(0, b, 0)
		time.Sleep(60 * time.Second)
		released := time.Now()
		_ = held.Release(t.Context())
		q.want(1)
		if took := q.at[0].Sub(released); took > time.Millisecond {
			t.Errorf("handed over after %v", took)
		}
		synctest.Wait()
		ts.mu.Lock()
		defer ts.mu.Unlock()
		if ts.asked[protocol.Acquire] > 3 || ts.asked[protocol.Wait] < 3*59 || ts.asked[protocol.Wait] > 3*63 {
			t.Errorf("asked %v, want an acquire and a heartbeat a second on each node", ts.asked)
		}
	})
}

// TestB96FiveThousandWaitersLeaveNothing: a process subscribes once at each node, for
// all its waiters, and that ends when nobody waits.
func TestB96FiveThousandWaitersLeaveNothing(t *testing.T) {
	const names = 5000
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		holder, ts := s.open(nil), newTaps()
		b := s.open(ts.wrap)
		var wg sync.WaitGroup
		leases := make([]backend.Lease, names)
		for i := range names {
			wg.Go(func() { leases[i] = s.take(holder, backend.Request{Name: fmt.Sprint(i), TTL: 30 * time.Second}) })
		}
		wg.Wait()
		time.Sleep(100 * time.Millisecond) // each has all nodes
		ctx, cancel := context.WithCancel(t.Context())
		for i := range names {
			wg.Go(func() {
				_, err := b.Acquire(ctx, backend.Request{Name: fmt.Sprint(i), TTL: 30 * time.Second})
				if !errors.Is(err, context.Canceled) || !errors.Is(err, backend.ErrHeld) {
					t.Error(err)
				}
			})
		}
		time.Sleep(3 * time.Second)
		cancel()
		wg.Wait()
		if got := ts.opened.Load(); got != 3 {
			t.Errorf("%d subscriptions, want one on each node", got)
		}
		for _, l := range leases {
			_ = l.Release(t.Context())
		}
		s.wantNothing(time.Second)
		time.Sleep(lingerOn + 100*time.Millisecond)
		if lines, busy := left(b); lines > 0 || busy > 0 || ts.listening.Load() > 0 {
			t.Errorf("left: %d waiters, %d operations, %d subscriptions", lines, busy, ts.listening.Load())
		}
	})
}

// TestB63CancelledAtAnyMoment: whenever a wait ends, no lease is without an owner and no
// place without a waiter.
func TestB63CancelledAtAnyMoment(t *testing.T) {
	rounds := 200
	if testing.Short() {
		rounds = 20
	}
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		s.delay(time.Millisecond)
		processes := []*Backend{s.open(nil), s.open(nil)}
		rnd := rand.New(rand.NewPCG(1, 2))
		won, cancelled := 0, 0
		for range rounds {
			var wg sync.WaitGroup
			var mu sync.Mutex
			for i := range 50 {
				name, b := fmt.Sprint("n", i%10), processes[i%2]
				ctx, cancel := context.WithTimeout(t.Context(), time.Duration(rnd.IntN(10_000))*time.Microsecond)
				hold := time.Duration(rnd.IntN(2_000)) * time.Microsecond
				wg.Go(func() {
					defer cancel()
					l, err := b.Acquire(ctx, backend.Request{Name: name, TTL: 10 * time.Second})
					mu.Lock()
					if err == nil {
						won++
					} else {
						cancelled++
					}
					mu.Unlock()
					if err == nil {
						time.Sleep(hold)
						_ = l.Release(context.Background())
					}
				})
			}
			wg.Wait()
			s.wantNothing(time.Second)
		}
		t.Logf("%d won, %d cancelled", won, cancelled)
		if won == 0 || cancelled == 0 {
			t.Error("always the same")
		}
	})
}

// TestB97F59PushesThatGetLost cost no more than the timer behind them.
func TestB97F59PushesThatGetLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		ts := newTaps()
		b := s.open(ts.wrap)
		held := s.take(s.open(nil), ofTenSeconds)
		q := &waiters{s: s}
		for i := range 5 {
			q.wait(i, b, 0)
		}
		ts.dropPushes.Store(true)
		released := time.Now()
		_ = held.Release(t.Context())
		q.want(5)
		if took := time.Since(released); took > 5*1100*time.Millisecond {
			t.Errorf("five hand-overs took %v", took)
		}
	})
}

// longest is the longest that one of the waiters waited while first in line: from when all
// who came before had given the name back, the holder at released.
func (q *waiters) longest(released time.Time, hold time.Duration) (longest time.Duration) {
	served := make([]time.Time, len(q.order))
	for n, i := range q.order {
		served[i] = q.at[n]
	}
	first := released
	for _, at := range served {
		longest = max(longest, at.Sub(first))
		if over := at.Add(hold); over.After(first) {
			first = over
		}
	}
	return longest
}

// TestB97ListenersCutAnyTime: whose turn it is does not wait for longer than the timer.
func TestB97ListenersCutAnyTime(t *testing.T) {
	const callers, hold, rtt = 60, 10 * time.Millisecond, time.Millisecond
	for seed := range uint64(5) {
		synctest.Test(t, func(t *testing.T) {
			s := newStreet(t, 3)
			s.delay(rtt)
			processes := []*Backend{s.open(nil), s.open(nil)}
			held := s.take(processes[0], ofTenSeconds)
			q := &waiters{s: s}
			for i := range callers {
				q.wait(i, processes[i%2], hold)
			}
			released := time.Now()
			_ = held.Release(t.Context())
			for rnd := rand.New(rand.NewPCG(3, seed)); q.served() < callers; time.Sleep(time.Duration(rnd.IntN(10)) * time.Millisecond) {
				s.ms[rnd.IntN(3)].CutListeners()
			}
			q.wg.Wait()
			if waited := q.longest(released, hold); waited > lineTimes.Beat+rtt {
				t.Errorf("seed %d: waited for %v", seed, waited)
			}
			s.wantNothing(10 * time.Second)
		})
	}
}

func TestInOrderWhileNodesAreFrozen(t *testing.T) {
	for frozen := 1; frozen <= 2; frozen++ {
		synctest.Test(t, func(t *testing.T) {
			s := newStreet(t, 5)
			s.delay(time.Millisecond)
			processes := []*Backend{s.open(nil), s.open(nil), s.open(nil)}
			held := s.take(processes[0], ofTenSeconds)
			q := &waiters{s: s}
			for i := range 6 {
				q.wait(i, processes[i%3], time.Millisecond)
			}
			for i := range frozen {
				s.ms[i].Freeze()
			}
			for i := 6; i < 12; i++ {
				q.wait(i, processes[i%3], time.Millisecond)
			}
			released := time.Now()
			_ = held.Release(t.Context())
			q.want(12)
			if took := time.Since(released); took > 2*time.Second {
				t.Errorf("%d frozen: twelve hand-overs took %v", frozen, took)
			}
			for i := range frozen {
				s.ms[i].Thaw()
			}
			s.wantNothing(10 * time.Second)
		})
	}
}

// TestF62AWaiterOnAMinorityWithdraws, and keeps nobody from the name.
func TestF62AWaiterOnAMinorityWithdraws(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 5)
		ts := newTaps()
		b := s.open(func(i int, c *memnode.Client) Node {
			if i < 3 {
				return ts.wrap(i, c)
			}
			return c
		})
		other := s.open(nil)
		held := s.take(other, ofTenSeconds)
		time.Sleep(100 * time.Millisecond) // it has all nodes
		q := &waiters{s: s}
		go func() { _, _ = b.Acquire(t.Context(), ofTenSeconds) }()
		time.Sleep(100 * time.Millisecond)
		ts.cutOff.Store(true)
		for _, m := range s.ms[:3] {
			m.CutListeners()
		}
		q.wait(1, other, 0)
		released := time.Now()
		_ = held.Release(t.Context())
		q.want(1)
		if took := q.at[0].Sub(released); took > time.Second {
			t.Errorf("served after %v", took)
		}
		time.Sleep(3 * time.Second)
		if lines, _ := left(b); lines > 0 {
			t.Error("still in line")
		}
		s.wantNothing(10 * time.Second)
	})
}

// TestB99F61AProcessAtTheHead dies or stands still, with 50 waiters. One that died is
// passed over at once. One that stands still is heard no more, though its connections
// stand: what it was handed runs out, and costs all its waiters their places at once.
func TestB99F61AProcessAtTheHead(t *testing.T) {
	for _, tt := range []struct {
		what     string
		ends     func(ts *taps, clients []*memnode.Client)
		from, to time.Duration
	}{
		{"killed", func(_ *taps, clients []*memnode.Client) {
			for _, c := range clients {
				_ = c.Close()
			}
		}, 0, 10 * time.Millisecond},
		{"stopped", func(ts *taps, _ []*memnode.Client) {
			ts.dropPushes.Store(true)
			ts.cutOff.Store(true)
		}, lineTimes.Assign, lineTimes.Assign + 1100*time.Millisecond},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newStreet(t, 3)
			ts := newTaps()
			var clients []*memnode.Client
			doomed := s.open(func(i int, c *memnode.Client) Node {
				clients = append(clients, c)
				return ts.wrap(i, c)
			})
			alive := s.open(nil)
			held := s.take(alive, ofTenSeconds)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			for range 50 {
				go func() { _, _ = doomed.Acquire(ctx, ofTenSeconds) }()
			}
			time.Sleep(500 * time.Millisecond)
			q := &waiters{s: s}
			q.wait(0, alive, 0)
			synctest.Wait()
			tt.ends(ts, clients)
			synctest.Wait()
			released := time.Now()
			_ = held.Release(t.Context())
			q.want(1)
			if took := q.at[0].Sub(released); took < tt.from || took > tt.to {
				t.Errorf("%s: served after %v", tt.what, took)
			}
		})
	}
}

// TestB99AStoppedProcessOfReadersAndWriters costs what one of either costs, also if it shared
// the name with others that came before: all its waiters lose their places at once.
func TestB99AStoppedProcessOfReadersAndWriters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		ts := newTaps()
		doomed, alive := s.open(ts.wrap), s.open(nil)
		held := s.take(alive, ofTenSeconds)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go func() { _ = s.take(alive, shared("x")).Release(context.Background()) }()
		time.Sleep(100 * time.Millisecond) // it stands in line before the next comes
		for i := range 10 {
			r := shared("x")
			if i%2 == 1 {
				r = ofTenSeconds
			}
			go func() { _, _ = doomed.Acquire(ctx, r) }()
			time.Sleep(20 * time.Millisecond)
		}
		q := &waiters{s: s}
		q.wait(0, alive, 0)
		synctest.Wait()
		ts.dropPushes.Store(true)
		ts.cutOff.Store(true)
		released := time.Now()
		_ = held.Release(t.Context())
		q.want(1)
		if took := q.at[0].Sub(released); took < lineTimes.Assign || took > lineTimes.Assign+1100*time.Millisecond {
			t.Errorf("served after %v", took)
		}
	})
}

// TestF64AHolderThatDiesBlocksForItsTTL, and the first in line holds within a second.
func TestF64AHolderThatDiesBlocksForItsTTL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		died := time.Now()
		s.take(s.open(nil), backend.Request{Name: "x", TTL: 5 * time.Second, NoRenew: true})
		q := &waiters{s: s}
		b := s.open(nil)
		q.wait(0, b, 0)
		q.wait(1, b, 0)
		q.want(2)
		if took := q.at[0].Sub(died); took < 5*time.Second || took > 6*time.Second {
			t.Errorf("served after %v", took)
		}
	})
}

// TestF64AHolderThatDiesOnceItIsHandedTheName blocks it for its TTL, or for what it was
// handed the name for.
func TestF64AHolderThatDiesOnceItIsHandedTheName(t *testing.T) {
	for _, ttl := range []time.Duration{time.Second, 4 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			s := newStreet(t, 3)
			ts := newTaps()
			doomed, alive := s.open(ts.wrap), s.open(nil)
			held := s.take(alive, ofTenSeconds)
			taken := make(chan bool)
			go func() {
				s.take(doomed, backend.Request{Name: "x", TTL: ttl})
				close(taken)
			}()
			time.Sleep(100 * time.Millisecond) // it stands in line before the next comes
			q := &waiters{s: s}
			q.wait(0, alive, 0)
			_ = held.Release(t.Context())
			<-taken
			ts.cutOff.Store(true)
			died := time.Now()
			q.want(1)
			if took, most := q.at[0].Sub(died), max(ttl, lineTimes.Assign)+time.Second; took > most {
				t.Errorf("TTL %v: served after %v, want %v at most", ttl, took, most)
			}
		})
	}
}

// TestB99HalfOfThoseInLineDie, the first among them. Those that live are served at once, in
// their order.
func TestB99HalfOfThoseInLineDie(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		alive := s.open(nil)
		held := s.take(alive, ofTenSeconds)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var doomed []*memnode.Client
		q := &waiters{s: s}
		const living = 10
		for i := range living {
			b := s.open(func(_ int, c *memnode.Client) Node {
				doomed = append(doomed, c)
				return c
			})
			go func() { _, _ = b.Acquire(ctx, ofTenSeconds) }()
			time.Sleep(100 * time.Millisecond) // it stands in line before the next comes
			q.wait(i, s.open(nil), 0)
		}
		for _, c := range doomed {
			_ = c.Close()
		}
		synctest.Wait()
		released := time.Now()
		_ = held.Release(t.Context())
		q.want(living)
		if took := q.at[living-1].Sub(released); took > 100*time.Millisecond {
			t.Errorf("all were served after %v", took)
		}
	})
}

func shared(name string) backend.Request {
	return backend.Request{Name: name, TTL: 10 * time.Second, Mode: backend.Shared}
}

// TestB101ReadersTogetherWritersAlone, in the order in which they came.
func TestB101ReadersTogetherWritersAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		b, c := s.open(nil), s.open(nil)
		first, second := s.take(b, shared("x")), s.take(c, shared("x"))
		got := make(chan string, 10)
		leases := make(chan backend.Lease, 10)
		want := func(text string) {
			t.Helper()
			time.Sleep(100 * time.Millisecond)
			have := ""
			for len(got) > 0 {
				have += <-got
			}
			if have != text {
				t.Errorf("served %q, want %q", have, text)
			}
		}
		come := func(who string, b *Backend, r backend.Request) {
			go func() {
				l := s.take(b, r)
				got <- who
				leases <- l
			}()
			time.Sleep(100 * time.Millisecond)
		}
		come("w", b, ofTenSeconds)
		come("r", c, shared("x"))
		come("r", b, shared("x"))
		want("")
		if _, err := c.Acquire(t.Context(), backend.Request{Name: "x", TTL: time.Second, Mode: backend.Shared, NoWait: true}); !errors.Is(err, backend.ErrHeld) {
			t.Errorf("a reader that does not wait passes a writer that does: %v", err)
		}
		_ = first.Release(t.Context())
		want("")
		_ = second.Release(t.Context())
		want("w")
		_ = (<-leases).Release(t.Context())
		want("rr")
		time.Sleep(30 * time.Second) // they are renewed
		for range 2 {
			if err := (<-leases).Release(t.Context()); err != nil {
				t.Error(err)
			}
		}
		s.wantNothing(time.Second)
	})
}

// TestASharedLeaseIsResumedAsOne, and shares with those that come later.
func TestASharedLeaseIsResumedAsOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		b := s.open(nil)
		held := s.take(b, shared("x"))
		time.Sleep(200 * time.Millisecond) // it has all nodes
		handle, err := held.Handle()
		if err != nil {
			t.Fatal(err)
		}
		s.ms[0].Freeze() // which has to be joined later
		l, err := b.Resume(t.Context(), handle, backend.Request{TTL: 10 * time.Second})
		if err != nil {
			t.Fatal(err)
		}
		s.ms[0].Thaw()
		time.Sleep(30 * time.Second)
		for _, m := range s.ms {
			if value, _, _ := m.Get("redlock:{x}"); value != protocol.SharedHolder {
				t.Errorf("stored: %q", value)
			}
		}
		other := shared("x")
		other.NoWait = true
		_ = s.take(b, other).Release(t.Context())
		if err := l.Release(t.Context()); err != nil {
			t.Error(err)
		}
		s.wantNothing(time.Second)
	})
}

// TestTryAcquireDoesNotBarge: who does not wait is refused while somebody does.
func TestTryAcquireDoesNotBarge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		s.delay(time.Millisecond)
		b := s.open(nil)
		held := s.take(b, ofTenSeconds)
		q := &waiters{s: s}
		for i := range 5 {
			q.wait(i, b, 5*time.Millisecond)
		}
		_ = held.Release(t.Context())
		rival := s.open(nil)
		for q.served() < 5 {
			_, err := rival.Acquire(t.Context(), backend.Request{Name: "x", TTL: time.Second, NoWait: true})
			if !errors.Is(err, backend.ErrHeld) {
				t.Fatalf("a rival that does not wait: %v", err)
			}
			time.Sleep(time.Millisecond)
		}
		q.want(5)
	})
}

// TestForeignHoldersArePolled: they delete without handing over.
func TestForeignHoldersArePolled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &street{t: t}
		for i := range 3 {
			s.ms = append(s.ms, memnode.New(fmt.Sprint("n", i)))
		}
		b := s.with(&Config{PlainKeys: true}, nil)
		b.Init(t.Context(), backend.InitOptions{})
		for _, m := range s.ms {
			m.Set("x", "theirs", time.Minute)
		}
		q := &waiters{s: s}
		q.wait(0, b, 0)
		q.wait(1, b, 0)
		time.Sleep(5 * time.Second)
		deleted := time.Now()
		for _, m := range s.ms {
			m.Delete("x")
		}
		q.want(2)
		if took := q.at[0].Sub(deleted); took > 2*askForeign+20*time.Millisecond {
			t.Errorf("noticed after %v", took)
		}
	})
}

// TestALeaseThatWasHandedOver is returned at once, and extended soon; who wants more
// waits for that.
func TestALeaseThatWasHandedOver(t *testing.T) {
	for _, least := range []time.Duration{0, 8 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			s := newStreet(t, 3)
			s.delay(time.Millisecond)
			b := s.open(nil)
			held := s.take(b, ofTenSeconds)
			time.AfterFunc(5500*time.Millisecond, func() { _ = held.Release(context.Background()) })
			r := ofTenSeconds
			r.MinValidity, r.NoRenew = least, true
			l := s.take(b, r)
			left := time.Until(l.Deadline())
			if handed := left < 2*time.Second; handed != (least == 0) || left < least {
				t.Errorf("returned with %v left, at least %v wanted", left, least)
			}
			time.Sleep(110 * time.Millisecond)
			if left := time.Until(l.Deadline()); left < 9*time.Second {
				t.Errorf("%v left, want all of the TTL", left)
			}
		})
	}
}

// TestAShortHoldIsNotExtended: what was handed over is given back before that is due.
func TestAShortHoldIsNotExtended(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		ts := newTaps()
		b := s.open(ts.wrap)
		held := s.take(s.open(nil), ofTenSeconds)
		q := &waiters{s: s}
		for i := range 10 {
			q.wait(i, b, time.Millisecond)
		}
		_ = held.Release(t.Context())
		q.want(10)
		if n := ts.count(protocol.Extend); n > 0 {
			t.Errorf("extended %d times", n)
		}
		s.wantNothing(10 * time.Second)
	})
}

// TestTheFirstExtensionIsMade, and again if it fails, also where nothing is to be renewed:
// what was handed over ends long before the TTL.
func TestTheFirstExtensionIsMade(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		ts := newTaps()
		b := s.open(ts.wrap)
		s.holdFor(s.open(nil), betweenBeats)
		r := ofTenSeconds
		r.NoRenew = true
		l := s.take(b, r)
		ts.cutOff.Store(true)
		time.Sleep(200 * time.Millisecond)
		ts.cutOff.Store(false)
		time.Sleep(time.Second)
		if left := time.Until(l.Deadline()); left < 7*time.Second {
			t.Errorf("%v left of the TTL", left)
		}
		_ = l.Release(t.Context())
	})
}

// TestALateNodeIsExtendedAtOnce: one that the former holder's release did not reach hands
// the name over when his lease has ended there, long after the first extension.
func TestALateNodeIsExtendedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		ts := newTaps()
		former := s.open(func(i int, c *memnode.Client) Node {
			if i == 2 {
				return ts.wrap(i, c)
			}
			return c
		})
		held := s.take(former, backend.Request{Name: "x", TTL: 2 * time.Second, NoRenew: true})
		time.Sleep(100 * time.Millisecond) // it has all nodes
		got := make(chan *attempt)
		go func() { got <- s.take(s.open(nil), ofTenSeconds).(*attempt) }()
		time.Sleep(100 * time.Millisecond)
		q := &waiters{s: s}
		q.wait(0, s.open(nil), 0)
		ts.cutOff.Store(true)
		_ = held.Release(t.Context())
		l := <-got
		time.Sleep(3 * time.Second) // the next renewal is not due yet
		if value, left, _ := s.ms[2].Get("redlock:{x}"); !strings.HasPrefix(value, l.id) || left < 5*time.Second {
			t.Errorf("the late node has %q for %v", value, left)
		}
		_ = l.Release(t.Context())
		q.want(1)
	})
}

// TestOnWaitCountsReaders as the node does that knows most of them: each reader has the
// votes of a quorum only.
func TestOnWaitCountsReaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		cutOff := newTaps()
		cutOff.cutOff.Store(true)
		readers := []backend.Lease{s.take(s.open(nil), shared("x")), s.take(s.open(func(i int, c *memnode.Client) Node {
			if i == 0 {
				return cutOff.wrap(i, c)
			}
			return c
		}), shared("x"))}
		time.Sleep(100 * time.Millisecond) // each has all nodes that it can reach
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		r, told := ofTenSeconds, 0
		r.OnWait = func(w backend.Wait) {
			if told++; w.Readers != 2 {
				t.Errorf("%d readers: %v", w.Readers, w.Err)
			}
		}
		if _, err := s.open(nil).Acquire(ctx, r); told == 0 || !errors.Is(err, backend.ErrHeld) {
			t.Errorf("told %d times, and then: %v", told, err)
		}
		for _, l := range readers {
			_ = l.Release(t.Context())
		}
	})
}

// TestNobodyTriesBesideOthersInLine: he would only be refused.
func TestNobodyTriesBesideOthersInLine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		ts := newTaps()
		b := s.open(ts.wrap)
		held := s.take(s.open(nil), ofTenSeconds)
		q := &waiters{s: s}
		q.wait(0, b, 0)
		synctest.Wait()
		tried := ts.count(protocol.Acquire)
		q.wait(1, b, 0)
		synctest.Wait()
		if n := ts.count(protocol.Acquire) - tried; n > 0 {
			t.Errorf("asked %d nodes without a line", n)
		}
		if _, err := b.Acquire(t.Context(), backend.Request{Name: "x", TTL: time.Second, NoWait: true}); !errors.Is(err, backend.ErrHeld) {
			t.Errorf("who does not wait: %v", err)
		}
		_ = held.Release(t.Context())
		q.want(2)
		// Nobody is in line any more.
		tried = ts.count(protocol.Acquire)
		_ = s.take(b, ofTenSeconds).Release(t.Context())
		synctest.Wait()
		if n := ts.count(protocol.Acquire) - tried; n < 2 {
			t.Errorf("asked %d nodes without a line, want a quorum", n)
		}
	})
}

// TestAHandleOfWhatWasHandedOver is good for the whole TTL.
func TestAHandleOfWhatWasHandedOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		b := s.open(nil)
		handle, err := s.handedOver(b).Handle()
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(9 * time.Second)
		l, err := s.open(nil).Resume(t.Context(), handle, ofTenSeconds)
		if err != nil {
			t.Fatal(err)
		}
		_ = l.Release(t.Context())
	})
}

// TestOnWaitTellsThePosition and who is in the way.
func TestOnWaitTellsThePosition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		b := s.open(nil)
		held := s.take(b, backend.Request{Name: "x", TTL: 10 * time.Second, Owner: "me"})
		q := &waiters{s: s}
		for i := range 3 {
			q.wait(i, b, 2*time.Second)
		}
		var positions []int
		r := ofTenSeconds
		r.OnWait = func(w backend.Wait) {
			if len(positions) > 0 && positions[len(positions)-1] == w.Position {
				return
			}
			positions = append(positions, w.Position)
			if w.Position == 3 && (w.Owner != "me" || w.Remaining == 0 || !errors.Is(w.Err, backend.ErrHeld)) {
				t.Errorf("%+v", w)
			}
		}
		time.AfterFunc(2*time.Second, func() { _ = held.Release(context.Background()) })
		_ = s.take(b, r).Release(t.Context())
		if !slices.Equal(positions, []int{3, 2, 1, 0}) {
			t.Errorf("positions %v", positions)
		}
		q.want(3)
	})
}

// TestAPushOfANodeWithoutAVote does not count, and goes back at once.
func TestAPushOfANodeWithoutAVote(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		b := s.open(firstFaster)
		held := s.take(s.open(nil), ofTenSeconds)
		q := &waiters{s: s}
		q.wait(0, b, 20*time.Second)
		s.ms[0].ShiftClock(2 * time.Second)
		time.Sleep(1500 * time.Millisecond) // a heartbeat shows it
		_ = held.Release(t.Context())
		time.Sleep(100 * time.Millisecond)
		if _, _, has := s.ms[0].Get("redlock:{x}"); has || q.served() != 1 {
			t.Errorf("served %d, and the node whose clock moved has the name: %v", q.served(), has)
		}
		q.want(1)
	})
}

// TestF15APushOfANodeThatWentBack is asked for once more, and that shows it.
func TestF15APushOfANodeThatWentBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		b := s.open(firstFaster)
		held := s.take(s.open(nil), ofTenSeconds)
		q := &waiters{s: s}
		q.wait(0, b, 20*time.Second)
		b.peers[0].mu.Lock()
		b.peers[0].counters[protocol.Shard("x")] = 1 << 52 // as if it had given that out
		b.peers[0].mu.Unlock()
		_ = held.Release(t.Context())
		time.Sleep(100 * time.Millisecond)
		if q.served() != 1 || votes(t, b, 0) || !votes(t, b, 1) {
			t.Errorf("served %d, the node votes: %v", q.served(), votes(t, b, 0))
		}
		q.want(1)
	})
}

// TestAPushThatAnAnswerOvertook is asked for once more, and counts.
func TestAPushThatAnAnswerOvertook(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 1)
		b := s.open(func(_ int, c *memnode.Client) Node { return latePushes{c} })
		held := s.take(s.open(nil), ofTenSeconds)
		q := &waiters{s: s}
		q.wait(0, b, 0)
		q.wait(1, b, 0)
		released := time.Now()
		_ = held.Release(t.Context())
		_, _ = b.Acquire(t.Context(), backend.Request{Name: "x", TTL: time.Second, NoWait: true})
		q.want(2)
		if took := q.at[0].Sub(released); took > 20*time.Millisecond || !votes(t, b, 0) {
			t.Errorf("served after %v, the node votes: %v", took, votes(t, b, 0))
		}
	})
}

// firstFaster has pushes of the other nodes come later than those of the first.
func firstFaster(i int, c *memnode.Client) Node {
	if i == 0 {
		return c
	}
	return latePushes{c}
}

// latePushes is a node whose pushes come later than its answers.
type latePushes struct{ *memnode.Client }

func (l latePushes) Listen(ctx context.Context, keys protocol.Keyspace, client string, ready func(), got func(protocol.Push)) error {
	return l.Client.Listen(ctx, keys, client, ready, func(p protocol.Push) {
		time.Sleep(10 * time.Millisecond)
		got(p)
	})
}

// TestWhatComesForAnAttemptThatIsDeadGoesBack, whether its waiter is gone, or holds by
// another one.
func TestWhatComesForAnAttemptThatIsDeadGoesBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		b := s.open(nil)
		lease := s.handedOver(b)
		time.Sleep(200 * time.Millisecond) // it has all nodes
		for _, waiter := range []string{newID(), lease.place.Waiter} {
			dead := lease.place.ID(99)
			s.ms[0].Set("redlock:{x}", dead+":5", 10*time.Second)
			b.peers[0].pushed(protocol.Push{Name: "x", Waiter: waiter, ID: dead, Token: 5, Lease: 2000})
			synctest.Wait()
			if value, _, _ := s.ms[0].Get("redlock:{x}"); strings.HasPrefix(value, dead) {
				t.Errorf("still stored: %q", value)
			}
		}
		if err := lease.Release(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

// overtaken returns a lease that was handed over, and has what its nodes pushed come once
// more, as if answers had been faster.
func (s *street) overtaken(b *Backend) (l *attempt, late func()) {
	l = s.handedOver(b)
	return l, func() {
		for _, p := range b.peers {
			p.pushed(protocol.Push{Name: "x", Waiter: l.place.Waiter, ID: l.id, Token: uint64(l.Token()), Beat: 1, Lease: 2000})
		}
	}
}

// TestAPushThatComesDuringTheRelease has nothing given back beside it, before which the
// release would find no lease, and say that it was lost.
func TestAPushThatComesDuringTheRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		s.delay(10 * time.Millisecond)
		l, late := s.overtaken(s.open(nil))
		time.Sleep(100 * time.Millisecond)
		synctest.Wait() // its extension is under way, and the release waits for that
		released := make(chan error)
		go func() { released <- l.Release(t.Context()) }()
		synctest.Wait()
		late()
		if err := <-released; err != nil {
			t.Error(err)
		}
		s.wantNothing(time.Second)
		if lines, _ := left(l.backend); lines > 0 {
			t.Errorf("%d waiters are remembered", lines)
		}
	})
}

// TestAPushForALeaseThatWasMoved does not give it back.
func TestAPushForALeaseThatWasMoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		b := s.open(nil)
		l, late := s.overtaken(b)
		time.Sleep(200 * time.Millisecond) // it has all nodes
		handle, err := l.Handle()
		if err != nil {
			t.Fatal(err)
		}
		late()
		synctest.Wait()
		resumed, err := b.Resume(t.Context(), handle, ofTenSeconds)
		if err != nil {
			t.Fatal(err)
		}
		if err := resumed.Release(t.Context()); err != nil {
			t.Error(err)
		}
		time.Sleep(ofTenSeconds.TTL + time.Millisecond)
		if lines, _ := left(b); lines > 0 {
			t.Errorf("%d waiters are remembered", lines)
		}
	})
}

// TestAGiveBackAfterTheWaitEntersNobody: one that is repeated after the wait would keep
// a place for a waiter that is gone.
func TestAGiveBackAfterTheWaitEntersNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 1)
		b := s.open(nil)
		held := s.take(b, ofTenSeconds)
		a := b.standInLine(ofTenSeconds)
		time.Sleep(10 * time.Millisecond)
		a.mu.Lock()
		back := &task{op: a.place.Op(a.place.wait, core.LineEffect{Kind: core.GiveBack, Attempt: 7, Beat: 11}, 1), sink: a, timeout: a.timeout}
		a.unlock()
		if a.giveUp() {
			t.Fatal("won")
		}
		time.Sleep(10 * time.Millisecond)
		a.mu.Lock()
		a.enqueue(back)
		a.unlock()
		time.Sleep(10 * time.Millisecond)
		if keys := s.ms[0].Keys(); slices.Contains(keys, b.keys.Line("x")) {
			t.Errorf("somebody stands in line: %q", keys)
		}
		_ = held.Release(t.Context())
		s.wantNothing(time.Second)
	})
}

// TestB71F65SplitVotesAreSettled: whoever comes first at which node, each is served in its
// turn.
func TestB71F65SplitVotesAreSettled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 5)
		var wg sync.WaitGroup
		var served []time.Time
		began := time.Now()
		for i := range 5 {
			b := s.open(func(n int, c *memnode.Client) Node {
				return distant{c, time.Duration((n+i)%5) * time.Millisecond}
			})
			wg.Go(func() {
				for range 10 {
					l := s.take(b, ofTenSeconds)
					served = append(served, time.Now()) // one at a time: it is held
					_ = l.Release(t.Context())
				}
			})
		}
		wg.Wait()
		took := time.Since(began)
		s.wantNothing(10 * time.Second) // that votes are to rest is forgotten by itself
		if len(served) != 50 || took > 5*time.Second {
			t.Errorf("%d served in %v", len(served), took)
		}
	})
}

// distant is a node that takes its time, one way.
type distant struct {
	*memnode.Client
	away time.Duration
}

func (d distant) Call(ctx context.Context, c *protocol.Call) (*protocol.Reply, error) {
	time.Sleep(d.away)
	return d.Client.Call(ctx, c)
}

// TestAnOutageThatALineOutlasted: who comes back to the line because others of its
// process stand there waits as one that has never been away. The next outage is a new one,
// and it takes nobody's place among those that try during one.
func TestAnOutageThatALineOutlasted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		ts := newTaps()
		b, rival := s.open(ts.wrap), s.open(nil)
		held := s.take(rival, ofTenSeconds)
		start := time.Now()
		at := func(d time.Duration) { time.Sleep(d - time.Since(start)) }
		q := &waiters{s: s}
		q.wait(0, b, 0)
		at(1500 * time.Millisecond)
		ts.cutOff.Store(true)
		// The first withdraws at 4 s, and tries until 6 s. Those that come meanwhile wait
		// for two seconds, so that it finds somebody in line then.
		at(3900 * time.Millisecond)
		q.wait(0, b, 0)
		at(5000 * time.Millisecond)
		q.wait(0, b, 0)
		at(6500 * time.Millisecond)
		ts.cutOff.Store(false)
		at(time.Minute)
		if n := len(b.probes); n > 0 {
			t.Errorf("%d of those in line try during an outage that is over", n)
		}
		ts.cutOff.Store(true)
		at(time.Minute + 5*time.Second)
		ts.cutOff.Store(false)
		at(time.Minute + 10*time.Second)
		_ = held.Release(t.Context())
		q.want(3)
	})
}

// TestInspectBesideAFrozenNode takes no longer than a node may be silent.
func TestInspectBesideAFrozenNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		b := s.open(nil)
		held := s.take(b, ofTenSeconds)
		q := &waiters{s: s}
		q.wait(0, b, 0)
		s.ms[1].Freeze()
		began := time.Now()
		st, err := b.Inspect(t.Context(), "x")
		if took := time.Since(began); took > maxNodeTimeout || err != nil || !st.Held || st.Waiting != 1 || len(st.Line) != 1 {
			t.Errorf("after %v: %+v, %v", took, st, err)
		}
		s.ms[1].Thaw()
		_ = held.Release(t.Context())
		q.want(1)
	})
}

// TestB67ShortHoldsFollowEachOther: a hand-over adds to a hold one way to the nodes and
// back. If somebody deletes the lease by hand, a heartbeat finds the name free.
func TestB67ShortHoldsFollowEachOther(t *testing.T) {
	const hold, rtt = 10 * time.Millisecond, time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		s.delay(rtt)
		processes := []*Backend{s.open(nil), s.open(nil)}
		held := s.take(processes[0], ofTenSeconds)
		q := &waiters{s: s}
		for i := range 8 {
			q.wait(i, processes[i%2], hold)
		}
		released := time.Now()
		_ = held.Release(t.Context())
		q.want(8)
		if took := time.Since(released); took > 8*(hold+rtt)+rtt {
			t.Errorf("eight holds of %v took %v", hold, took)
		}

		s.handedOver(processes[0])
		q = &waiters{s: s}
		q.wait(0, processes[0], 0)
		q.wait(1, processes[1], 0)
		deleted := time.Now()
		for _, m := range s.ms {
			m.Delete("redlock:{x}")
		}
		q.want(2)
		if took := q.at[0].Sub(deleted); took > lineTimes.Beat+rtt {
			t.Errorf("noticed after %v that the lease was deleted", took)
		}
	})
}

// TestOnWaitNamesNodesInQuarantine, also while somebody holds the name.
func TestOnWaitNamesNodesInQuarantine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		held := s.take(s.open(nil), ofTenSeconds)
		var last atomic.Pointer[backend.Wait]
		r := ofTenSeconds
		r.OnWait = func(w backend.Wait) { last.Store(&w) }
		b := s.open(nil)
		var waits sync.WaitGroup
		waits.Go(func() { _ = s.take(b, r).Release(context.Background()) })
		want := func(after time.Duration, nodes ...string) {
			t.Helper()
			time.Sleep(after)
			synctest.Wait()
			if w := last.Load(); !slices.Equal(w.Quarantined, nodes) || !errors.Is(w.Err, backend.ErrHeld) {
				t.Errorf("in quarantine: %q, want %q; %v", w.Quarantined, nodes, w.Err)
			}
		}
		want(5 * time.Second)
		s.ms[1].Restart(false)
		want(5*time.Second, "n1")
		want(time.Minute)
		_ = held.Release(t.Context())
		waits.Wait()
	})
}

// TestB97SubscribedWhileTheHolderReleases: what the release publishes before the nodes
// listen for a waiter does not reach it. So it asks when they do, and misses no turn. It
// may have to ask once more.
func TestB97SubscribedWhileTheHolderReleases(t *testing.T) {
	const away = 200 * time.Millisecond // one way, of a subscription
	for after := time.Duration(0); after <= 3*away; after += away / 8 {
		synctest.Test(t, func(t *testing.T) {
			s := newStreet(t, 3)
			b := s.open(func(_ int, c *memnode.Client) Node { return slowToListen{c, away} })
			began := time.Now()
			s.holdFor(s.open(nil), after)
			_ = s.take(b, ofTenSeconds).Release(t.Context())
			if took := time.Since(began); took > max(after, 2*away)+lineTimes.AskAgain {
				t.Errorf("released after %v, served after %v", after, took)
			}
		})
	}
}

// slowToListen is a node whose subscriptions take their time, each way.
type slowToListen struct {
	*memnode.Client
	away time.Duration
}

func (n slowToListen) Listen(ctx context.Context, keys protocol.Keyspace, client string, ready func(), got func(protocol.Push)) error {
	time.Sleep(n.away)
	return n.Client.Listen(ctx, keys, client, func() {
		time.Sleep(n.away)
		ready()
	}, got)
}

// TestF62AWaiterOnAMinorityWhileOthersAreDown, so that those behind it need every node
// that is left, blocks them until it withdraws, however many callers wait in its process.
func TestF62AWaiterOnAMinorityWhileOthersAreDown(t *testing.T) {
	for phase := time.Duration(0); phase < lineTimes.Beat; phase += lineTimes.Beat / 20 {
		synctest.Test(t, func(t *testing.T) {
			s := newStreet(t, 5)
			s.delay(time.Millisecond)
			ts := newTaps()
			minority := s.open(func(i int, c *memnode.Client) Node {
				if i == 0 {
					return c
				}
				return ts.wrap(i, c)
			})
			others := s.open(nil)
			held := s.take(others, ofTenSeconds)
			time.Sleep(100 * time.Millisecond) // it has all nodes
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			for range 10 {
				go func() { _, _ = minority.Acquire(ctx, ofTenSeconds) }()
			}
			time.Sleep(200 * time.Millisecond)
			q := &waiters{s: s}
			for i := range 3 {
				q.wait(i, others, 0)
			}
			time.Sleep(phase)
			ts.cutOff.Store(true)
			ts.dropPushes.Store(true)
			s.ms[3].Freeze()
			s.ms[4].Freeze()
			released := time.Now()
			_ = held.Release(t.Context())
			q.wg.Wait()
			bound := lineTimes.Beat + others.timeout(ofTenSeconds.TTL) + lineTimes.Reach
			if waited := q.longest(released, 0); waited > bound {
				t.Errorf("waited for %v, bound %v", waited, bound)
			}
			s.ms[3].Thaw()
			s.ms[4].Thaw()
		})
	}
}

// TestHeartbeatsShareCalls: what those who wait cost a node hardly depends on how many they
// are, whenever each of them came.
func TestHeartbeatsShareCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 1)
		s.delay(time.Millisecond)
		ts := newTaps()
		b := s.open(ts.wrap)
		s.take(s.open(nil), backend.Request{Name: "x", TTL: 10 * time.Second})
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		const waiters = 700
		for range waiters {
			go func() { _, _ = b.Acquire(ctx, ofTenSeconds) }()
			time.Sleep(time.Second / waiters)
		}
		time.Sleep(2 * time.Second)
		calls, beats := ts.calls.Load(), ts.count(protocol.Wait)
		time.Sleep(10 * time.Second)
		calls, beats = ts.calls.Load()-calls, ts.count(protocol.Wait)-beats
		// Twenty times a second: the first leaves at once, and the others together.
		if most := int64(10 * 20 * 2); beats < 10*waiters || calls > most {
			t.Errorf("%d heartbeats of %d waiters in ten seconds took %d calls, want %d at most", beats, waiters, calls, most)
		}
	})
}
