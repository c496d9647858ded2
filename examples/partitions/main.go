// Command partitions spreads 24 partitions over four workers, and then replaces the workers one by one.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"sync"
	"sync/atomic"
	"time"

	"example.com/redlock"
	"example.com/redlock/elect"
	"example.com/redlock/locktest"
)

const partitions = 24

// A consumer works on one partition until ctx is cancelled, and must then return promptly. It can pass the
// lease's token to a gate.
type consumer func(ctx context.Context, l *redlock.Lease, partition int) error

func main() {
	lk := locktest.InMemory() // a service calls redlock.Open
	defer lk.Close(context.Background())

	var owned [4]atomic.Int32
	start := func(worker int) (stop func()) {
		ctx, cancel := context.WithCancel(context.Background())
		consume := func(ctx context.Context, _ *redlock.Lease, _ int) error {
			owned[worker].Add(1)
			defer owned[worker].Add(-1)
			<-ctx.Done()
			return nil
		}
		var running sync.WaitGroup
		running.Go(func() {
			// The short interval keeps this program quick. A second suits a service.
			if err := runWorker(ctx, lk, 50*time.Millisecond, consume); !errors.Is(err, context.Canceled) {
				log.Fatal(err)
			}
		})
		return func() {
			cancel()
			running.Wait()
		}
	}
	awaitBalance := func() (counts [4]int32) {
		for counts != [4]int32{6, 6, 6, 6} {
			time.Sleep(10 * time.Millisecond)
			for worker := range owned {
				counts[worker] = owned[worker].Load()
			}
		}
		return counts
	}

	old := []func(){start(0), start(1), start(2), start(3)}
	fmt.Println("before the update:", awaitBalance())
	for worker, stopOld := range old {
		stopOld()
		stopNew := start(worker)
		defer stopNew()
	}
	fmt.Println("after the update:", awaitBalance())
}

// runWorker consumes this worker's share of the partitions, until ctx ends or the store refuses it for good.
func runWorker(ctx context.Context, lk *redlock.Locker, interval time.Duration, consume consumer) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	var elections sync.WaitGroup
	candidates := make([]*elect.Candidate, partitions)
	for p := range candidates {
		candidates[p] = elect.New(lk, lockName(p), nil)
		elections.Go(func() {
			// The shares add up only if a worker takes part in every election or in none.
			stop(candidates[p].Run(ctx, func(ctx context.Context, l *redlock.Lease) error {
				return keepConsuming(ctx, l, p, consume)
			}))
		})
	}
	for {
		select {
		case <-time.After(interval):
			rebalance(ctx, lk, candidates)
		case <-ctx.Done():
			elections.Wait()
			return context.Cause(ctx)
		}
	}
}

// keepConsuming restarts a consumer that stops early. If that ended the worker instead, one bad message would
// pass from worker to worker and end them all.
func keepConsuming(ctx context.Context, l *redlock.Lease, partition int, consume consumer) error {
	for ctx.Err() == nil {
		if err := consume(ctx, l, partition); err != nil && ctx.Err() == nil {
			log.Printf("partition %d: %v", partition, err)
		}
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// rebalance gives up the partitions that exceed this worker's share. The next worker in the queue may
// have to pass them on, but every hand-over moves the workers with too few closer to the front.
func rebalance(ctx context.Context, lk *redlock.Locker, candidates []*elect.Candidate) {
	var mine []int
	for p, candidate := range candidates {
		if candidate.IsLeader() {
			mine = append(mine, p)
		}
	}
	if len(mine) == 0 {
		return
	}
	status, err := lk.Inspect(ctx, lockName(mine[0]))
	if err != nil {
		return // try again next time
	}
	workers := 1 + status.Waiting
	share := (partitions + workers - 1) / workers // rounded up
	for _, p := range mine[min(share, len(mine)):] {
		candidates[p].StepDown()
	}
}

func lockName(partition int) string { return fmt.Sprint("partition/", partition) }
