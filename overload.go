package redlock

import (
	"context"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/overload"
	"example.com/redlock/internal/shared/unwrap"
)

// outageCheckOf returns a function that reports whether b knows its store to be unavailable. With a backend
// of the user's own, only errors and OnWait reveal an outage.
func outageCheckOf(b backend.Backend) func() bool {
	if b, ok := unwrap.Find[interface{ InOutage() bool }](b); ok {
		return b.InOutage
	}
	return func() bool { return false }
}

// followOverloadRule makes the call that acquires l subject to the overload rule, if that applies to r. It
// returns the Caller that must be told the result of the wait, or nil.
func (l *Lease) followOverloadRule(ctx context.Context, r backend.Request) *overload.Caller {
	l.turn = l.locker.overload.Begin(ctx, overload.Key{Name: r.Name}, r)
	l.setCaller(l.turn)
	return l.turn
}

// setCaller makes the release of l count for c, which may be nil.
func (l *Lease) setCaller(c *overload.Caller) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.caller = c
}
