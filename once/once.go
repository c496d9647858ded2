// Package once lets one caller do a piece of work while all others wait for its result, across processes
// and hosts. Use it to fill a cache, refresh a token, or migrate a database at start-up.
//
// The result lives wherever the work puts it, and the caller supplies a function that looks for it. The
// package remembers nothing, so the work runs again as soon as the result is missing. To run a job once
// per period and have the other hosts skip it, use package every.
//
// # How callers wait
//
// Of the callers that share a Locker, a name and a TTL, one at a time goes to the store, and the others
// wait inside the process. That caller tries the lock. If the lock is held, it waits for a shared lease,
// which all processes get at the same moment when the worker releases the lock.
//
// If there is still no result, for example because the work has failed, the caller joins the queue for
// the exclusive lock. The waiting processes then take the lock in turn, which is slower.
//
// Of the callers that wait together, the one with the latest deadline gets the exclusive lease, because it
// is the most likely to finish the work. Lease.Context may therefore have the values of another caller.
//
// # Events
//
// For a caller that goes to the store, the Locker's [redlock.Observer] sees one wait, followed by an
// exclusive lease or a brief shared lease. It sees a second wait if that caller joins the queue for the
// exclusive lock. Only this second wait can make the Locker report an overloaded lock. A caller that waits
// inside the process is seen only if its own context or Wait ends, which counts as a failed acquisition.
package once

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
)

// Options configures a call of [Do]. The zero value or nil selects the defaults.
type Options struct {
	// Wait limits how long the call waits for other callers and for the store, but does not limit the
	// work. Even a short wait lasts until the store has answered once or timed out, which can take
	// seconds. The default, 0, waits until ctx is done. With redlock.NoWait, each caller that finds no
	// result sends its own try to the store.
	Wait time.Duration
	// TTL is how long the other callers have to wait if this process dies during the work. The default is
	// the Locker's TTL.
	TTL time.Duration
}

// Do calls work, unless done reports that the result exists. It returns nil only if done has reported
// true or work has succeeded, and ran says whether it has called work. A nil o selects the default options.
//
// Do first calls done, and does not contact the store if the result exists. Otherwise one caller acquires
// the named lock, calls done again, and runs work as [redlock.Locker.Do] would. The others wait, and then
// call their own done. Both functions run on the caller's goroutine.
//
// done is called several times, and other callers may be waiting meanwhile, so keep it quick. It must see
// what work has stored as soon as work has returned, so it must not read from a replica.
//
// An error or panic in done or work, and the end of ctx, affect only this call. Another caller then takes
// over, as it does when the worker's process has died and its lease has expired.
//
// A call that stops waiting returns the errors of [redlock.Locker.Acquire], such as redlock.ErrHeld if
// another caller is still working. In an outage, callers that wait together share one
// redlock.ErrNoQuorum, so a call may fail after as little as half the Locker's ConnectWait, or after
// about twice that setting. A call for the same name from inside work returns
// redlock.ErrNested.
func Do(ctx context.Context, lk *redlock.Locker, name string, o *Options,
	done func(context.Context) (bool, error), work func(context.Context, *redlock.Lease) error) (ran bool, err error) {
	o = cmp.Or(o, &Options{})
	c := &call{key: key{lk, name, o.TTL}, done: done, work: work}
	if err := c.check(ctx, o.Wait); err != nil {
		return false, err
	}
	if err := c.look(ctx); err != nil || c.found {
		return false, err
	}
	if o.Wait == redlock.NoWait {
		err = lk.Do(ctx, name, &redlock.AcquireOptions{TTL: o.TTL, Wait: redlock.NoWait}, c.workUnlessDone)
	} else {
		for l, again := newLimits(ctx, o.Wait), true; again; {
			again, err = c.waitInGroup(ctx, l)
		}
	}
	if c.found {
		return false, nil // even if the lease was lost meanwhile
	}
	return c.ran, err
}

// call is one call of Do. Only the caller's goroutine uses it.
type call struct {
	key
	done func(context.Context) (bool, error)
	work func(context.Context, *redlock.Lease) error

	// member is nil until the call joins a group.
	member *member
	// shares is set once the call waits for a shared lease.
	shares bool
	// found is set once done has reported true, and ran once work has been called.
	found, ran bool
}

// check rejects bad arguments and nested calls. The Locker checks the name and the TTL before it contacts the store.
func (c *call) check(ctx context.Context, wait time.Duration) error {
	if c.done == nil || c.work == nil {
		return backend.BadOption("done or work for %q is nil", c.name)
	}
	if wait < 0 && wait != redlock.NoWait {
		return backend.BadOption("wait %v is negative", wait)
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
