package driver_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/every"
	"example.com/redlock/internal/hidden"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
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
		f.equal("may be held", contract.MayBeHeld(err), true)
		f.equal("an outage", errors.Is(err, lockerr.ErrNoQuorum), false)
		synctest.Wait()
		f.entries(1)
		f.is(f.b.Close(f.Context()), nil)
		f.entries(0)
	})
}

// lateContext ends after its deadline, as any context may on a busy machine.
type lateContext struct {
	context.Context
	deadline time.Time
}

func (c lateContext) Deadline() (time.Time, bool) { return c.deadline, true }

func TestAContextThatEndsLateIsStillTheReason(t *testing.T) {
	run(t, func(f *fixture) {
		f.next(1, "Try", hangs)
		f.refused(lateContext{f.withDeadline(), time.Now()}, context.DeadlineExceeded)
	})
}

func TestADeadlineShowsASilentStoreOnceThatIsKnown(t *testing.T) {
	run(t, func(f *fixture) {
		f.next(always, "Try", hangs)
		f.next(always, "Drop", hangs)
		f.refused(f.withDeadline(), context.DeadlineExceeded)
		time.Sleep(5 * time.Second)
		f.is(f.refused(f.withDeadline(), context.DeadlineExceeded), lockerr.ErrNoQuorum)
		f.took(requestDeadline, requestDeadline+wait.Overrun)
		f.next(0, "Drop", nil)
	})
}

func TestADeadlineDoesNotMakeASlowStoreAnOutage(t *testing.T) {
	run(t, func(f *fixture) {
		slow := func(ctx context.Context, arrive func() error) error {
			select {
			case <-time.After(1200 * time.Millisecond):
				return arrive()
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		f.next(always, "Try", slow)
		f.next(always, "Drop", slow)
		for range 40 {
			f.equal("an outage", errors.Is(f.refused(f.withDeadline(), context.DeadlineExceeded), lockerr.ErrNoQuorum), false)
		}
	})
}

func TestADeadlineShowsAnOutageAtTheMinimumHold(t *testing.T) {
	run(t, func(f *fixture) {
		lk, err := hidden.NewLocker(f.b, nil)
		f.is(err, nil)
		f.next(always, "Keep", fails(errDown))
		_, err = lk.Acquire(f.withDeadline(), name, &redlock.AcquireOptions{MinHold: time.Hour})
		f.is(err, context.DeadlineExceeded)
		f.is(err, lockerr.ErrNoQuorum)
	})
}

func TestALeaseThatExpiresDuringItsReleaseWasNotLost(t *testing.T) {
	run(t, func(f *fixture) {
		lk, err := hidden.NewLocker(f.b, nil)
		f.is(err, nil)
		f.next(1, "Drop", func(_ context.Context, arrive func() error) error {
			time.Sleep(2 * time.Second)
			return arrive()
		})
		f.is(lk.Do(f.Context(), name, &redlock.AcquireOptions{TTL: ttl, NoRenew: true}, func(context.Context, *redlock.Lease) error {
			time.Sleep(ttl - time.Second)
			return nil
		}), nil)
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
				lk, err := hidden.NewLocker(f.b, nil)
				f.is(err, nil)
				f.next(1, "Keep", answersAfter(400*time.Millisecond))
				err = call(f.withDeadline(), lk)
				f.is(err, context.DeadlineExceeded)
				f.took(requestDeadline, requestDeadline+wait.Overrun)
				f.equal("may be held", contract.MayBeHeld(err), true)
				f.is(lk.Close(f.Context()), nil)
				f.entries(0)
				status, err := f.store.Inspect(f.Context(), name)
				f.is(err, nil)
				f.equal("kept", status.Kept, false)
			})
		})
	}
}

type hourly struct{}

func (hourly) Next(t time.Time) time.Time { return t.Truncate(time.Hour).Add(time.Hour) }
