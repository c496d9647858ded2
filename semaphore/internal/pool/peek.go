package pool

import (
	"context"
	"slices"
	"time"

	"example.com/redlock/internal/shared/contract"
)

// Peek is one request for the state of the slots and the queue.
type Peek struct {
	// done is closed when view and err are set.
	done chan struct{}
	view contract.PeekResult
	err  error

	// Pool.mu guards the fields below.

	began time.Time
	// changes is the value of slots.changes at that time.
	changes uint64
	// placed has the waiters whose places in the store's queue this peek may see.
	placed []*Waiter
}

// Wait returns what the peek has seen. It returns false if the peek fails or ctx ends.
func (k *Peek) Wait(ctx context.Context) (contract.PeekResult, bool) {
	select {
	case <-k.done:
		return k.view, k.err == nil
	case <-ctx.Done():
		return contract.PeekResult{}, false
	}
}

// NextPeek returns a peek that has not begun yet.
func (p *Pool) NextPeek() *Peek {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.requestPeek()
}

// earliestPeek returns the peek that ends next. p.mu is held.
func (p *Pool) earliestPeek() *Peek {
	if p.running != nil {
		return p.running
	}
	return p.requestPeek()
}

// requestPeek returns the next peek, which begins without delay. p.mu is held.
func (p *Pool) requestPeek() *Peek {
	if p.requested == nil {
		p.requested = &Peek{done: make(chan struct{})}
		p.interruptSleep()
		p.startPeeking()
	}
	return p.requested
}

// hurry brings the next peek forward, because it is likely to find a slot. p.mu is held.
func (p *Pool) hurry() {
	p.pace.interval = shortestInterval
	p.interruptSleep()
}

func (p *Pool) interruptSleep() {
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// startPeeking makes sure that keepPeeking runs. p.mu is held.
func (p *Pool) startPeeking() {
	if !p.peeking {
		p.peeking = true
		go p.keepPeeking()
	}
}

// keepPeeking peeks repeatedly, for as long as callers need them.
func (p *Pool) keepPeeking() {
	for {
		switch k, sleep := p.beginPeek(); {
		case k != nil:
			k.view, k.err = p.peek()
			p.endPeek(k)
		case sleep > 0:
			select {
			case <-time.After(sleep):
			case <-p.wake:
			}
		default:
			return
		}
	}
}

// beginPeek returns the peek that is due, or the time until then. It returns neither if peeking has stopped.
func (p *Pool) beginPeek() (_ *Peek, sleep time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.requested == nil {
		sleep, due := p.pace.untilNext()
		if !due || p.firstIdle() == nil {
			p.peeking = false
			return nil, 0
		}
		if sleep > 0 {
			return nil, sleep
		}
	}
	k := p.requestPeek()
	p.running, p.requested = k, nil
	k.began, k.changes, k.placed = time.Now(), p.slots.changes, slices.Clone(p.placed)
	return k, 0
}

// endPeek records what k has seen.
func (p *Pool) endPeek(k *Peek) {
	p.mu.Lock()
	defer p.mu.Unlock()
	defer close(k.done)
	p.running = nil
	if k.err != nil {
		p.fail()
		return
	}
	p.failed, p.seenAt = false, time.Now()
	p.slots.update(k.view.Slots, k.changes)
	p.updatePositions(k)
	p.match()
	p.pace.peeked(p.shortfall(), time.Since(k.began), p.waitPerSlot())
	if k.view.Queued == 0 {
		p.backlog = backlog{}
		p.bid()
	} else {
		p.backlog.observe(p.others+p.waiters.Len(), time.Since(p.slots.wonAt) < longestBrief)
		p.fillPlaces()
	}
}

// shortfall returns how many more slots must become free before the next waiter gets one. p.mu is held.
func (p *Pool) shortfall() int {
	w := p.firstIdle()
	if w == nil {
		return 1
	}
	return max(p.aheadOf(w)+1-p.slots.count(slot.available), 1)
}

// waitPerSlot returns the newest waiter's wait divided by the number of slots, for pace.limit. p.mu is held.
func (p *Pool) waitPerSlot() time.Duration {
	newest := p.waiters.Back()
	if newest == nil {
		return 0
	}
	return time.Since(newest.Value.(*Waiter).arrived) / time.Duration(len(p.slots.all))
}
