package semaphore

import (
	"context"
	"errors"
	"time"

	"example.com/redlock"
)

const (
	// entranceTTL is how long a first waiter that has died keeps the entrance. Safety does not
	// depend on the entrance, so its TTL can be much shorter than a slot's.
	entranceTTL = 3 * time.Second
	// arrivalSlots is how many slots a caller looks at before it joins the queue. A longer look would
	// let more of the later callers get there first.
	arrivalSlots = 32
	// idleTimeout bounds isIdle, which only decides about a shortcut.
	idleTimeout = time.Second
	// overtime is how long tries may continue after Options.Wait, so that a short wait finds a free slot.
	overtime = 2 * time.Second
)

// wait takes a free slot if no other caller waits, and otherwise waits for its turn.
func (c *call) wait(ctx context.Context) (*redlock.Lease, error) {
	lease, err := c.tryOnArrival(ctx)
	if err != errInterrupted && !isRefusal(ctx, err) {
		return lease, err
	}
	lease, err = c.queue(ctx)
	switch {
	case isRefusal(ctx, err):
		return c.tryLast(ctx, err)
	case err != nil || lease.Name() != c.entranceName():
		return lease, err
	}
	// The entrance only keeps the order, so its loss is no failure.
	defer c.discard(lease)
	return c.firstOf(ctx, c.candidates, c.waitLeft, c.options.report)
}

// tryOnArrival tries some slots. It returns errInterrupted unless it knows that no other caller waits.
// It checks that beside the tries, so that a free slot and an outage are both found without delay.
func (c *call) tryOnArrival(ctx context.Context) (*redlock.Lease, error) {
	tries := c.newTries(ctx, c.began.Add(max(c.options.Wait, idleTimeout)))
	defer tries.interrupt()
	queueIsEmpty := make(chan bool, 1)
	go func() {
		if c.locker.Limits().SessionPerTTL {
			<-c.asked // any earlier, the check would open a session of its own
		}
		empty := c.isIdle(tries.ctx, c.entranceName())
		if !empty {
			tries.interrupt()
		}
		queueIsEmpty <- empty
	}()
	lease, err := tries.run(ctx, c.candidates[:min(arrivalSlots, len(c.candidates))])
	if err == nil && !<-queueIsEmpty {
		c.discard(lease)
		return nil, errInterrupted
	}
	return lease, err
}

// isIdle reports whether it is known that no caller holds the lock name or waits for it.
func (c *call) isIdle(ctx context.Context, name string) bool {
	ctx, cancel := context.WithTimeout(ctx, idleTimeout)
	defer cancel()
	st, err := c.locker.Inspect(ctx, name)
	return err == nil && !st.Held && !st.Partial && st.Waiting == 0
}

// tryLast ends the call of a waiter whose time ran out in the queue, with the error refusal. A slot
// may be free all the same, for example if the first waiter has a smaller n.
func (c *call) tryLast(ctx context.Context, refusal error) (*redlock.Lease, error) {
	if failed, ok := errors.AsType[*redlock.QuorumError](refusal); ok && failed.MayRemain {
		c.mayRemain.Store(true)
		if len(failed.Votes) == 1 { // the only server has just failed to answer
			return nil, c.fullError()
		}
	}
	tries := c.newTries(ctx, c.began.Add(c.options.Wait).Add(overtime))
	defer tries.interrupt()
	lease, err := tries.run(ctx, c.candidates)
	if err == errInterrupted {
		return nil, c.fullError()
	}
	return lease, err
}

// queue waits in the queue. It returns the lease of the entrance, or of a slot that the caller's scout has won.
func (c *call) queue(ctx context.Context) (*redlock.Lease, error) {
	if c.n <= maxSerial {
		return c.acquireEntrance(ctx, nil)
	}
	ctx, leave := context.WithCancel(ctx)
	scout := c.startScout(ctx, leave)
	defer func() { c.discard(scout.stop()) }() // in case OnWait panics
	entrance, err := c.acquireEntrance(ctx, scout.setPosition)
	if slot := scout.stop(); slot != nil {
		c.discard(entrance)
		return slot, nil
	}
	return entrance, err
}

// acquireEntrance waits for the entrance. It tells onPosition, which may be nil, how many callers are ahead, or -1.
func (c *call) acquireEntrance(ctx context.Context, onPosition func(int)) (*redlock.Lease, error) {
	options := c.forWaiter(c.options.Owner)
	if c.locker.Limits().SessionPerTTL {
		// Servers limit their connections, and a dead waiter stays in the slots' queues for this long anyway.
		options.TTL = c.options.TTL
	}
	if onPosition != nil || c.options.OnWait != nil { // on Redis, an OnWait costs a request each second
		options.OnWait = func(w redlock.Wait) {
			if w.Position >= 0 {
				w.Position++ // the holder of the entrance waits, too
			}
			if onPosition != nil {
				onPosition(w.Position)
			}
			c.options.report(w)
		}
	}
	for {
		options.Wait = c.waitLeft()
		entrance, err := c.acquire(ctx, c.entranceName(), options)
		// With so short a TTL, a store may drop the place during a pause that the caller's own TTL allows for.
		if !errors.Is(err, redlock.ErrLost) || ctx.Err() != nil || options.Wait == shortestWait {
			return entrance, err
		}
	}
}

// shortestWait is the wait for a lock whose turn comes when the time is over. It is still tried once.
const shortestWait = time.Millisecond

// waitLeft returns the Wait for a lock that is asked for now.
func (c *call) waitLeft() time.Duration {
	if c.options.Wait == 0 {
		return 0
	}
	return max(c.options.Wait-time.Since(c.began), shortestWait)
}

// noWait takes the place of waitLeft in a try.
func noWait() time.Duration { return redlock.NoWait }
