package once

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/shared/lockerr"
)

// call is one call of Do or Get, or a flight. Only its own goroutine uses it.
type call struct {
	key
	done func(context.Context) (bool, error)
	work func(context.Context, *redlock.Lease) error

	// member is nil until the call joins a group.
	member *member
	// relay is the context of the latest acquisition.
	relay *relay
	// shares is set if that acquisition is for a shared lease.
	shares bool
	// found is set once done has reported true, and ran once work has been called.
	found, ran bool
}

// check rejects bad arguments and nested calls. The Locker checks the name and the TTL before it contacts the store.
func (c *call) check(ctx context.Context, wait time.Duration) error {
	if wait < 0 && wait != redlock.NoWait {
		return lockerr.BadOption("wait %v is negative", wait)
	}
	if outer, ok := ctx.Value(c.key).(*member); ok && outer.leads() || c.locker.Holds(ctx, c.name) {
		return fmt.Errorf("redlock: acquire %q: %w", c.name, redlock.ErrNested)
	}
	return nil
}

// look calls done. If the result exists, it wakes the callers that wait for this one.
func (c *call) look(ctx context.Context) error {
	found, err := c.done(ctx)
	c.found = found && err == nil
	if c.found && c.member != nil {
		c.member.dismiss(nil, 0)
	}
	return err
}

// workUnlessDone runs under the exclusive lock.
func (c *call) workUnlessDone(ctx context.Context, l *redlock.Lease) error {
	if err := c.look(ctx); err != nil || c.found {
		return err
	}
	if err := cmp.Or(context.Cause(l.Context()), ctx.Err()); err != nil { // either may have ended while done ran
		return err
	}
	c.ran = true
	return c.work(ctx, l)
}
