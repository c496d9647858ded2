package semaphore

import (
	"context"
	"slices"
	"sync/atomic"

	"example.com/redlock"
)

const (
	// maxSerial is the largest n for which waiters have no scouts, and all pass through the entrance.
	maxSerial = 16
	// lookAhead says when a waiter's turn is near: if fewer than this many advances like its last one
	// would bring it to the front. The stores report a position about once a second.
	lookAhead = 2
)

// scout takes a slot for a caller in the queue, once there are also enough for all callers ahead.
// The entrance alone admits one caller in several round trips, which cannot keep many slots busy.
type scout struct {
	call   *call
	survey *survey
	// leave ends the scout, and the caller's wait for the entrance.
	leave func()
	// tally belongs to the latest position. It is nil while that is unknown.
	tally atomic.Pointer[tally]
	// offers receives the slots to try. It has no buffer, in which an offer would grow old.
	offers chan []string
	// won has room for the slot. It is closed when the scout has ended.
	won chan *redlock.Lease
}

// startScout starts a scout that runs until leave has cancelled ctx.
func (c *call) startScout(ctx context.Context, leave func()) *scout {
	s := &scout{call: c, leave: leave, offers: make(chan []string), won: make(chan *redlock.Lease, 1)}
	s.survey = joinSurvey(*c.Semaphore, s)
	go func() {
		defer close(s.won)
		defer s.survey.leave(s)
		for {
			select {
			case names := <-s.offers:
				if slot := s.try(ctx, names); slot != nil {
					s.won <- slot
					leave()
					return
				}
			case <-ctx.Done():
				return
			}
		}
	}()
	return s
}

// stop ends the scout. The first call returns the slot that it has won, if any.
func (s *scout) stop() *redlock.Lease {
	s.leave()
	return <-s.won
}

// setPosition records how many callers are ahead, or -1 if the caller has no place in the queue.
// It asks for a count only if the caller's turn is near, so a queue that stands still causes none.
func (s *scout) setPosition(ahead int) {
	if ahead < 0 {
		s.tally.Store(nil)
		return
	}
	last := s.tally.Swap(&tally{ahead: ahead, seen: make(map[string]bool)})
	if last != nil && ahead < min(lookAhead*(last.ahead-ahead), s.call.n) {
		s.survey.request()
	}
}

// try returns one of the named slots, or nil. Errors are left to the wait in the queue, which meets them too.
func (s *scout) try(ctx context.Context, names []string) *redlock.Lease {
	// A try would wait out an outage, after which the count means nothing.
	ctx, cancel := context.WithTimeout(ctx, entranceTTL)
	defer cancel()
	slot, _ := s.call.tryEach(ctx, names, func(redlock.Wait) {})
	return slot
}

// tally counts the slots that were seen free after a waiter had learnt its position.
//
// If they outnumber the callers ahead, the waiter may take a slot. Each of them is still free, or has
// gone to a caller ahead, or to a later waiter whose own tally left enough for this one. A position
// that is out of date is too high, and a slot that is held for a moment is missed or counted once.
// So both can only delay the waiter. No slot is set aside for callers that bypass the queue, as a try does.
type tally struct {
	ahead int
	// Only the survey's goroutine uses seen.
	seen map[string]bool
}

// add records the slots that are free now. If the waiter may take one, it returns them, beginning
// with the first that the callers ahead leave over, so that waiters rarely try the same slot.
func (t *tally) add(free []string) []string {
	for _, name := range free {
		t.seen[name] = true
	}
	spare := min(len(t.seen)-t.ahead, len(free))
	if spare <= 0 {
		return nil
	}
	own := len(free) - spare
	return slices.Concat(free[own:], free[:own])
}
