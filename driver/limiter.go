package driver

import (
	"container/list"
	"context"
	"fmt"
	"sync"
	"time"
)

// lane is a kind of request. Each has its own bound, so no kind can crowd out another.
type lane int

const (
	// newcomers are the first tries of callers, and retries those after an outage.
	newcomers lane = iota
	retries
	// waiters are the tries of callers with a place in line.
	waiters
	// drops end a lease or a place, or change how long a name is kept.
	drops
	// holders are the tries of a claim that has the name already, and those of the doctor. They have
	// no bound. Nor have renewals, which do not come to the gate at all.
	holders
)

// wider is how many times the bound of newcomers is that of waiters and of drops. These must keep
// up with the places and leases that newcomers add.
const wider = 4

var errQueued = fmt.Errorf("%w: too many others are under way", ErrUnsent)

// gate bounds the requests under way.
type gate struct {
	lanes  [holders]slots
	health *health
}

func newGate(tries int, h *health) *gate {
	return &gate{health: h, lanes: [holders]slots{
		newcomers: {free: tries}, retries: {free: tries}, waiters: {free: wider * tries}, drops: {free: wider * tries},
	}}
}

// send runs request when it is its turn. The timeout counts from then on, because a wait behind
// others says nothing of the store. The error of a request that has not run is an ErrUnsent.
func (g *gate) send(ctx context.Context, l lane, timeout time.Duration, request func(context.Context) error) error {
	return g.pass(ctx, l, timeout, func() error { return within(ctx, timeout, request) })
}

// pass is send for a request with a context of its own. ctx bounds only the wait.
func (g *gate) pass(ctx context.Context, l lane, timeout time.Duration, request func() error) error {
	if l == holders {
		return request()
	}
	s := &g.lanes[l]
	if t := s.take(ctx); t != nil {
		if err := g.await(ctx, t, timeout); err != nil && s.leave(t) {
			return err
		}
	}
	began := time.Now()
	defer func() { s.release(time.Since(began)) }()
	return request()
}

// await waits for a slot. It gives up when ctx ends, or when for a whole timeout requests have
// failed and none was answered.
func (g *gate) await(ctx context.Context, t *ticket, timeout time.Duration) error {
	for ctx.Err() == nil {
		since := g.health.mark()
		select {
		case <-t.served:
			return nil
		case <-ctx.Done():
		case <-time.After(timeout):
		}
		if err := g.health.failureSince(since); err != nil {
			return heldBack{err}
		}
	}
	return errQueued
}

// heldBack is the failure of another request, which stands for one that was not sent.
type heldBack struct{ error }

func (e heldBack) Unwrap() []error { return []error{e.error, ErrUnsent} }

// slots is the bound of one lane, and the queue before it.
type slots struct {
	mu    sync.Mutex // guards what follows, and ticket.place
	free  int
	queue list.List // of *ticket
	// took is about how long a request has taken lately.
	took time.Duration
}

// ticket is a request in a queue.
type ticket struct {
	deadline time.Time     // zero if there is none
	place    *list.Element // nil once served is closed
	served   chan struct{}
}

// take takes a slot and returns nil, or returns a ticket for one.
func (s *slots) take(ctx context.Context) *ticket {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.free > 0 {
		s.free--
		return nil
	}
	t := &ticket{served: make(chan struct{})}
	t.deadline, _ = ctx.Deadline()
	t.place = s.queue.PushBack(t)
	return t
}

// leave takes a ticket out of the queue. It reports false if the ticket has got a slot meanwhile.
func (s *slots) leave(t *ticket) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if t.place != nil {
		s.queue.Remove(t.place)
	}
	return t.place != nil
}

// release passes on the slot of a request that has taken so long.
func (s *slots) release(took time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.took = (3*s.took + took) / 4
	if s.queue.Len() == 0 {
		s.free++
		return
	}
	t := s.queue.Remove(s.next()).(*ticket)
	t.place = nil
	close(t.served)
}

// next is the first in the queue with time enough for a request, or else the last. Under overload
// the very first is always near its deadline: if such were served, all would be too late. mu is held.
func (s *slots) next() *list.Element {
	enough := time.Now().Add(2 * s.took)
	for e := s.queue.Front(); e != nil; e = e.Next() {
		if deadline := e.Value.(*ticket).deadline; deadline.IsZero() || deadline.After(enough) {
			return e
		}
	}
	return s.queue.Back()
}
