package load

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"example.com/redlock/test/bench/internal/peers"
)

// With Config.LongHolder, a request for the busy lock arrives at this interval and waits for this long.
const (
	blockedEvery = 300 * time.Millisecond
	BlockedFor   = 3 * time.Second
)

// neighbours are clients that get in the way of the measured ones. Each has a peer of its own, because
// a Locker knows which locks it holds itself.
type neighbours struct {
	task
	cleanups []func() error
}

// startNeighbours starts those that the run asks for. They stay until the worker closes.
func (w *worker) startNeighbours(ctx context.Context) error {
	c := w.Config
	switch {
	case c.Workload == Refusals:
		return w.neighbours.occupy(ctx, w.itemName(0), c.Slots)
	case c.Taken > 0:
		return w.neighbours.occupy(ctx, w.itemName(0), c.Taken)
	case c.LongHolder:
		// Most items sort before this name, so a caller that locks in order holds them while it waits.
		busy := w.itemName(c.Items*3/4) + "-busy"
		if err := w.neighbours.occupy(ctx, busy, 1); err != nil {
			return err
		}
		random := rand.New(rand.NewPCG(3, 0))
		return w.neighbours.keepAsking(ctx, func() []string { return append(w.itemNames(c.pickItems(random)[1:]), busy) })
	}
	return nil
}

func (n *neighbours) open(ctx context.Context) (peers.Peer, error) {
	ctx, cancel := context.WithTimeout(ctx, openWithin)
	defer cancel()
	p, err := peers.Open(ctx, n.Config.Peer, n.settings())
	if err == nil {
		n.cleanups = append(n.cleanups, p.Close)
	}
	return p, err
}

// occupy holds a lock, or several slots of a semaphore.
func (n *neighbours) occupy(ctx context.Context, name string, times int) error {
	p, err := n.open(ctx)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, openWithin)
	defer cancel()
	for range times {
		held, err := p.Lock(ctx, []string{name})
		if err != nil {
			return err
		}
		n.cleanups = append(n.cleanups, func() error { return held.Release(ctx) })
	}
	return nil
}

// keepAsking sends requests for sets that include an occupied lock.
func (n *neighbours) keepAsking(ctx context.Context, nextSet func() []string) error {
	p, err := n.open(ctx)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	var requests sync.WaitGroup
	requests.Go(func() {
		for idle(ctx, blockedEvery) == nil {
			names := nextSet()
			requests.Go(func() {
				ctx, cancel := context.WithTimeout(ctx, BlockedFor)
				defer cancel()
				_ = peers.Do(ctx, p, names, func(context.Context, uint64) error { return nil }) // it is meant to time out
			})
		}
	})
	n.cleanups = append(n.cleanups, func() error {
		cancel()
		requests.Wait()
		return nil
	})
	return nil
}

// stop fails if an occupied lock was lost, because the run has then measured a different load.
func (n *neighbours) stop() (err error) {
	for _, cleanup := range slices.Backward(n.cleanups) {
		err = errors.Join(err, cleanup())
	}
	return err
}
