package redlock

import (
	"context"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/overload"
)

// outageCheckOf returns a function that reports whether b knows its store to be unavailable. With a backend
// of the user's own, only errors and OnWait reveal an outage.
func outageCheckOf(b backend.Backend) func() bool {
	if b, ok := b.(interface{ InOutage() bool }); ok {
		return b.InOutage
	}
	return func() bool { return false }
}

// followOverloadRule makes the call that acquires l subject to the overload rule, if that applies to r. It
// returns the Caller that must be told the result of the wait, or nil.
//
// In a call of Compose, only the first lock that it waits for is limited, because that is where its
// callers queue. Whether it ran out of time depends on the whole call, so Compose records that.
func (l *Lease) followOverloadRule(ctx context.Context, r backend.Request) *overload.Caller {
	if l.part == nil {
		l.turn = l.locker.overload.Begin(ctx, overload.Key{Name: r.Name}, r)
		l.setCaller(l.turn)
		return l.turn
	}
	if l.part.caller == nil {
		return nil
	}
	c := l.locker.overload.Begin(ctx, overload.Key{Name: l.part.Of, Composed: true}, r)
	if l.part.caller.CompareAndSwap(nil, c) {
		l.turn = c
	}
	return nil
}

// setCaller makes the release of l count for c, which may be nil.
func (l *Lease) setCaller(c *overload.Caller) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.caller = c
}
