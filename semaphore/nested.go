package semaphore

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/shared/wait"
)

const (
	// watchInterval is the delay before each round of a deadlockWatch. Most waits are shorter, and cost nothing.
	watchInterval = 500 * time.Millisecond
	// deadlockAfter is how long a deadlockWatch must see the same markers before it reports a deadlock. By then
	// the marker of a dead caller has expired, which takes ZooKeeper up to 8.5 s by default.
	deadlockAfter = 3 * entranceTTL
)

// waitNested is like wait, for a caller that may already hold slots and has no time limit.
func (c *call) waitNested(ctx context.Context) (*redlock.Lease, error) {
	ctx, cancel := context.WithCancel(ctx)
	var (
		wg       sync.WaitGroup
		spare    *redlock.Lease
		deadlock error
	)
	wg.Go(func() {
		w := deadlockWatch{call: c, markers: make([]*redlock.Lease, c.n)}
		defer w.unmarkAll()
		defer cancel()
		spare, deadlock = w.run(ctx)
	})
	stop := func() {
		cancel()
		wg.Wait()
	}
	defer func() { // also if OnWait panics
		stop()
		c.discard(spare)
	}()
	lease, err := c.wait(ctx)
	stop()
	if err != nil && (spare != nil || deadlock != nil) {
		lease, spare, err = spare, nil, deadlock
	}
	return lease, err
}

// deadlockWatch keeps a holder from waiting forever for another slot. One goroutine uses it.
//
// For each slot of the caller it holds a marker, which is a lock whose owner label is the caller's n.
// If all slots are marked, none will be released. Only the caller that has marked slot 0 gives up
// then, so that the others can finish.
//
// A request that fails is repeated in the next round. Reporting an outage is left to the caller's wait.
type deadlockWatch struct {
	*call
	// markers has the lease of each marker that the caller holds, by the index of the slot.
	markers []*redlock.Lease
	// seen is the last result of blockers, which has not changed since seenSince.
	seen      []uint64
	seenSince time.Time
}

// run returns a slot or ErrNested. It returns neither if ctx ends first.
func (w *deadlockWatch) run(ctx context.Context) (*redlock.Lease, error) {
	for round := 0; ; round++ {
		if !wait.Sleep(ctx, watchInterval) {
			return nil, nil
		}
		holdsAny := w.markOwnSlots(ctx)
		if w.markers[0] != nil && w.isDeadlocked(ctx) {
			return nil, w.nestedError()
		}
		slots := w.outlivedSlots(ctx)
		if holdsAny { // the queue would never serve it if the first waiter has a smaller n, and waits for the caller's slot
			slots = append(slots, w.candidates[round%len(w.candidates)])
		}
		for _, i := range slots {
			if !w.isIdle(ctx, w.slotName(i)) {
				continue
			}
			if slot, err := w.acquireSlot(ctx, i, redlock.NoWait, nil); err == nil {
				return slot, nil
			}
		}
	}
}

// isIdle reports whether it is known that no caller holds the lock name or waits for it.
func (w *deadlockWatch) isIdle(ctx context.Context, name string) bool {
	ctx, cancel := context.WithTimeout(ctx, peekTimeout)
	defer cancel()
	st, err := w.locker.Inspect(ctx, name)
	return err == nil && !st.Held && !st.Partial && st.Waiting == 0
}

// outlivedSlots returns the slots that the caller has stopped holding since it began to wait. Its wait
// does not include them, so at the front of the queue it would block the others although a slot is free.
func (w *deadlockWatch) outlivedSlots(ctx context.Context) []int {
	return slices.DeleteFunc(w.slotsToAsk(ctx), func(i int) bool { return slices.Contains(w.candidates, i) })
}

// markOwnSlots brings the markers up to date, because a caller can outlive its slot, and a marker can be
// lost. It reports whether the caller holds a slot.
func (w *deadlockWatch) markOwnSlots(ctx context.Context) (holdsAny bool) {
	for i, name := range w.slotNames() {
		holds := w.locker.Holds(ctx, name) || w.options.Inherited != nil && w.options.Inherited(ctx, name)
		holdsAny = holdsAny || holds
		switch marker := w.markers[i]; {
		case !holds:
			w.discard(marker)
			w.markers[i] = nil
		case marker == nil || marker.Context().Err() != nil:
			options := w.forWaiter(strconv.Itoa(w.n))
			options.Wait = redlock.NoWait // another call under the same slot may have the marker
			w.markers[i], _ = w.acquire(ctx, w.markerName(i), options)
		}
	}
	return holdsAny
}

func (w *deadlockWatch) unmarkAll() {
	wait.Each(w.markers, w.discard)
}

// isDeadlocked reports whether the same waits have blocked all slots for deadlockAfter.
func (w *deadlockWatch) isDeadlocked(ctx context.Context) bool {
	began := time.Now()
	if found := w.blockers(ctx); !slices.Equal(found, w.seen) {
		w.seen, w.seenSince = found, time.Now()
	}
	return w.seen != nil && began.Sub(w.seenSince) >= deadlockAfter
}

// blockers returns the tokens of the markers of all slots, or nil if a slot has no marker. That includes
// the additional slots that a holder with a larger n waits for.
func (w *deadlockWatch) blockers(ctx context.Context) []uint64 {
	var tokens []uint64
	for i, n := 0, w.n; i < n; i++ {
		st, err := w.locker.Inspect(ctx, w.markerName(i))
		if err != nil || !st.Held {
			return nil
		}
		if theirs, err := strconv.Atoi(st.Owner); err == nil {
			n = max(n, theirs)
		}
		tokens = append(tokens, uint64(st.Token))
	}
	return tokens
}

func (c *call) nestedError() error {
	return c.failure(fmt.Errorf("the holder of every slot waits for another, and %w", redlock.ErrNested))
}
