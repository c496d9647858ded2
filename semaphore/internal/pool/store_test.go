package pool

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/shared/contract"
)

// nearby is the round trip to a store that is not busy.
const nearby = 2 * time.Millisecond

// store answers the peeks of pools. Tests play the callers and the other Lockers by changing its state.
type store struct {
	mu        sync.Mutex
	view      contract.PeekResult
	roundTrip time.Duration
}

// newStore returns a store whose n slots are all taken.
func newStore(t *testing.T, n int) *store {
	t.Cleanup(func() { time.Sleep(stopPeekingAfter) }) // lets the last peeks end
	return &store{view: contract.PeekResult{Slots: make([]contract.SlotState, n)}, roundTrip: nearby}
}

// newPool returns the Pool of a Locker that has rivals, because its first try has just been refused.
func (s *store) newPool() *Pool {
	p := New(len(s.view.Slots), s.peek)
	p.Refused(0)
	return p
}

func (s *store) peek() (contract.PeekResult, error) {
	s.mu.Lock()
	view, roundTrip := s.view, s.roundTrip
	view.Slots = slices.Clone(view.Slots)
	s.mu.Unlock()
	time.Sleep(roundTrip)
	return view, nil
}

func (s *store) change(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func (s *store) setAll(to contract.SlotState) {
	s.change(func() { s.view.Slots = slices.Repeat([]contract.SlotState{to}, len(s.view.Slots)) })
}

// acquire tries a slot and tells p the result. It returns nil if the slot is taken.
func (s *store) acquire(p *Pool, slot int) (release func()) {
	var was contract.SlotState
	s.change(func() { was, s.view.Slots[slot] = s.view.Slots[slot], contract.SlotTaken })
	if was != contract.SlotFree {
		p.Refused(slot)
		return nil
	}
	return s.hold(p, slot)
}

// hold passes a taken slot to p, as the store does for the first caller in that slot's queue.
func (s *store) hold(p *Pool, slot int) (release func()) {
	released := p.Won(slot)
	return func() {
		s.change(func() { s.view.Slots[slot] = contract.SlotFree })
		released(true)
	}
}

// refresh waits until p has seen the store's current state.
func refresh(t *testing.T, p *Pool) { p.NextPeek().Wait(t.Context()) }

// join adds count waiters, which leave at the end of the test unless they have left before.
func join(t *testing.T, p *Pool, count int) (waiters []*Waiter) {
	for range count {
		w := p.Join()
		t.Cleanup(func() { w.Leave() })
		waiters = append(waiters, w)
	}
	synctest.Wait()
	return waiters
}
