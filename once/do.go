package once

import (
	"cmp"
	"context"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/shared/lockerr"
)

// Options configures a call of [Get] or [Do]. The zero value or nil selects the defaults.
type Options struct {
	// Wait limits how long the call waits for other callers and for the store, but does not limit the
	// work. Even a short wait lasts until the store has answered once or timed out, which can take
	// seconds. The default, 0, waits until ctx is done. With redlock.NoWait, the call returns
	// redlock.ErrHeld if another caller is doing the work.
	Wait time.Duration
	// TTL is how long the other callers have to wait if this process dies during the work. The default is
	// the Locker's TTL.
	TTL time.Duration
	// Timeout limits the load function of Get, which no caller's context can cancel. The default is one
	// minute. Do refuses a Timeout, because ctx limits its work.
	Timeout time.Duration
}

// Do calls work, unless done reports that the result exists. It returns nil only if done has reported
// true or work has succeeded, and ran says whether it has called work. A nil o selects the default options.
//
// The work belongs to one caller, and ends with that caller's context. To serve requests, which may be
// cancelled at any time, use [Get] instead.
//
// Do first calls done, and does not contact the store if the result exists. Otherwise one caller acquires
// the named lock, calls done again, and runs work as [redlock.Locker.Do] would. The others wait, and then
// call their own done. Both functions run on the caller's goroutine.
//
// done is called several times, and other callers may be waiting meanwhile, so keep it quick. It must see
// what work has stored as soon as work has returned, so it must not read from a replica.
//
// Work that fails halfway is run again by the next caller, so give each step of a migration its own
// transaction, which also records that the step is done.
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
	if done == nil || work == nil {
		return false, lockerr.BadOption("done or work for %q is nil", name)
	}
	if o.Timeout != 0 {
		return false, lockerr.BadOption("a timeout is only for once.Get: give once.Do a context with a deadline")
	}
	c := &call{key: key{lock: lock{lk, name}, ttl: o.TTL}, done: done, work: work}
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
