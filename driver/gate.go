package driver

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"
)

// lane is a kind of request. Each has its own bound, so no kind can crowd out another.
type lane int

const (
	// newcomers are the tries of callers without a place in line, and waiters those with one.
	newcomers lane = iota
	waiters
	// drops end a lease or a place, or change how long a name is kept.
	drops
	// undos are the first drops of callers that give up. They do not wait for a probe: the store may
	// know without a request that nothing was left.
	undos
	// renewals have no bound: a lease has one at a time, and the store sends them in batches.
	renewals
)

// dropsPerTry lets Close release many leases of a store that is far away.
const dropsPerTry = 4

var errQueued = fmt.Errorf("%w: too many others are under way", ErrUnsent)

// gate decides when the request of a claim may go to the store.
type gate struct {
	// slots holds one for each request of a lane that is under way.
	slots  [renewals]chan struct{}
	health *health
	// took is about how long a try of a newcomer has taken lately, in nanoseconds.
	took atomic.Int64
}

func newGate(tries int) *gate {
	g := &gate{health: newHealth()}
	g.slots[newcomers] = make(chan struct{}, tries)
	g.slots[waiters] = make(chan struct{}, tries)
	g.slots[drops] = make(chan struct{}, dropsPerTry*tries)
	g.slots[undos] = g.slots[drops]
	return g
}

// send runs request when it is its turn. The timeout counts from then on, because a wait behind
// others says nothing of the store. The error of a request that has not run is an ErrUnsent.
func (g *gate) send(ctx context.Context, l lane, timeout time.Duration, request func(context.Context) error) error {
	return g.pass(ctx, l, timeout, func() error { return within(ctx, timeout, request) })
}

// pass is send for a request with a context of its own. ctx bounds only the wait.
func (g *gate) pass(ctx context.Context, l lane, timeout time.Duration, request func() error) error {
	if l != renewals {
		if err := g.takeSlot(ctx, l, timeout); err != nil {
			return err
		}
		defer func() { <-g.slots[l] }()
	}
	if l != undos {
		if err := g.health.admit(ctx, l == renewals, timeout); err != nil {
			return err
		}
	}
	began := time.Now()
	err := request()
	if l == newcomers {
		g.took.Store((3*g.took.Load() + int64(time.Since(began))) / 4)
	}
	return err
}

// takeSlot waits until fewer requests of the lane are under way than its bound.
func (g *gate) takeSlot(ctx context.Context, l lane, timeout time.Duration) error {
	for {
		select {
		case g.slots[l] <- struct{}{}:
			return nil
		default:
		}
		if !g.queue(ctx, g.slots[l], timeout) {
			break
		}
		// Under overload the head of the queue is always near its deadline. If such callers were
		// served, all would be too late. So they stand back, and take a slot only if one is free.
		took := time.Duration(g.took.Load())
		deadline, bounded := ctx.Deadline()
		if l != newcomers || !bounded || time.Until(deadline) > 2*took {
			return nil
		}
		<-g.slots[l]
		if !sleep(ctx, took) {
			break
		}
	}
	if err := g.health.refusal(); err != nil {
		return err
	}
	return errQueued
}

// queue takes a slot in the order of arrival. It gives up when ctx ends, or if it finds the store
// down after a timeout.
func (g *gate) queue(ctx context.Context, slots chan<- struct{}, timeout time.Duration) bool {
	ctx, giveUp := context.WithCancel(ctx)
	defer giveUp()
	go func() { // a select that is begun anew would lose its place
		for sleep(ctx, timeout) {
			if g.health.refusal() != nil {
				giveUp()
			}
		}
	}()
	select {
	case slots <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}
