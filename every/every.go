// Package every runs a job once for each period, although many hosts start it.
//
// It is no scheduler: all hosts start the job by the same schedule, such as a line of cron. The
// first takes the lock, and the store keeps its name for half the period, but a week at most. The
// others find it held or kept, and skip. The name is free again well before the next period.
//
// So the job runs once if the hosts start it less than a third of the period apart. With a period
// below 6 s that also needs a store that answers each host within a sixth of the period. With one
// above two weeks they must also start well within a week. A run that still lasts makes the next
// one skip. A process that is killed has used up its period.
// docs/promises.md says under "Kept names" when a store may free a name early.
//
// On etcd, Locker.Close waits until half of a period below 2.7 s is over, because etcd cannot free a name
// so soon by itself.
//
// It needs a store that keeps names: not ZooKeeper, and not Redis with plain keys.
package every

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/oneline"
)

// MinPeriod is the shortest period.
const MinPeriod = time.Second

// Options says how a run is made. The zero value, or nil, means every default. But for RetryFailed,
// each field means what it does in redlock.AcquireOptions.
type Options struct {
	// RetryFailed makes Do free the period if the job returns an error or panics. A host that
	// starts later then runs the job again. Hosts that have skipped do not come back.
	RetryFailed bool
	// TTL is how long a lease outlives its process.
	TTL time.Duration
	// Owner labels the lease for people.
	Owner string
	// MaxHold bounds a run. Default 24 h; a negative value is no bound.
	MaxHold time.Duration
	// OnWait is called while too few nodes vote, or rivals compete. It must not block.
	OnWait func(redlock.Wait)
}

// Do runs job under the lock name, unless another caller has this period. It reports whether job
// was called. A skip is no error. Do returns when job does. A nil job is ErrBadOption, and the other
// errors are those of Acquire and of redlock.Locker.Do.
func Do(ctx context.Context, lk *redlock.Locker, name string, period time.Duration, o *Options,
	job func(ctx context.Context, l *redlock.Lease) error) (ran bool, err error) {
	if job == nil {
		return false, backend.BadOption("the job for %q is nil", name)
	}
	o = cmp.Or(o, &Options{})
	lease, err := Acquire(ctx, lk, name, period, o)
	if errors.Is(err, redlock.ErrHeld) && ctx.Err() == nil {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	err = lease.Do(ctx, func(ctx context.Context, l *redlock.Lease) (err error) {
		ran = true
		succeeded := false
		// The period is freed within the body, because Locker.Close waits for nothing after it.
		defer func() {
			if o.RetryFailed && !succeeded {
				err = freePeriod(ctx, l, err)
			}
		}()
		err = job(ctx, l)
		succeeded = err == nil
		return err
	})
	if !ran {
		err = freePeriod(ctx, lease, err)
	}
	return ran, err
}

// freePeriod lets another caller have the period of a run that has failed with err. It returns err,
// joined with the reason if the name is still kept.
func freePeriod(ctx context.Context, lease *redlock.Lease, err error) error {
	if stillKept := lease.EndMinHold(context.WithoutCancel(ctx)); stillKept != nil {
		return oneline.Join(err, stillKept)
	}
	return err
}

// Acquire takes the lock name for this period. It fails with ErrHeld if another caller has the
// period, or still runs. The caller releases the lease when its job ends, and the name stays kept.
// Lease.EndMinHold frees the period.
//
// While too few nodes vote it waits for a sixth of the period at most, or a second if that is more.
// Then it fails with ErrNoQuorum, or with ErrOverloaded if it has spent that time behind other calls of
// this Locker. With redlock.Options.FailFast it does not wait, and a quarantine is ErrQuarantined.
// It also has the errors of Check, and has sent nothing then.
func Acquire(ctx context.Context, lk *redlock.Locker, name string, period time.Duration, o *Options) (*redlock.Lease, error) {
	if err := Check(lk, period); err != nil {
		return nil, err
	}
	o = cmp.Or(o, &Options{})
	// A caller that began a third of the period after the winner must be done before the half is
	// over. Otherwise it could win this period once more.
	limit := max(period/6, time.Second)
	tryCtx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	lease, err := lk.TryAcquire(tryCtx, name, &redlock.AcquireOptions{
		TTL:     o.TTL,
		Owner:   o.Owner,
		MaxHold: o.MaxHold,
		MinHold: min(period/2, lk.Limits().MaxKeep),
		OnWait:  o.OnWait,
	})
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		return nil, lateError(name, limit, err)
	}
	return lease, err
}

// Check lets a program fail at its start, and not when its job is first due. It sends nothing.
// A period below MinPeriod is ErrBadOption, and a store that keeps no names is ErrUnsupported.
func Check(lk *redlock.Locker, period time.Duration) error {
	switch {
	case period < MinPeriod:
		return backend.BadOption("period %v is below %v", period, MinPeriod)
	case lk.Limits().MaxKeep == 0:
		return fmt.Errorf("redlock: %w: once for each period: ZooKeeper, and Redis with plain keys, keep no names", redlock.ErrUnsupported)
	}
	return nil
}

// lateError replaces err, the error of a try that limit has ended. That would look like the end of
// the caller's own context, or like a skip.
func lateError(name string, limit time.Duration, err error) error {
	late := &redlock.QuorumError{Op: "acquire", Name: name}
	if cause, ok := errors.AsType[*redlock.QuorumError](err); ok {
		*late = *cause
	}
	obstacle := redlock.ErrNoQuorum
	if errors.Is(late, redlock.ErrOverloaded) && !errors.Is(late, redlock.ErrNoQuorum) {
		obstacle = redlock.ErrOverloaded
	}
	reasons := []error{obstacle, fmt.Errorf("too late for this period after %v", limit.Round(time.Millisecond))}
	for _, reason := range late.Reasons {
		if errors.Is(reason, redlock.ErrQuarantined) {
			reasons = append(reasons, reason)
		}
	}
	late.Reasons = reasons
	late.MayRemain = redlock.MayBeHeld(err)
	return late
}
