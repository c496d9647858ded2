package semaphore

import (
	"context"
	"math"
	"time"

	"example.com/redlock"
)

const (
	// maxStrict is the largest n for which waiters have no scouts, and are served strictly in order.
	maxStrict = 16
	// minSpeed is the speed of a queue below which the entrance keeps up. A single step does not reach it.
	minSpeed = 1.2
	// lookAhead is about how many seconds before its turn a waiter begins to try slots. It allows
	// for positions that are out of date: the stores report them about once a second.
	lookAhead = 3
	// slotsPerScout bounds the number of waiters that try slots, and so how many one of them can pass.
	slotsPerScout = 4
	// scoutFor is how long the tries continue after the queue has last moved.
	scoutFor = 2 * time.Second
	// sweepTime, multiplied by a waiter's position, is the least time in which it tries all slots.
	// That favours the earlier waiters, and bounds the load on a store that is near.
	sweepTime = 250 * time.Millisecond
)

// scout tries slots for a caller in the queue whose turn is about to come.
//
// The entrance admits one caller in several round trips, which is too slow to keep many slots busy.
// A try cannot take a slot that the first waiter is waiting for, so scouts only get the slots that
// the entrance is behind with. While the queue stands still, they send nothing.
type scout struct {
	call *call
	// leave ends the scout, and the caller's wait for the entrance.
	leave func()
	// due receives the position whenever the caller's turn is near.
	due chan int
	// won has room for the slot. It is closed when the scout has ended.
	won chan *redlock.Lease

	// Only the caller's goroutine uses the fields below.

	position   int
	reportedAt time.Time
	// speed is about how many places the caller has advanced in the last second. Earlier advances fade.
	speed float64
}

// startScout starts a scout that runs until leave has cancelled ctx.
func (c *call) startScout(ctx context.Context, leave func()) *scout {
	s := &scout{call: c, leave: leave, due: make(chan int, 1), won: make(chan *redlock.Lease, 1)}
	go func() {
		defer close(s.won)
		if slot := s.find(ctx); slot != nil {
			s.won <- slot
			leave()
		}
	}()
	return s
}

// stop ends the scout. The first call returns the slot that it has won, if any.
func (s *scout) stop() *redlock.Lease {
	s.leave()
	return <-s.won
}

// setPosition records how many callers are ahead.
func (s *scout) setPosition(position int) {
	advance := max(s.position-position, 0)
	s.speed = s.speed*math.Exp(-time.Since(s.reportedAt).Seconds()) + float64(advance)
	s.position = position
	s.reportedAt = time.Now()
	near := min(int(lookAhead*s.speed), s.call.n/slotsPerScout)
	if advance > 0 && s.speed >= minSpeed && position <= near {
		select {
		case s.due <- position:
		default:
		}
	}
}

// find returns a slot, or nil when ctx ends.
func (s *scout) find(ctx context.Context) *redlock.Lease {
	var (
		names    = s.call.candidates
		interval time.Duration
		until    time.Time
		next     <-chan time.Time
	)
	for i := 1; ; i++ { // slot 0 comes last, because the first waiter begins there
		select {
		case position := <-s.due:
			interval = sweepTime * time.Duration(position) / time.Duration(s.call.n)
			until = time.Now().Add(scoutFor)
		case <-next:
		case <-ctx.Done():
			return nil
		}
		next = time.After(interval)
		// On most stores an inspection costs much less than a try that fails.
		if name := names[i%len(names)]; s.call.isIdle(ctx, name) {
			// Errors are left to the wait in the queue, which meets them too.
			if slot, err := s.call.acquireSlot(ctx, name, redlock.NoWait, nil); err == nil {
				return slot
			}
		}
		if time.Now().After(until) {
			next = nil
		}
	}
}
