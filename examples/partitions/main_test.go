package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/locktest"
)

const (
	// settleTime is enough to rebalance after workers have started or stopped.
	settleTime = 10 * time.Second
	// recoveryTime also allows for leases and places in the queue to expire.
	recoveryTime = 30 * time.Second
)

func TestMain(m *testing.M) {
	testaid.ProtectBubbles()
	m.Run()
}

// A fleet runs workers, and fails the test if a partition ever has two owners.
type fleet struct {
	t        *testing.T
	service  *locktest.Service
	interval time.Duration
	workers  []*worker

	mu        sync.Mutex // guards what follows
	owners    [partitions]*worker
	handOvers int
}

type worker struct {
	locker *redlock.Locker
	stop   func()
}

// newFleet starts four workers that rebalance at the given interval, 20 ms away from their store.
func newFleet(t *testing.T, interval time.Duration) *fleet {
	_, service := locktest.New(t, 1, nil)
	f := &fleet{t: t, service: service, interval: interval}
	service.Nodes[0].Delay(20 * time.Millisecond)
	for range 4 {
		f.start()
	}
	time.Sleep(settleTime)
	return f
}

func (f *fleet) start() {
	lk := f.service.Open(f.t, nil)
	w := &worker{locker: lk}
	ctx, cancel := context.WithCancel(f.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		defer lk.Close(context.Background())
		err := runWorker(ctx, lk, f.interval, func(ctx context.Context, _ *redlock.Lease, p int) error {
			f.changeOwner(p, nil, w)
			defer f.changeOwner(p, w, nil)
			<-ctx.Done()
			time.Sleep(50 * time.Millisecond) // finishes the current message
			return nil
		})
		if !errors.Is(err, context.Canceled) {
			f.t.Errorf("a worker gave up: got %v, want context.Canceled", err)
		}
	})
	w.stop = func() {
		cancel()
		running.Wait()
	}
	f.t.Cleanup(w.stop)
	f.workers = append(f.workers, w)
}

func (f *fleet) stop(w *worker) {
	w.stop()
	f.workers = slices.DeleteFunc(f.workers, func(other *worker) bool { return other == w })
}

func (f *fleet) changeOwner(p int, from, to *worker) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.owners[p] != from {
		f.t.Errorf("partition %d has two owners", p)
	}
	f.owners[p] = to
	if to != nil {
		f.handOvers++
	}
}

// state returns how many partitions each worker owns, and the number of hand-overs so far.
func (f *fleet) state() (counts []int, handOvers int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	counts = make([]int, len(f.workers))
	for _, owner := range f.owners {
		if i := slices.Index(f.workers, owner); i >= 0 {
			counts[i]++
		}
	}
	return counts, f.handOvers
}

// wantSettled checks that every partition has an owner and keeps it, and that the busiest worker owns most.
func (f *fleet) wantSettled(after time.Duration, most int) {
	f.t.Helper()
	time.Sleep(after)
	counts, before := f.state()
	total := 0
	for _, n := range counts {
		total += n
	}
	if total != partitions || slices.Max(counts) != most {
		f.t.Errorf("the workers own %v, want %d in total and a maximum of %d", counts, partitions, most)
	}
	time.Sleep(settleTime)
	if _, now := f.state(); now != before {
		f.t.Errorf("%d hand-overs among %d unchanged workers, want none", now-before, len(counts))
	}
}

// update replaces every worker. The seed chooses the order and the delays.
func (f *fleet) update(seed uint64, startFirst bool) {
	random := rand.New(rand.NewPCG(seed, 0))
	old := slices.Clone(f.workers)
	for _, i := range random.Perm(len(old)) {
		steps := []func(){func() { f.stop(old[i]) }, f.start}
		if startFirst {
			slices.Reverse(steps)
		}
		for _, step := range steps {
			time.Sleep(time.Duration(random.Int64N(int64(3 * time.Second))))
			step()
		}
	}
}

func TestRollingUpdateLeavesEqualShares(t *testing.T) {
	for seed := range uint64(4) {
		for _, startFirst := range []bool{false, true} {
			t.Run(fmt.Sprintf("seed=%d,startFirst=%t", seed, startFirst), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					f := newFleet(t, time.Second)
					f.update(seed, startFirst)
					f.wantSettled(settleTime, 6)
				})
			})
		}
	}
}

func TestWithoutRebalancingOneWorkerGetsEverything(t *testing.T) {
	for _, startFirst := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet(t, time.Hour)
			f.update(0, startFirst)
			f.wantSettled(settleTime, partitions)
		})
	}
}

func TestSharesFollowCrashesAndNewWorkers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, time.Second)
		for _, share := range []int{8, 12, 24} {
			f.service.Disconnect(f.workers[0].locker) // so that the worker releases nothing
			f.stop(f.workers[0])
			f.wantSettled(recoveryTime, share)
		}
		for _, share := range []int{12, 8, 6, 5} {
			f.start()
			f.wantSettled(settleTime, share)
		}
	})
}

func TestSharesReturnAfterAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, time.Second)
		f.service.Nodes[0].Down(true)
		time.Sleep(recoveryTime)
		f.service.Nodes[0].Down(false)
		f.wantSettled(recoveryTime, 6)
	})
}

func TestOnlyAFailedConsumerIsRestarted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := locktest.New(t, 1, nil)
		ctx, cancel := context.WithTimeout(t.Context(), settleTime)
		defer cancel()
		starts := make([]int, partitions)
		err := runWorker(ctx, lk, time.Second, func(ctx context.Context, _ *redlock.Lease, p int) error {
			if starts[p]++; p == 7 && starts[p] < 3 {
				return errors.New("bad message")
			}
			<-ctx.Done()
			return nil
		})
		want := slices.Repeat([]int{1}, partitions)
		want[7] = 3
		if !errors.Is(err, context.DeadlineExceeded) || !slices.Equal(starts, want) {
			t.Errorf("runWorker returned %v after the starts %v, want DeadlineExceeded after %v", err, starts, want)
		}
	})
}
