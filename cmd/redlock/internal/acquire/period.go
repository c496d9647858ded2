package acquire

import (
	"context"

	"example.com/redlock"
	"example.com/redlock/every"
)

// Period is what --schedule or --every asks for.
type Period struct {
	// Schedule is nil if the job is not periodic.
	Schedule    every.Schedule
	RetryFailed bool
}

// Period acquires the lock name for this period, and fails with ErrHeld if the period is taken. It uses only the
// fields of o that every.Options also has.
func (a Acquirer) Period(ctx context.Context, name string, p Period, o redlock.AcquireOptions) (*every.Run, error) {
	if err := a.Inspector.CheckOuter(ctx, name, a.Outer); err != nil {
		return nil, err
	}
	defer a.Console.ClearStatus()
	options := &every.Options{
		RetryFailed: p.RetryFailed,
		Wait:        o.Wait,
		TTL:         o.TTL,
		Owner:       o.Owner,
		MaxHold:     o.MaxHold,
		OnWait:      a.Console.OnSilentWait(name, a.InitAdvice),
	}
	run, err := every.StartSchedule(ctx, a.Inspector.Locker, name, p.Schedule, options)
	return run, a.waitError(name, err)
}
