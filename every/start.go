package every

import (
	"cmp"
	"context"
	"errors"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/shared/oneline"
	"example.com/redlock/internal/shared/wait"
)

const (
	// minTimeout is the minimum timeout for acquiring the lock.
	minTimeout = time.Second
	// unknownHolderTimeout is how long to retry while the lock's holder cannot be determined. It is long
	// enough for the keys of a crashed client with the default TTL to expire.
	unknownHolderTimeout = 40 * time.Second
	// A key that is younger than rivalAge may belong to a competing attempt that is about to fail. Such keys
	// cause retries for up to rivalTimeout. See mayBeRival.
	rivalAge     = 250 * time.Millisecond
	rivalTimeout = 5 * time.Second
	// The back-off between attempts doubles from minBackoff to maxBackoff.
	minBackoff = 20 * time.Millisecond
	maxBackoff = time.Second
)

// starter acquires the lock for one period, or finds out why the job must not run.
type starter struct {
	locker  *redlock.Locker
	name    string
	timing  timing
	options *Options
	began   time.Time
	// timeout limits the acquisition, and counts from began.
	timeout time.Duration
	// minHold is the minimum hold that is requested together with the lock, or 0 if it is set later.
	minHold time.Duration
}

func start(ctx context.Context, lk *redlock.Locker, name string, t timing, o *Options) (*Run, error) {
	o = cmp.Or(o, &Options{})
	if err := cmp.Or(Check(lk, t.length()), o.check()); err != nil {
		return nil, err
	}
	s := starter{locker: lk, name: name, timing: t, options: o, began: time.Now(), timeout: max(time.Until(t.deadline()), minTimeout)}
	if !o.RetryFailed {
		s.minHold = t.minHold()
	}
	lease, err := s.acquire(ctx)
	if err != nil {
		return nil, err
	}
	run := &Run{Lease: lease, retryFailed: o.RetryFailed}
	run.keepUntil, err = t.keepUntil(time.Now())
	if err == nil && !o.RetryFailed && s.minHold == 0 {
		err = lease.KeepUntil(ctx, run.keepUntil)
	}
	if err != nil {
		release := func() error { return lease.Release(ctx) }
		return nil, oneline.Join(run.freePeriod(ctx, err), wait.WriteOnTime(ctx, "release", name, release))
	}
	return run, nil
}

// acquire retries until it has the lock or knows which run holds it. ErrHeld alone is no reason to skip
// the job, because the lock may be blocked by the previous period's minimum hold, or by a competing
// caller or waiter that never runs the job.
func (s *starter) acquire(ctx context.Context) (*redlock.Lease, error) {
	limited, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	for retries := 0; ; retries++ {
		lease, err := s.try(limited)
		switch {
		case err == nil, ctx.Err() != nil:
			return lease, err
		case errors.Is(err, redlock.ErrHeld):
			if final := s.classifyRefusal(ctx, err); final != nil {
				return nil, final
			}
		case !errors.Is(err, context.DeadlineExceeded):
			return nil, err
		}
		if !wait.Sleep(limited, wait.Jitter(wait.Backoff(retries, minBackoff, maxBackoff))) {
			return nil, cmp.Or(ctx.Err(), lateError(s.name, s.timeout, err))
		}
	}
}

// waitLeft is how much longer the caller waits for a running job.
func (s *starter) waitLeft() time.Duration {
	return min(s.options.Wait-time.Since(s.began), time.Until(s.timing.deadline()))
}

// try makes one attempt to acquire the lock. With Options.Wait it queues behind a running job, but stops
// waiting when it sees a minimum hold. After an unsuccessful wait, it returns the last refusal.
func (s *starter) try(ctx context.Context) (*redlock.Lease, error) {
	o := s.options
	request := &redlock.AcquireOptions{TTL: s.ttl(), Owner: o.Owner, MaxHold: o.MaxHold, MinHold: s.minHold, OnWait: o.OnWait}
	request.Wait = max(s.waitLeft(), 0)
	if request.Wait == 0 {
		return s.locker.TryAcquire(ctx, s.name, request)
	}
	waiting, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	request.OnWait = func(w redlock.Wait) {
		if mayBeKept(w) {
			stop(w.Err)
		} else if o.OnWait != nil {
			o.OnWait(w)
		}
	}
	lease, err := s.locker.Acquire(waiting, s.name, request)
	if kept := context.Cause(waiting); err != nil && kept != nil && ctx.Err() == nil {
		return nil, kept
	}
	return lease, err
}

