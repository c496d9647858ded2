package acquire

import (
	"context"
	"time"

	"example.com/redlock"
	"example.com/redlock/every"
)

// Period is what --schedule or --every asks for.
type Period struct {
	// Length is 0 if the job is not periodic.
	Length time.Duration
	// Schedule is nil for --every.
	Schedule    every.Schedule
	RetryFailed bool
}

// Period acquires the lock name for this period, and fails with ErrHeld if the period is taken. It uses only the
// fields of o that every.Options also has.
func (a Acquirer) Period(ctx context.Context, name string, p Period, o redlock.AcquireOptions) (run *every.Run, err error) {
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
	if p.Schedule != nil {
		run, err = every.StartSchedule(ctx, a.Inspector.Locker, name, p.Schedule, options)
	} else {
		run, err = every.Start(ctx, a.Inspector.Locker, name, p.Length, options)
	}
	return run, a.waitError(name, err)
}
