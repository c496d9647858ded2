package quorum

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/fence"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/testutil/soak"
	"example.com/redlock/memnode"
)

// street is a set of nodes with processes that wait in the queue on them.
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

// tapped returns a process with taps on all its nodes.
func (s *street) tapped() (*Backend, *taps) {
	s.t.Helper()
	ts := newTaps()
	return s.open(ts.wrap), ts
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

// betweenBeats is a time after which only a wake can serve a caller that began to wait now.
const betweenBeats = 1500 * time.Millisecond

// holdFor has b hold the name for d.
func (s *street) holdFor(b *Backend, d time.Duration) {
	held := s.take(b, ofTenSeconds)
	time.AfterFunc(d, func() { _ = held.Release(context.Background()) })
}

// waitedFor returns a lease that was waited for.
func (s *street) waitedFor(b *Backend) backend.Lease {
	s.holdFor(b, betweenBeats)
	return s.take(b, ofTenSeconds)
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
	time.Sleep(100 * time.Millisecond) // it waits in the queue before the next comes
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

// longest is the longest that one of the waiters waited while first in the queue: from when all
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

// The times that the queue promises.
const (
	beat     = time.Second
	queueTTL = protocol.QueueTTL * time.Millisecond
)

// left reports whether a process has waiters, and operations under way.
func left(b *Backend) (waits, busy bool) {
	b.lockAndReadClock()
	defer b.flushAndUnlock()
	return b.machine.HasWaiters(), b.machine.Busy()
}

// idOf is what the nodes know a lease by.
func idOf(l backend.Lease) string { return l.(*lease).attempt.ID() }

// kill closes the connections of a process, as its death does.
func kill(b *Backend) {
	for _, p := range b.peers {
		_ = p.node.Close()
	}
	synctest.Wait()
}

func three(t *testing.T, c *Config) (*Backend, []*memnode.Node) {
	t.Helper()
	ms := []*memnode.Node{memnode.New("a"), memnode.New("b"), memnode.New("c")}
	if c == nil {
		c = &Config{}
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	b, err := New([]Node{ms[0].Client(), ms[1].Client(), ms[2].Client()}, c)
	if err != nil {
		t.Fatal(err)
	}
	b.Init(t.Context(), backend.InitOptions{})
	return b, ms
}

// scaled is short in an ordinary run, and long in a soak.
func scaled[T any](short, long T) T {
	if soak.On() {
		return long
	}
	return short
}

// queueKeys are those of keys that belong to a queue.
func queueKeys(keys []string) []string {
	return slices.DeleteFunc(keys, func(k string) bool { return !strings.HasSuffix(k, ":queue") })
}
