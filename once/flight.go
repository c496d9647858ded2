package once

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/hidden"
)

// source holds the arguments of Get that say where the value comes from.
type source struct {
	look    func(context.Context) (any, bool, error)
	load    func(context.Context, *redlock.Lease) (any, error)
	timeout time.Duration
}

// outcome is what a flight gives its callers: a value, an error or a panic.
type outcome struct {
	value    any
	err      error
	panicked any
	// released is closed once the flight has released its lease. Only one caller gets it, and waits for it, so that
	// a process which exits after Get leaves no lock behind.
	released <-chan struct{}
}

// flight acquires the lock and runs load for a group of Get callers. It has its own goroutine, so any of them can leave.
type flight struct {
	source source
	call   call
	group  *group
	// value is what load has returned.
	value any
	ended chan struct{}
}

// follow adds a caller to the group of k. If there is none, it starts one whose flight has the values of ctx, and
// returns first.
func follow(ctx context.Context, k key, l limits, s source) (m *member, first bool) {
	mu.Lock()
	defer mu.Unlock()
	g := groups[k]
	if first = g == nil; first {
		f := &flight{source: s, ended: make(chan struct{})}
		ctx, cancel := context.WithCancel(context.WithValue(context.WithoutCancel(ctx), flightKey{}, f))
		f.call = call{key: k, done: f.look, work: f.load, member: newMember(ctx, newLimits(ctx, 0))}
		g = newGroupLocked(k, f.call.member)
		f.group, g.abandon = g, cancel
		go func() {
			defer cancel()
			f.run(ctx)
		}()
	}
	m = newMember(ctx, l)
	g.addLocked(m)
	return m, first
}

func (f *flight) run(ctx context.Context) {
	defer close(f.ended)
	returned := false
	defer func() {
		if returned {
			return
		}
		// Nothing above this goroutine would recover, as an HTTP server does for a handler.
		if value := recover(); value != nil {
			hidden.Log(f.call.locker).Error("redlock: a function passed to once.Get panicked", "name", f.call.name, "panic", value, "stack", string(debug.Stack()))
			f.share(outcome{panicked: value})
		} else {
			f.share(outcome{err: fmt.Errorf("redlock: load %q: the function ended its goroutine without returning", f.call.name)})
		}
	}()
	_, err := f.call.lead(ctx, ctx)
	returned = true
	f.share(outcome{value: f.value, err: err})
}

var errNoCallers = errors.New("no caller waits for this flight")

// look is the done function of the flight's call.
func (f *flight) look(ctx context.Context) (found bool, err error) {
	if !f.call.member.leads() {
		return false, errNoCallers
	}
	var value any
	err = f.withTimeout(ctx, func(ctx context.Context) (err error) {
		value, found, err = f.source.look(ctx)
		return err
	})
	if found && err == nil {
		f.share(outcome{value: value})
	}
	return found, err
}

// load is the work function of the flight's call.
func (f *flight) load(ctx context.Context, l *redlock.Lease) error {
	if !f.commit() {
		return errNoCallers
	}
	err := f.withTimeout(ctx, func(ctx context.Context) (err error) {
		f.value, err = f.source.load(ctx, l)
		return err
	})
	// The callers need not wait for a slow release. If the lease has ended, only Lease.Do knows whether it was lost.
	if l.Context().Err() == nil {
		f.share(outcome{value: f.value, err: err})
	}
	return err
}

// commit makes the flight continue even without callers. It returns false if they have all left already.
func (f *flight) commit() bool {
	mu.Lock()
	defer mu.Unlock()
	f.group.abandon = nil
	return f.group.leader != nil
}

// withTimeout calls do. If that fails after its context has ended, the error says why, because the callers'
// own contexts are still alive.
func (f *flight) withTimeout(ctx context.Context, do func(context.Context) error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, f.source.timeout, timeoutError{f.call.name, f.source.timeout})
	defer cancel()
	ctx = hidden.WatchLeases(ctx)
	err := do(ctx)
	cause := context.Cause(ctx)
	if err == nil || cause == nil || errors.Is(err, cause) && !errors.Is(err, context.Canceled) {
		return err
	}
	if cause == redlock.ErrClosed {
		cause = fmt.Errorf("redlock: load %q: %w", f.call.name, cause)
	}
	switch {
	case err == ctx.Err():
		return cause
	case errors.Is(err, context.Canceled): // a caller must not mistake that for the end of its own context
		return fmt.Errorf("%w: %v", cause, err)
	}
	return fmt.Errorf("%w: %w", cause, err)
}

type timeoutError struct {
	name    string
	timeout time.Duration
}

func (e timeoutError) Error() string {
	return fmt.Sprintf("redlock: load %q: not finished within the timeout of %v", e.name, e.timeout)
}

func (timeoutError) Unwrap() error { return context.DeadlineExceeded }

// share gives o to the flight's callers, and ends the group. It does nothing if the group has ended.
func (f *flight) share(o outcome) {
	mu.Lock()
	defer mu.Unlock()
	first := o
	first.released = f.ended
	for i, m := range f.group.followers {
		m.outcome = &o
		if i == 0 {
			m.outcome = &first
		}
		close(m.woken)
	}
	f.group.endLocked()
}
