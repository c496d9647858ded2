package every

import (
	"cmp"
	"context"
	"errors"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/shared/periodic"
	"example.com/redlock/internal/shared/wait"
)

const (
	// minTimeout is the minimum timeout for acquiring the lock.
	minTimeout = time.Second
	// unknownHolderTimeout is how long to retry while the lock's holder cannot be determined. It is long
	// enough for the keys of a crashed client with the default TTL to expire.
	unknownHolderTimeout = 40 * time.Second
	// The back-off between two attempts, or two looks at a run, doubles from minBackoff to maxBackoff.
	minBackoff = 20 * time.Millisecond
	maxBackoff = time.Second
)

// starter acquires the lock for one period, or finds out why the job must not run.
type starter struct {
	job
	options *Options
	began   time.Time
	// timeout limits the acquisition, and counts from began. After the period, a free lock no longer proves that
	// the job has not run.
	timeout time.Duration
	// unknownSince is when a refusal first had no known holder, or zero if the last refusal had one.
	unknownSince time.Time
}

// acquire retries until it has the lock or knows what has become of the period's run. ErrHeld alone is no
// reason to skip the job, because the lock may be blocked by the previous period's reservation, by a crashed
// run, or by a competing caller that never runs the job.
func (s *starter) acquire(ctx context.Context) (*redlock.Lease, error) {
	limited, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	o := s.options
	request := &redlock.AcquireOptions{TTL: s.ttl(), Owner: o.Owner, MaxHold: o.MaxHold, OnWait: o.OnWait}
	for retries := 0; ; retries++ {
		lease, err := s.locker.TryAcquire(limited, s.name, request)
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
		if !s.backOff(limited, retries) {
			return nil, cmp.Or(ctx.Err(), lateError(s.name, s.timeout, err))
		}
	}
}

func (s *starter) ttl() time.Duration {
	limit := max(TTLLimit(s.period.Next.Sub(s.period.Tick), s.options.Wait), s.locker.Limits().MinTTL)
	return cmp.Or(s.options.TTL, min(s.locker.TTL(), limit))
}

// backOff waits before the next request, and reports false if ctx ends first. It is short enough to see a lease expire.
func (s *starter) backOff(ctx context.Context, retries int) bool {
	pause := wait.Jitter(wait.Backoff(retries, minBackoff, max(min(maxBackoff, s.ttl()/6), minBackoff)))
	if left := s.waitLeft(); left > 0 {
		pause = min(pause, left)
	}
	return wait.Sleep(ctx, pause)
}

// waitLeft is how much longer the caller waits for a running job.
func (s *starter) waitLeft() time.Duration {
	return min(s.options.Wait-time.Since(s.began), time.Until(s.period.End))
}

// classifyRefusal finds out who holds the lock. It returns the error for the caller, or nil if acquire
// should retry.
func (s *starter) classifyRefusal(ctx context.Context, refusal error) error {
	h, found := holderInRefusal(refusal)
	if !found {
		st, err := s.locker.Inspect(ctx, s.name)
		if err != nil {
			return err
		}
		h, found = holderInStatus(st)
	}
	if errors.Is(refusal, context.DeadlineExceeded) { // our own timeout must not look like the caller's deadline
		refusal = &redlock.QuorumError{Op: "acquire", Name: s.name, Reasons: []error{redlock.ErrHeld}}
	}
	if !found {
		s.unknownSince = cmp.Or(s.unknownSince, time.Now())
		if time.Since(s.unknownSince) < unknownHolderTimeout {
			return nil
		}
		return s.unknown("its holder")
	}
	s.unknownSince = time.Time{}
	switch current := s.period.includes(h); {
	case current && h.isKept():
		return s.judgeReservation(ctx, h, refusal)
	case current:
		return s.judgeLease(ctx, s.name, h, refusal)
	case h.isKept() && h.keptUntil.Sub(s.began) < min(maxMargin, s.timeout): // the last period's hold overlaps this one a little
		return nil
	case !h.isKept() && s.waitLeft() > 0:
		if change, err := s.follow(ctx, s.name, refusal); change != unchanged || err != nil {
			return err
		}
	}
	return newOverdueError(s.name, h, refusal)
}

// judgeReservation is classifyRefusal for the reservation of this period's run.
func (s *starter) judgeReservation(ctx context.Context, h holder, refusal error) error {
	mark, err := s.locker.Inspect(ctx, periodic.MarkName(s.name))
	if err != nil {
		return err
	}
	if !periodic.IsMark(mark) {
		// That shows a success only if the store has not lost the mark together with the reservation.
		if run, err := s.locker.Inspect(ctx, s.name); err != nil || !run.Kept && time.Now().Before(s.period.End) {
			return err
		}
		return s.skip(ctx, h, refusal)
	}
	run, outcome, err := s.lookAtRun(ctx) // a refusal has no token
	if err != nil || !run.Kept {
		return err
	}
	switch outcome {
	case periodic.NoFailure:
		return s.skip(ctx, h, refusal)
	case periodic.Failed:
		return periodic.ReservedError{Unfinished: s.unfinished(h.owner, "")}
	case periodic.Unknown:
		return s.unknown("the outcome of this period's run")
	}
	h.keptUntil = time.Time{} // the job has released its lease, or its process is dead
	return s.judgeLease(ctx, mark.Name, h, refusal)
}

// judgeLease is classifyRefusal for a run of this period that has a lease on the named lock.
func (s *starter) judgeLease(ctx context.Context, lock string, h holder, refusal error) error {
	change, err := s.follow(ctx, lock, refusal)
	switch {
	case err != nil:
		return err
	case change == renewed:
		return s.skip(ctx, h, refusal)
	case change == abandoned:
		return s.unfinished(h.owner, "; the period is free, so the next start runs the job")
	case change == unchanged:
		s.keepWatching(ctx, h)
		return s.stillRunning(h.owner)
	case time.Now().Before(s.period.End):
		return nil
	}
	// It is too late for another attempt. A run that has released its lease was alive, and reports its own failure.
	run, outcome, err := s.lookAtRun(ctx)
	switch {
	case err != nil:
		return err
	case change == expired, outcome == periodic.Failed, !run.Held && time.Now().Before(s.period.keepUntil()):
		return s.unfinished(h.owner, "")
	case s.options.Wait > 0 && !run.Kept:
		return s.stillRunning(h.owner)
	}
	return s.skip(ctx, h, refusal)
}

// skip returns the SkipError for the run of h.
func (s *starter) skip(ctx context.Context, h holder, refusal error) error {
	if !h.isKept() {
		s.keepWatching(ctx, h)
	}
	return &SkipError{Name: s.name, Owner: h.owner, Since: h.since, KeptUntil: h.keptUntil, refusal: refusal}
}
