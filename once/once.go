// Package once lets one caller do a piece of work while all others wait for its result, across processes
// and hosts. Use it to fill a cache, refresh a token, or migrate a database at start-up.
//
// The result lives wherever the work puts it, and the caller supplies a function that looks for it. The
// package remembers nothing, so the work runs again as soon as the result is missing. To run a job once
// per period and have the other hosts skip it, use package every.
//
// # How callers wait
//
// Of the callers that share a Locker and a name, one at a time goes to the store, and the others wait
// inside the process. That caller tries the lock. If the lock is held, it waits for a shared lease, which
// all processes get at the same moment when the worker releases the lock. If there is still no result, it
// joins the queue for the exclusive lock. After a failure, the processes therefore learn of the next
// worker's result one after another.
//
// Behind a proxy that makes waiters poll, such as twemproxy, processes notice a release only at their next
// poll. With plain keys the same is true if the holder uses another library.
//
// # Events
//
// For a caller that goes to the store, the Observer sees one wait, followed by an exclusive lease or a
// brief shared lease. It sees a second wait if that caller joins the queue for the exclusive lock. Only
// this second wait can count toward an overload. A caller that waits inside the process causes no event,
// unless its context ends, which is reported as a failed acquisition.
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
	// Wait limits how long the call waits for other callers and for the store, as
	// redlock.AcquireOptions.Wait does. It does not limit the work. It is a duration or redlock.NoWait.
	// The default, 0, waits until ctx is done.
	Wait time.Duration
	// TTL is how long the other callers have to wait if this process dies during the work. The default is
	// the Locker's TTL.
	TTL time.Duration
}

// Do returns once done has reported true, or this call's work has succeeded. It reports whether it has
// called work, which may have failed. A nil o selects the default options.
//
// Do first calls done, and does not contact the store if the result exists. Otherwise one caller acquires
// the named lock, calls done again, and runs work as [redlock.Locker.Do] would. The others wait, and then
// call their own done. Because done is called several times, with and without the lock, it should be
// quick. It must see what work has stored as soon as work has returned, so it must not read from a replica.
//
// An error or panic in done or work, and the end of ctx, affect only this call. Another caller then takes
// over, as it does when the worker's process has died and its lease has expired.
//
// A call that stops waiting returns the errors of [redlock.Locker.Acquire], such as redlock.ErrHeld behind
// a worker, or redlock.ErrNoQuorum during an outage. When the store fails for one caller, the callers that
// wait behind it in the process get the same error. A call for the same name from inside work returns
// redlock.ErrNested.
func Do(ctx context.Context, lk *redlock.Locker, name string, o *Options,
	done func(context.Context) (bool, error), work func(context.Context, *redlock.Lease) error) (ran bool, err error) {
	c := &call{lock: lock{lk, name}, options: *cmp.Or(o, &Options{}), done: done, work: work}
	if err := c.check(ctx); err != nil {
		return false, err
	}
	if err := c.look(ctx); err != nil || c.found {
		return false, err
	}
	if c.options.Wait == redlock.NoWait {
		err = lk.Do(ctx, name, &redlock.AcquireOptions{TTL: c.options.TTL, Wait: redlock.NoWait}, c.workUnlessDone)
	} else {
		err = c.wait(ctx)
	}
	if c.found {
		return false, nil // even if the lease was lost meanwhile
	}
	return c.ran, err
}

// lock identifies a lock within this process.
type lock struct {
	locker *redlock.Locker
	name   string
}

// call is one call of Do. Only the caller's goroutine uses it.
type call struct {
	lock
	options Options
	done    func(context.Context) (bool, error)
	work    func(context.Context, *redlock.Lease) error

	// waitEnd is when Options.Wait runs out.
	waitEnd time.Time
	// member is nil until the call joins a group.
	member *member
	// shares is set once the call waits for a shared lease.
	shares bool
	// found is set once done has reported true, and ran once work has been called.
	found, ran bool
}

// check rejects bad options, which the Locker would see only if this caller went to the store, and nested calls.
func (c *call) check(ctx context.Context) error {
	if c.done == nil || c.work == nil {
		return backend.BadOption("done or work for %q is nil", c.name)
	}
	if wait := c.options.Wait; wait < 0 && wait != redlock.NoWait {
		return backend.BadOption("wait %v is negative", wait)
	}
	if ttl := c.options.TTL; ttl != 0 {
		if limits := c.locker.Limits(); ttl < limits.MinTTL || ttl > limits.MaxTTL {
			return backend.BadOption("TTL %v is not between %v and %v", ttl, limits.MinTTL, limits.MaxTTL)
		}
	}
	if outer, ok := ctx.Value(c.lock).(*member); ok && outer.leads() || c.locker.Holds(ctx, c.name) {
		return fmt.Errorf("redlock: acquire %q: %w", c.name, redlock.ErrNested)
	}
	return nil
}

// look calls done. If the result exists, it wakes the callers that wait for this one.
func (c *call) look(ctx context.Context) error {
	found, err := c.done(ctx)
	c.found = found && err == nil
	if c.found && c.member != nil {
		c.member.dismiss(nil)
	}
	return err
}

// workUnlessDone runs under the exclusive lock.
func (c *call) workUnlessDone(ctx context.Context, l *redlock.Lease) error {
	if err := c.look(ctx); err != nil || c.found {
		return err
	}
	if l.Context().Err() != nil { // done has outlasted the lease
		return context.Cause(l.Context())
	}
	c.ran = true
	return c.work(ctx, l)
}
