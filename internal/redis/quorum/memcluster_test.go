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
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/testutil/soak"
)

// memCluster is a set of nodes in memory. Each Backend that it opens stands for a process.
type memCluster struct {
	t     *testing.T
	nodes []*memnode.Node
}

func newBlankNodes(t *testing.T, n int) *memCluster {
	c := &memCluster{t: t}
	for i := range n {
		c.nodes = append(c.nodes, memnode.New(fmt.Sprint("n", i)))
	}
	return c
}

// newMemCluster returns n nodes that have been initialised.
func newMemCluster(t *testing.T, n int) *memCluster {
	c := newBlankNodes(t, n)
	b := c.open(nil)
	b.Init(t.Context(), backend.InitOptions{Force: true})
	return c
}

// open returns a new Backend, which stands for a process. If wrap is not nil, it is applied to each node.
func (c *memCluster) open(wrap func(i int, n *memnode.Client) Node) *Backend {
	c.t.Helper()
	return c.openWith(&Config{}, wrap)
}

func (c *memCluster) openWith(cfg *Config, wrap func(i int, n *memnode.Client) Node) *Backend {
	c.t.Helper()
	nodes := make([]Node, len(c.nodes))
	for i, m := range c.nodes {
		nodes[i] = m.Client()
		if wrap != nil {
			nodes[i] = wrap(i, m.Client())
		}
	}
	cfg.Logger = slog.New(slog.DiscardHandler)
	b, err := New(nodes, cfg)
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { _ = b.Close(context.Background()) })
	return b
}

// openTapped returns a process with taps on all its nodes.
func (c *memCluster) openTapped() (*Backend, *taps) {
	c.t.Helper()
	ts := newTaps()
	return c.open(ts.wrap), ts
}

func (c *memCluster) delay(d time.Duration) {
	for _, m := range c.nodes {
		m.Delay(d)
	}
}

// wantNoKeys waits until the nodes store no keys for any lock, and fails the test if that takes too long.
func (c *memCluster) wantNoKeys(within time.Duration) {
	c.t.Helper()
	for end := time.Now().Add(within); ; time.Sleep(10 * time.Millisecond) {
		var left []string
		for i, m := range c.nodes {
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
			c.t.Fatalf("left behind: %q", left)
		}
	}
}

// forgetLease makes a node lose the exclusive lease of "x" without a trace.
func forgetLease(n *memnode.Node) {
	n.Delete("redlock:{x}")
	n.Delete("redlock:{x}:trace")
}

var request10s = contract.Request{Name: "x", TTL: 10 * time.Second}

// acquire waits for the lock. On an error it marks the test as failed and returns nil.
func (c *memCluster) acquire(b *Backend, r contract.Request) contract.Lease {
	l, err := b.Acquire(c.t.Context(), r)
	if err != nil {
		c.t.Error(err)
		return nil
	}
	return l
}

// betweenHeartbeats falls midway between two heartbeats of a caller that starts waiting now, so only a wake-up
// message can get it the lock at that moment.
const betweenHeartbeats = 1500 * time.Millisecond

// holdFor acquires the lock with b, and releases it in the background after d.
func (c *memCluster) holdFor(b *Backend, d time.Duration) {
	held := c.acquire(b, request10s)
	time.AfterFunc(d, func() { _ = held.Release(context.Background()) })
}

// acquireAfterWait returns a lease that b has acquired by waiting in the queue.
func (c *memCluster) acquireAfterWait(b *Backend) contract.Lease {
	c.holdFor(b, betweenHeartbeats)
	return c.acquire(b, request10s)
}

// waiters are callers that join the queue one after the other. Each holds the lock for a while, and then
// releases it.
type waiters struct {
	cluster *memCluster
	wg      sync.WaitGroup

	mu     sync.Mutex
	inside int
	order  []int
	tokens []fence.Token
	at     []time.Time
}

func (q *waiters) wait(i int, b *Backend, hold time.Duration) {
	q.wg.Go(func() {
		l := q.cluster.acquire(b, request10s)
		if l == nil {
			return
		}
		q.mu.Lock()
		if q.inside++; q.inside > 1 {
			q.cluster.t.Errorf("waiter %d holds the lock at the same time as another waiter", i)
		}
		q.order, q.tokens, q.at = append(q.order, i), append(q.tokens, l.Token()), append(q.at, time.Now())
		q.mu.Unlock()
		time.Sleep(hold)
		q.mu.Lock()
		q.inside--
		q.mu.Unlock()
		if err := l.Release(context.Background()); err != nil {
			q.cluster.t.Error(err)
		}
	})
	time.Sleep(100 * time.Millisecond) // lets this waiter join the queue before the next one starts
}

// served returns how many waiters have acquired the lock so far.
func (q *waiters) served() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.order)
}

// want checks that n waiters were served in the order in which they came.
func (q *waiters) want(n int) {
	q.cluster.t.Helper()
	q.wg.Wait()
	if !slices.IsSorted(q.order) || len(q.order) != n {
		q.cluster.t.Errorf("served in the order %v, want %d waiters in order of arrival", q.order, n)
	}
	if !slices.IsSorted(q.tokens) || len(slices.Compact(slices.Clone(q.tokens))) != len(q.tokens) {
		q.cluster.t.Errorf("got the tokens %v, want them strictly increasing", q.tokens)
	}
}

// longest returns the longest time that a waiter spent at the head of the queue, counted from when all
// earlier callers had released the lock. released is when the original holder did so.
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

// beat is the interval between a waiter's heartbeats, and queueTTL is how long its place lasts without one.
const (
	beat     = time.Second
	queueTTL = protocol.QueueTTL * time.Millisecond
)

// pendingWork reports whether a process has waiters, and operations in flight.
func pendingWork(b *Backend) (waits, busy bool) {
	b.lockAndReadClock()
	defer b.flushAndUnlock()
	return b.machine.HasWaiters(), b.machine.Busy()
}

// idOf returns the id under which the nodes store a lease.
func idOf(l contract.Lease) string { return l.(*lease).attempt.ID() }

// kill closes the connections of b, as if its process had died.
func kill(b *Backend) {
	for _, p := range b.peers {
		_ = p.node.Close()
	}
	synctest.Wait()
}

func newThreeNodeBackend(t *testing.T, cfg *Config) (*Backend, []*memnode.Node) {
	t.Helper()
	ms := []*memnode.Node{memnode.New("a"), memnode.New("b"), memnode.New("c")}
	if cfg == nil {
		cfg = &Config{}
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	b, err := New([]Node{ms[0].Client(), ms[1].Client(), ms[2].Client()}, cfg)
	if err != nil {
		t.Fatal(err)
	}
	b.Init(t.Context(), backend.InitOptions{Force: true})
	return b, ms
}

// scaled returns long in a soak run, and short otherwise.
func scaled[T any](short, long T) T {
	if soak.On() {
		return long
	}
	return short
}

// queueKeys returns the keys that belong to a queue.
func queueKeys(keys []string) []string {
	return slices.DeleteFunc(keys, func(k string) bool { return !strings.HasSuffix(k, ":queue") })
}