func (s *starter) ttl() time.Duration {
	limit := max(TTLLimit(s.timing.length(), s.options.Wait), s.locker.Limits().MinTTL)
	return cmp.Or(s.options.TTL, min(s.locker.TTL(), limit))
}

// classifyRefusal finds out who holds the lock. It returns the error for the caller, or nil if acquire
// should retry.
func (s *starter) classifyRefusal(ctx context.Context, refusal error) error {
	h, found := holderInRefusal(refusal)
	waited := s.options.Wait > 0 && !h.isKept() // may be stale: a waiter only learns of a success at its next heartbeat
	if !found || waited {
		st, err := s.locker.Inspect(ctx, s.name)
		if err != nil {
			return err
		}
		if !h.stillHolds(st) { // prefer h: on Redis, only a refusal gives Since by our own clock
			h, found = holderInStatus(st)
		}
	}
	if errors.Is(refusal, context.DeadlineExceeded) { // our own timeout must not look like the caller's deadline
		refusal = &redlock.QuorumError{Op: "acquire", Name: s.name, Reasons: []error{redlock.ErrHeld}}
	}
	current := s.timing.isCurrent(h)
	switch {
	case !found && time.Since(s.began) >= s.unknownHolderLimit():
		return unknownHolderError(s.name)
	case !found, !current && s.mayEndBeforeDeadline(h):
		return nil
	case !current:
		return newOverdueError(s.name, h, refusal)
	case s.mayBeRival(h, refusal):
		return nil
	case h.isKept() || s.options.Wait <= 0:
		return &SkipError{Name: s.name, Owner: h.owner, Since: h.since, KeptUntil: h.keptUntil, refusal: refusal}
	case s.waitLeft() > 0:
		return nil
	}
	return stillRunningError{name: s.name, owner: h.owner, waited: time.Since(s.began)}
}

// mayBeRival reports whether h may be a competing caller whose own attempt is about to fail. On Redis,
// such a caller's key exists for one round trip, and hides the previous period's minimum hold.
func (s *starter) mayBeRival(h holder, refusal error) bool {
	e, ok := errors.AsType[*redlock.QuorumError](refusal)
	onRedis := ok && e.Store == ""
	hasTime := time.Since(s.began) < min(s.timing.deadline().Sub(s.began)/4, rivalTimeout)
	return onRedis && !h.isKept() && time.Since(h.since) < rivalAge && hasTime
}

// mayEndBeforeDeadline reports whether h, which is not this period's run, may stop blocking the lock
// soon enough that a retry is worthwhile.
func (s *starter) mayEndBeforeDeadline(h holder) bool {
	if h.isKept() { // the last period's hold overlaps this period a little
		maxWait := min(maxMargin, s.timeout)
		return h.keptUntil.Sub(s.began) < maxWait
	}
	// On etcd, the first waiter appears as a holder without an acquisition time until it takes over the
	// lock. A waiter that has crashed never takes over, and its key expires.
	mayBeWaiter := h.since.IsZero() && h.owner != ""
	return s.waitLeft() > 0 || mayBeWaiter && time.Since(s.began) < s.unknownHolderLimit()
}

// unknownHolderLimit is how long after began to give up if the holder cannot be determined. It extends
// past the end of Options.Wait, because a lock that became free just as the wait ended needs another
// attempt.
func (s *starter) unknownHolderLimit() time.Duration {
	if s.options.Wait > 0 {
		return min(s.options.Wait, s.timeout) + minTimeout
	}
	return unknownHolderTimeout
}
