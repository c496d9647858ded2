package acquire

import (
	"context"
	"time"

	"example.com/redlock"
	"example.com/redlock/every"
)

// Period acquires the lock name for this period, and fails with ErrHeld if the period is taken. Of o
// it uses what every.Options has.
func (a Acquirer) Period(ctx context.Context, name string, period time.Duration, o redlock.AcquireOptions) (*redlock.Lease, error) {
	if err := a.Inspector.CheckOuter(ctx, name, a.Outer); err != nil {
		return nil, err
	}
	defer a.Console.ClearStatus()
	lease, err := every.Acquire(ctx, a.Inspector.Locker, name, period, &every.Options{
		TTL:     o.TTL,
		Owner:   o.Owner,
		MaxHold: o.MaxHold,
		OnWait:  a.Console.OnSilentWait(name, a.DeclareAdvice),
	})
	return lease, a.waitError(name, err)
}
