package semaphore

import (
	"context"
	"errors"
	"sync"
	"time"

	"example.com/redlock"
)

// search is the wait for a slot of the caller at the entrance. Each slot is asked for in a goroutine
// of its own. The search begins with slot 0, and asks for two more whenever one turns out to be
// taken. So it reaches all n after log n round trips, and wins few that it has to give back.
//
// Only the caller's goroutine writes the fields.
type search struct {
	semaphore *Semaphore
	options   *Options
	// began is when the caller began to wait for the entrance.
	began time.Time
	// ctx ends when the search is over.
	ctx context.Context

	// asked counts the slots that have been asked for, which are those below it.
	asked int
	// pending counts those whose result has not been received.
	pending int
	// taken receives once for each slot that has to be waited for. It has room for all.
	taken chan struct{}
	// results receives once for each slot that was asked for. It has room for all.
	results chan result
	// waits has the reports for Options.OnWait. One that finds no room is dropped.
	waits chan redlock.Wait
}

// result is the end of the wait for one slot: slot or err is nil.
type result struct {
	slot *Slot
	err  error
}

// waitForSlot returns the first slot that it wins. It has left the queues of the others by then, so
// that the next caller finds nobody in its way.
func (s *Semaphore) waitForSlot(ctx context.Context, o *Options, began time.Time) (*Slot, error) {
	searchCtx, cancel := context.WithCancel(ctx)
	search := &search{
		semaphore: s,
		options:   o,
		began:     began,
		ctx:       searchCtx,
		taken:     make(chan struct{}, s.n),
		results:   make(chan result, s.n),
		waits:     make(chan redlock.Wait, 1),
	}
	defer search.releaseRest() // also if OnWait panics
	defer cancel()
	return search.run()
}

// run waits until a slot is won, a wait fails, or all waits have run out.
func (s *search) run() (*Slot, error) {
	var nested error
	timedOut, mayRemain := false, false
	s.askMore(1)
	for s.pending > 0 {
		select {
		case <-s.taken:
			s.askMore(2)
		case w := <-s.waits:
			s.options.report(w)
		case r := <-s.results:
			s.pending--
			switch {
			case r.err == nil || s.ctx.Err() != nil:
				return r.slot, r.err
			case errors.Is(r.err, redlock.ErrNested):
				nested = r.err
			case errors.Is(r.err, redlock.ErrHeld):
				timedOut = true
				mayRemain = mayRemain || redlock.MayBeHeld(r.err)
			default:
				return nil, r.err
			}
			s.askMore(2) // this slot may have failed without a wait
		}
	}
	if !timedOut {
		return nil, nested
	}
	return nil, s.semaphore.fullError(mayRemain)
}

// askMore begins to wait for the next count slots, or for as many as are left.
func (s *search) askMore(count int) {
	for range min(count, s.semaphore.n-s.asked) {
		index := s.asked
		s.asked++
		s.pending++
		go func() { s.results <- s.acquire(index) }()
	}
}

// acquire waits for one slot.
func (s *search) acquire(index int) result {
	foundTaken := sync.OnceFunc(func() { s.taken <- struct{}{} })
	options := s.options.forSlot()
	if s.options.Wait > 0 {
		// A slot whose turn comes when the time is over is still tried once.
		options.Wait = max(s.options.Wait-time.Since(s.began), time.Millisecond)
	}
	options.OnWait = func(w redlock.Wait) {
		foundTaken()
		if index < s.semaphore.n-1 {
			return // the last slot speaks for all: it is asked for only if most are taken
		}
		select {
		case s.waits <- w:
		default:
		}
	}
	lease, err := s.semaphore.locker.Acquire(s.ctx, s.semaphore.slotName(index), options)
	if err != nil {
		return result{err: err}
	}
	return result{slot: &Slot{Lease: lease, Index: index}}
}

// releaseRest waits for the slots that are still asked for, and releases those that were won.
// s.ctx has ended.
func (s *search) releaseRest() {
	var wg sync.WaitGroup
	for range s.pending {
		r := <-s.results
		if r.slot != nil {
			wg.Go(func() { _ = r.slot.Release(s.ctx) }) // if that fails, the slot is free after its TTL
		}
	}
	wg.Wait()
}
