package driver_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/every"
	"example.com/redlock/internal/shared/wait"
)

const requestDeadline = 200 * time.Millisecond

func (f *fixture) withDeadline() context.Context {
	f.begun = time.Now()
	ctx, cancel := context.WithTimeout(f.Context(), requestDeadline)
	f.Cleanup(cancel)
	return ctx
}

func TestAGrantAfterTheDeadlineIsUndoneInTheBackground(t *testing.T) {
	run(t, func(f *fixture) {
		f.next(1, "Try", answersAfter(400*time.Millisecond))
		err := f.refused(f.withDeadline(), context.DeadlineExceeded)
		f.took(requestDeadline, requestDeadline+wait.Overrun)
		f.equal("may be held", backend.MayBeHeld(err), true)
		f.equal("an outage", errors.Is(err, backend.ErrNoQuorum), false)
		synctest.Wait()
		f.entries(1)
		f.is(f.b.Close(f.Context()), nil)
		f.entries(0)
	})
}

func TestADeadlineShowsASilentStoreOnceThatIsKnown(t *testing.T) {
	run(t, func(f *fixture) {
		f.next(always, "Try", hangs)
		f.next(always, "Drop", hangs)
		f.refused(f.withDeadline(), context.DeadlineExceeded)
		time.Sleep(2 * time.Second)
		f.is(f.refused(f.withDeadline(), context.DeadlineExceeded), backend.ErrNoQuorum)
		f.took(requestDeadline, requestDeadline+wait.Overrun)
		f.next(0, "Drop", nil)
	})
}

func TestAMinimumHoldDoesNotOutlastTheDeadline(t *testing.T) {
	for what, call := range map[string]func(context.Context, *redlock.Locker) error{
		"Acquire": func(ctx context.Context, lk *redlock.Locker) error {
			_, err := lk.Acquire(ctx, name, &redlock.AcquireOptions{MinHold: time.Hour})
			return err
		},
		"AcquireAll": func(ctx context.Context, lk *redlock.Locker) error {
			_, err := lk.AcquireAll(ctx, []string{name}, &redlock.AcquireOptions{MinHold: time.Hour})
			return err
		},
		"StartSchedule": func(ctx context.Context, lk *redlock.Locker) error {
			_, err := every.StartSchedule(ctx, lk, name, hourly{}, nil)
			return err
		},
	} {
		t.Run(what, func(t *testing.T) {
			run(t, func(f *fixture) {
				lk, err := redlock.New(f.b, nil)
				f.is(err, nil)
				f.next(1, "Keep", answersAfter(400*time.Millisecond))
				err = call(f.withDeadline(), lk)
				f.is(err, context.DeadlineExceeded)
				f.took(requestDeadline, requestDeadline+wait.Overrun)
				f.equal("may be held", backend.MayBeHeld(err), true)
				f.is(lk.Close(f.Context()), nil)
				f.entries(0)
			})
		})
	}
}

type hourly struct{}

func (hourly) Next(t time.Time) time.Time { return t.Truncate(time.Hour).Add(time.Hour) }
