package sim

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/hidden"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/quorum"
)

// newcomerSeeds is how many of the fixed seeds run TestNewcomers. A seed does not fix the order of
// goroutines, and thirty seeds miss the test's mutant in one run of eight.
const newcomerSeeds = 150

// TestNewcomers makes the nodes' clocks jump, one at a time, while a long-lived Locker and a series of new
// Lockers compete for a lock. Each new Locker acquires only once, so only the nodes' records can tell it
// what the clocks showed before. Other nodes hang at times, so that leases are stored on no more than a
// quorum. The clocks also have constant offsets from each other.
func TestNewcomers(t *testing.T) {
	runUntilSeen(t, newcomerSeeds, runNewcomers,
		"granted", "not granted", "clock: ahead", "clock: back", "clock: jump reported", "node: hung")
}

// newcomers is one run of TestNewcomers.
type newcomers struct {
	t      *testing.T
	seed   uint64
	maxTTL time.Duration
	nodes  []*memnode.Node

	mu     sync.Mutex
	rnd    *rand.Rand
	counts *Counts
	holder *redlock.Lease // the current holder, unless its context has ended
}

func runNewcomers(t *testing.T, seed uint64) *Counts {
	n := &newcomers{t: t, seed: seed, rnd: stream(seed, streamClient), counts: newCounts()}
	n.maxTTL = pick(n.rnd, 2*time.Second, 5*time.Second)
	for i := range pick(n.rnd, 3, 5) {
		m := memnode.New(fmt.Sprint(i))
		m.ShiftClock(randomClockOffset(n.rnd))
		n.nodes = append(n.nodes, m)
	}
	longLived := n.open()
	if _, err := longLived.Init(t.Context(), &redlock.InitOptions{Force: true}); err != nil {
		t.Errorf("seed %d failed: declaring the nodes: %v", seed, err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	n.hold(ctx, longLived) // so that it knows the nodes before the first jump
	synctest.Wait()
	var wg sync.WaitGroup
	wg.Go(func() {
		for ctx.Err() == nil {
			n.hold(ctx, longLived)
		}
	})
	for range 3 {
		wg.Go(func() {
			for ctx.Err() == nil {
				lk := n.open()
				n.hold(ctx, lk)
				n.close(lk)
				time.Sleep(n.upTo(n.maxTTL / 10))
			}
		})
	}
	n.jumpClocks()
	cancel()
	wg.Wait()
	n.close(longLived)
	time.Sleep(maxLag)
	return n.counts
}

func (n *newcomers) open() *redlock.Locker {
	var nodes []quorum.Node
	for _, m := range n.nodes {
		nodes = append(nodes, m.Client())
	}
	b, err := quorum.New(nodes, &quorum.Config{
		Cluster: "sim", MaxTTL: n.maxTTL, ConnectWait: time.Second, Logger: slog.New(slog.DiscardHandler),
		Observer: func(e redlock.Event) {
			if e.Kind == redlock.EventClockMoved {
				n.count("clock: jump reported")
			}
		},
	})
	if err != nil {
		n.t.Fatal(err)
	}
	lk, err := hidden.NewLocker(b, &redlock.Options{TTL: n.maxTTL})
	if err != nil {
		n.t.Fatal(err)
	}
	return lk
}

func (n *newcomers) close(lk *redlock.Locker) {
	if err := lk.Close(context.Background()); err != nil {
		n.t.Errorf("seed %d failed: closing: %v", n.seed, err)
	}
}

// hold acquires the lock unless the wait times out, checks that it has no other holder, and keeps it for a while.
func (n *newcomers) hold(ctx context.Context, lk *redlock.Locker) {
	l, err := lk.Acquire(ctx, "x", &redlock.AcquireOptions{Wait: n.upTo(n.maxTTL), NoRenew: n.oneIn(2)})
	if err != nil {
		n.count("not granted")
		return
	}
	n.count("granted")
	n.mu.Lock()
	if other := n.holder; other != nil && other.Context().Err() == nil && time.Now().Before(other.Deadline()) {
		n.t.Errorf("seed %d failed: two holders, of tokens %d and %d", n.seed, other.Token(), l.Token())
	}
	n.holder = l
	n.mu.Unlock()
	timer := time.NewTimer(n.upTo(2 * n.maxTTL))
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-l.Context().Done():
	}
	n.mu.Lock()
	if n.holder == l {
		n.holder = nil
	}
	n.mu.Unlock()
	_ = l.Release(context.Background())
}

// jumpClocks makes one clock after another jump while a second node hangs, which is the most that leases
// tolerate. Each node leaves its quarantine before the next clock jumps.
func (n *newcomers) jumpClocks() {
	recovery := client.QuarantineTime(n.maxTTL, 0.01, true) + 2*n.maxTTL + 2*time.Second
	for range 6 {
		i := n.intN(len(n.nodes))
		hung := n.nodes[(i+1+n.intN(len(n.nodes)-1))%len(n.nodes)]
		hung.Freeze()
		n.count("node: hung")
		time.Sleep(n.upTo(n.maxTTL))
		if n.oneIn(2) {
			hung.Thaw()
		}
		if by := time.Second + n.upTo(time.Hour); n.oneIn(3) {
			n.count("clock: back")
			n.nodes[i].ShiftClock(-by)
		} else {
			n.count("clock: ahead")
			n.nodes[i].ShiftClock(by + protocol.TraceSpare*time.Millisecond) // so far that no trace protects the lease
		}
		time.Sleep(n.upTo(n.maxTTL))
		hung.Thaw()
		time.Sleep(recovery)
	}
}

func (n *newcomers) intN(k int) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.rnd.IntN(k)
}

// oneIn returns true with probability 1/k.
func (n *newcomers) oneIn(k int) bool { return n.intN(k) == 0 }

func (n *newcomers) upTo(d time.Duration) time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	return time.Duration(n.rnd.Int64N(int64(d))) + 1
}

func (n *newcomers) count(what string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.counts.add(what)
}
