package semaphore

import (
	"context"
	"sync"
	"time"

	"example.com/redlock"
)

// search asks for several slots at once, each in a goroutine of its own. It begins with one, and
// asks for two more whenever one turns out to be taken. So it reaches all n after log n round
// trips, and rarely wins extra slots that it must release.
//
// Only the caller's goroutine writes the fields.
type search struct {
	call  *call
	slots []int
	// wait returns the Wait for a slot that is asked for now.
	wait func() time.Duration
	// ctx ends when the search is over.
	ctx context.Context

	// asked counts the slots that have been asked for, which are the first ones.
	asked int
	// pending counts those whose result has not been received.
	pending int
	// taken receives once for each slot that has to be waited for. Its buffer fits all slots.
	taken chan struct{}
	// results receives once for each slot that was asked for. Its buffer fits all slots.
	results chan result
	// waits has the reports for onWait. A report is dropped if the channel is full.
	waits chan redlock.Wait
}

// result is the outcome of the wait for one slot. Either lease or err is nil.
type result struct {
	lease *redlock.Lease
	err   error
}

// firstOf returns the first of these slots that it wins. It leaves the other slots' queues before it
// returns, so that it does not block the next caller.
func (c *call) firstOf(ctx context.Context, slots []int, wait func() time.Duration, onWait func(redlock.Wait)) (*redlock.Lease, error) {
	ctx, cancel := context.WithCancel(ctx)
	s := &search{
		call:    c,
		slots:   slots,
		wait:    wait,
		ctx:     ctx,
		taken:   make(chan struct{}, len(slots)),
		results: make(chan result, len(slots)),
		waits:   make(chan redlock.Wait, 1),
	}
	defer s.releaseRest() // also if onWait panics
	defer cancel()
	return s.run(onWait)
}

// run waits until a slot is won, a wait fails, or all waits have timed out.
func (s *search) run(onWait func(redlock.Wait)) (*redlock.Lease, error) {
	s.askMore(1)
	for s.pending > 0 {
		select {
		case <-s.taken:
			s.askMore(2)
		case w := <-s.waits:
			onWait(w)
		case r := <-s.results:
			s.pending--
			if !isRefusal(s.ctx, r.err) {
				return r.lease, r.err
			}
			s.askMore(2) // this slot may have failed without a wait
		}
	}
	return nil, s.call.fullError()
}

// askMore begins to wait for the next count slots, or for as many as are left.
func (s *search) askMore(count int) {
	for range min(count, len(s.slots)-s.asked) {
		i := s.asked
		s.asked++
		s.pending++
		go func() { s.results <- s.acquire(i) }()
	}
}

// acquire waits for slots[i].
func (s *search) acquire(i int) result {
	foundTaken := sync.OnceFunc(func() { s.taken <- struct{}{} })
	lease, err := s.call.acquireSlot(s.ctx, s.slots[i], s.wait(), func(w redlock.Wait) {
		foundTaken()
		if i < len(s.slots)-1 {
			return // only the last slot reports, because it is requested only if most are taken
		}
		select {
		case s.waits <- w:
		default:
		}
	})
	return result{lease, err}
}

// releaseRest waits for the pending requests, and releases any slots that they won. s.ctx has ended.
func (s *search) releaseRest() {
	var wg sync.WaitGroup
	for range s.pending {
		if r := <-s.results; r.lease != nil {
			wg.Go(func() { s.call.discard(r.lease) })
		}
	}
	wg.Wait()
}
