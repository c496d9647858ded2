package once

import (
	"cmp"
	"context"
	"reflect"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/hidden"
	"example.com/redlock/internal/shared/lockerr"
)

const defaultTimeout = time.Minute

// Get returns the value that look finds, or else the value that load creates under the named lock. load must store
// the value where look finds it, because Get remembers nothing. A nil o selects the default options.
//
// Get first calls look, and does not contact the store if it finds the value. Otherwise the callers that have
// the same Locker, name, TTL and type T share one load, and all get its value or its error. Other processes wait
// for the lock, and then look again. If load has failed, each waiting process in turn calls its own load.
//
// Because callers get each other's results, the name must contain everything that the value depends on, such as the
// user or the language. They also share the value itself, so do not modify a map, a slice or what a pointer refers to.
//
// The first of these callers supplies the Timeout, look and load for all of them. The two functions run on another
// goroutine, perhaps after that caller has returned, so they must not use its transaction or its http.ResponseWriter.
// They see the values of its context, including which locks it holds. An error or panic of that look also reaches
// all callers. look is called several times, so keep it quick. It must see what load has stored as soon as load has
// returned, so it must not read from a replica.
//
// Once load has begun, no caller can cancel it. Its context ends with the lease, with [redlock.Locker.Close], or
// after Options.Timeout, which gives an error that matches [context.DeadlineExceeded]. The lock stays held until
// load returns. If this process knows by then that the lease is lost, the callers get redlock.ErrLost instead of the value.
//
// ctx and Options.Wait limit only this caller's wait, which ends with the errors that [Do] describes. Once this
// process has the lock, the caller that has waited longest waits for load regardless of its Wait, so use ctx for a
// firm limit. If ctx ends while this process loads, the error does not match redlock.ErrHeld. If all callers leave
// before load begins, the wait for the lock ends too.
//
// If load calls Get with its context, and loads of this process would then wait for each other in a cycle, that call
// returns redlock.ErrNested. A cycle across processes ends with the Timeout. If load panics, Get logs the stack,
// and panics with the same value in each caller that is still waiting.
func Get[T any](ctx context.Context, lk *redlock.Locker, name string, o *Options,
	look func(context.Context) (T, bool, error), load func(context.Context, *redlock.Lease) (T, error)) (T, error) {
	var none, value T
	o = cmp.Or(o, &Options{})
	if look == nil || load == nil {
		return none, lockerr.BadOption("look or load for %q is nil", name)
	}
	if o.Timeout < 0 {
		return none, lockerr.BadOption("timeout %v is negative", o.Timeout)
	}
	c := &call{key: key{lock{lk, name}, o.TTL, reflect.TypeFor[T]()}}
	c.done = func(ctx context.Context) (found bool, err error) {
		value, found, err = look(ctx)
		return found, err
	}
	if err := c.check(ctx, o.Wait); err != nil {
		return none, err
	}
	if err := c.look(ctx); err != nil {
		return none, err
	}
	if c.found {
		return value, nil
	}
	shared, err := c.awaitOutcome(ctx, newLimits(ctx, o.Wait), source{
		look:    func(ctx context.Context) (any, bool, error) { return look(ctx) },
		load:    func(ctx context.Context, l *redlock.Lease) (any, error) { return load(ctx, l) },
		timeout: cmp.Or(o.Timeout, defaultTimeout),
	})
	switch {
	case c.found:
		return value, nil
	case err != nil:
		return none, err
	case shared.panicked != nil:
		panic(shared.panicked)
	case shared.err != nil:
		return none, shared.err
	}
	value, _ = shared.value.(T) // fails only for a nil interface
	return value, nil
}

// awaitOutcome follows flights until one has an outcome, the caller has found the value itself, or its wait has failed.
func (c *call) awaitOutcome(ctx context.Context, l limits, s source) (shared *outcome, err error) {
	stop, isCycle := noteWait(ctx, c.lock)
	if isCycle {
		return nil, cycleError(c.name)
	}
	defer stop()
	for shared == nil && err == nil && !c.found {
		shared, err = c.followFlight(ctx, l, s)
	}
	return shared, err
}

// followFlight waits for one flight, and starts it from s if there is none.
func (c *call) followFlight(ctx context.Context, l limits, s source) (*outcome, error) {
	if ctx.Err() != nil {
		// A new flight would send requests that no caller needs. An empty group means that no obstacle is known.
		c.member = cmp.Or(c.member, &member{group: &group{key: c.key}})
		return nil, c.giveUp(ctx, ctx, 0)
	}
	joined := time.Now()
	m, first := follow(ctx, c.key, l, s)
	c.member = m
	waitCtx, stop := m.limitWait(ctx)
	defer stop()
	if !m.await(waitCtx) {
		return nil, c.giveUp(ctx, waitCtx, time.Since(joined))
	}
	if !first { // the flight's own events have the first caller's context
		hidden.Followed(c.locker, ctx, c.name, time.Since(joined), m.failure)
	}
	if m.outcome == nil { // the flight has failed to acquire the lock
		return nil, cmp.Or(c.lookAgain(ctx), m.failure)
	}
	if m.outcome.released != nil {
		select {
		case <-m.outcome.released:
		case <-waitCtx.Done():
		}
	}
	return m.outcome, nil
}

// giveUp returns the error of a caller whose waitCtx has ended. It still calls acquire. Our backends send nothing
// for such a context, but their error reports any outage that they know of.
func (c *call) giveUp(ctx, waitCtx context.Context, waited time.Duration) error {
	l, err := c.acquire(ctx, waitCtx, waited, c.queue)
	if err == nil {
		_ = l.Release(ctx) // nothing relies on this lease
		return c.explain(waitCtx, waitCtx.Err())
	}
	return err
}
