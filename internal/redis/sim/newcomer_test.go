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
	"example.com/redlock/internal/redis/quorum"
)

// newcomerSeeds is how many of the fixed seeds run TestNewcomers.
const newcomerSeeds = 40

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

	mu     sync.Mutex // guards the fields below
	counts *Counts
	holder *redlock.Lease // the current holder, unless its context has ended
}

func runNewcomers(t *testing.T, seed uint64) *Counts {
	n := &newcomers{t: t, seed: seed, counts: newCounts()}
	rnd := dice{stream(seed, streamClient)}
	n.maxTTL = pick(rnd.Rand, 2*time.Second, 5*time.Second)
	for i := range pick(rnd.Rand, 3, 5) {
		m := memnode.New(fmt.Sprint(i))
		m.ShiftClock(randomClockOffset(rnd.Rand))
		m.Delay(rnd.upTo(100 * time.Microsecond)) // a seed cannot fix the order of what happens at the same instant
		n.nodes = append(n.nodes, m)
	}
	longLived := n.open()
	if _, err := longLived.Init(t.Context(), &redlock.InitOptions{Force: true}); err != nil {
		t.Errorf("seed %d failed: declaring the nodes: %v", seed, err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	n.hold(ctx, longLived, rnd) // so that it knows the nodes before the first jump
	synctest.Wait()
	var wg sync.WaitGroup
	repeat := func(turn func(own dice)) {
		own := dice{stream(rnd.Uint64(), streamClient)}
		wg.Go(func() {
			for time.Sleep(own.upTo(n.maxTTL / 10)); ctx.Err() == nil; time.Sleep(own.upTo(n.maxTTL / 10)) {
				turn(own)
			}
		})
	}
	repeat(func(own dice) { n.hold(ctx, longLived, own) })
	for range 3 {
		repeat(func(own dice) {
			lk := n.open()
			n.hold(ctx, lk, own)
			n.close(lk)
		})
	}
	n.jumpClocks(rnd)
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
func (n *newcomers) hold(ctx context.Context, lk *redlock.Locker, rnd dice) {
	l, err := lk.Acquire(ctx, "x", &redlock.AcquireOptions{Wait: rnd.upTo(n.maxTTL), NoRenew: rnd.oneIn(2)})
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
	timer := time.NewTimer(rnd.upTo(2 * n.maxTTL))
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
func (n *newcomers) jumpClocks(rnd dice) {
	recovery := client.QuarantineTime(n.maxTTL, 0.01, true) + 2*n.maxTTL + 2*time.Second
	for range 6 {
		i := rnd.IntN(len(n.nodes))
		hung := n.nodes[(i+1+rnd.IntN(len(n.nodes)-1))%len(n.nodes)]
		hung.Freeze()
		n.count("node: hung")
		time.Sleep(rnd.upTo(n.maxTTL))
		if rnd.oneIn(2) {
			hung.Thaw()
		}
		if by := time.Second + rnd.upTo(time.Hour); rnd.oneIn(3) {
			n.count("clock: back")
			n.nodes[i].ShiftClock(-by)
		} else {
			n.count("clock: ahead")
			n.nodes[i].ShiftClock(by)
			n.nodes[i].Delete("redlock:{x}:trace") // so that only the clock records protect the lease
		}
		time.Sleep(rnd.upTo(n.maxTTL))
		hung.Thaw()
		time.Sleep(recovery)
	}
}

// dice makes the random choices of one goroutine.
type dice struct{ *rand.Rand }

// oneIn returns true with probability 1/k.
func (d dice) oneIn(k int) bool { return d.IntN(k) == 0 }

func (d dice) upTo(limit time.Duration) time.Duration {
	return time.Duration(d.Int64N(int64(limit))) + 1
}

func (n *newcomers) count(what string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.counts.add(what)
}
