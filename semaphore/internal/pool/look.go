package pool

import (
	"context"
	"slices"
	"time"

	"example.com/redlock/internal/shared/peek"
)

// Look is one request for the state of the slots and the queue.
type Look struct {
	// done is closed when view and err are set.
	done chan struct{}
	view peek.View
	err  error

	// Pool.mu guards the fields below.

	began time.Time
	// changes is the value of slots.changes at that time.
	changes uint64
	// placed has the waiters whose places it may see.
	placed []*Waiter
}

// Wait returns what the look has seen. It returns false if the look fails or ctx ends.
func (l *Look) Wait(ctx context.Context) (peek.View, bool) {
	select {
	case <-l.done:
		return l.view, l.err == nil
	case <-ctx.Done():
		return peek.View{}, false
	}
}

// NextLook returns a look that has not begun yet.
func (p *Pool) NextLook() *Look {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.requestLook()
}

// earliestLook returns the look that ends next. p.mu is held.
func (p *Pool) earliestLook() *Look {
	if p.running != nil {
		return p.running
	}
	return p.requestLook()
}

// requestLook returns the next look, which begins without a pause. p.mu is held.
func (p *Pool) requestLook() *Look {
	if p.requested == nil {
		p.requested = &Look{done: make(chan struct{})}
		p.interruptPause()
		p.startLooking()
	}
	return p.requested
}

// hurry records that a look is likely to find a slot. p.mu is held.
func (p *Pool) hurry() { p.lookWithin(shortestPause) }

// lookWithin shortens the pause before the next look to d, in case a waiter needs one. p.mu is held.
func (p *Pool) lookWithin(d time.Duration) {
	p.pace.prolong()
	if p.pace.pause > d {
		p.pace.pause = d
		p.interruptPause()
	}
}

func (p *Pool) interruptPause() {
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// startLooking makes sure that keepLooking runs. p.mu is held.
func (p *Pool) startLooking() {
	if !p.looking {
		p.looking = true
		go p.keepLooking()
	}
}

// keepLooking makes one look after the other, for as long as callers need them.
func (p *Pool) keepLooking() {
	for {
		switch l, pause := p.beginLook(); {
		case l != nil:
			l.view, l.err = p.peek()
			p.endLook(l)
		case pause > 0:
			select {
			case <-time.After(pause):
			case <-p.wake:
			}
		default:
			return
		}
	}
}

// beginLook returns the look that is due, or the time until then. It returns neither if looking has stopped.
func (p *Pool) beginLook() (_ *Look, pause time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.requested == nil {
		pause, due := p.pace.untilNext()
		if !due || p.firstIdle() == nil {
			p.looking = false
			return nil, 0
		}
		if pause > 0 {
			return nil, pause
		}
	}
	l := p.requestLook()
	p.running, p.requested = l, nil
	l.began, l.changes, l.placed = time.Now(), p.slots.changes, slices.Clone(p.placed)
	return l, 0
}

// endLook records what l has seen.
func (p *Pool) endLook(l *Look) {
	p.mu.Lock()
	defer p.mu.Unlock()
	defer close(l.done)
	p.running = nil
	if l.err != nil {
		p.fail()
		return
	}
	p.failed, p.seenAt = false, time.Now()
	p.slots.update(l.view.Slots, l.changes)
	p.updatePositions(l)
	p.match()
	p.pace.looked(p.shortfall(), time.Since(l.began))
	if l.view.Queued == 0 {
		p.backlog = backlog{}
		p.bid()
	} else {
		p.backlog.observe(p.others+p.waiters.Len(), time.Since(p.slots.wonAt) < longestBrief)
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
