package every

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/shared/oneline"
	"example.com/redlock/internal/shared/wait"
)

const (
	// minLimit is the least time that a start has to take the name.
	minLimit = time.Second
	// maxDoubt is how long a start tries while it cannot tell who has the name. It outlasts what a dead
	// client with a default TTL leaves behind.
	maxDoubt = 40 * time.Second
	// A key that is younger than rivalAge may be a rival's. A start looks past such keys for maxRivalry.
	rivalAge   = 250 * time.Millisecond
	maxRivalry = 5 * time.Second
	// The pause before another try grows from minPause to maxPause.
	minPause = 20 * time.Millisecond
	maxPause = time.Second
)

// starter takes the name for one period, or finds out why the job must not run.
type starter struct {
	locker  *redlock.Locker
	name    string
	timing  timing
	options *Options
	began   time.Time
	// limit is how long after began the name may be taken.
	limit time.Duration
	// minHold is set if the name is kept as it is taken.
	minHold time.Duration
}

func start(ctx context.Context, lk *redlock.Locker, name string, t timing, o *Options) (*Run, error) {
	o = cmp.Or(o, &Options{})
	if err := cmp.Or(Check(lk, t.length()), o.check()); err != nil {
		return nil, err
	}
	s := starter{locker: lk, name: name, timing: t, options: o, began: time.Now(), limit: max(time.Until(t.deadline()), minLimit)}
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

// acquire tries until it has the name, or knows which run has it. A refusal alone is no reason to skip:
// the name may be kept for the last period, or be blocked by a rival or a waiter that never runs the job.
func (s *starter) acquire(ctx context.Context) (*redlock.Lease, error) {
	limited, cancel := context.WithTimeout(ctx, s.limit)
	defer cancel()
	for pause := minPause; ; pause = min(2*pause, maxPause) {
		lease, err := s.try(limited)
		switch {
		case err == nil, ctx.Err() != nil:
			return lease, err
		case errors.Is(err, redlock.ErrHeld):
			if verdict := s.judge(ctx, err); verdict != nil {
				return nil, verdict
			}
		case !errors.Is(err, context.DeadlineExceeded):
			return nil, err
		}
		select {
		case <-time.After(pause/2 + rand.N(pause/2)):
		case <-limited.Done():
			return nil, cmp.Or(ctx.Err(), lateError(s.name, s.limit, err))
		}
	}
}

// waitLeft is how much longer the caller waits for a running job.
func (s *starter) waitLeft() time.Duration {
	return min(s.options.Wait-time.Since(s.began), time.Until(s.timing.deadline()))
}

// try asks for the name once. With Options.Wait it waits in the queue while the name is held, but not
// while it is kept. If it has waited in vain, the error is the last refusal.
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

// judge returns the error with which the start ends after refusal, or nil if it should try again.
func (s *starter) judge(ctx context.Context, refusal error) error {
	h, found := holderInRefusal(refusal)
	waited := s.options.Wait > 0 && !h.isKept() // a waiter hears of a success only at its next heartbeat
	if !found || waited {
		st, err := s.locker.Inspect(ctx, s.name)
		if err != nil {
			return err
		}
		if !h.stillHolds(st) { // on Redis, only a refusal dates the holder by our own clock
			h, found = holderInStatus(st)
		}
	}
	if errors.Is(refusal, context.DeadlineExceeded) { // our limit must not look like the end of ctx
		refusal = &redlock.QuorumError{Op: "acquire", Name: s.name, Reasons: []error{redlock.ErrHeld}}
	}
	current := s.timing.isCurrent(h)
	switch {
	case !found && time.Since(s.began) >= s.doubtLimit():
		return unknownHolderError(s.name)
	case !found, !current && s.mayPass(h):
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

// mayBeRival reports whether h may be a caller that is being refused itself. On Redis such a caller has
// its key for a round trip, which hides that the name is still kept for the last period.
func (s *starter) mayBeRival(h holder, refusal error) bool {
	e, ok := errors.AsType[*redlock.QuorumError](refusal)
	onRedis := ok && e.Store == ""
	hasTime := time.Since(s.began) < min(s.timing.deadline().Sub(s.began)/4, maxRivalry)
	return onRedis && !h.isKept() && time.Since(h.since) < rivalAge && hasTime
}

// mayPass reports whether h, which is not the run of this period, may be out of the way in time.
func (s *starter) mayPass(h holder) bool {
	if h.isKept() { // the last period's hold overlaps this period a little
		patience := min(maxMargin, s.limit)
		return h.keptUntil.Sub(s.began) < patience
	}
	// On etcd a waiter has no time until it has taken over, and one that has died never does.
	mayBeWaiter := h.since.IsZero() && h.owner != ""
	return s.waitLeft() > 0 || mayBeWaiter && time.Since(s.began) < s.doubtLimit()
}

// doubtLimit is how long after began the start gives up if it cannot tell who has the name. It
// outlasts Options.Wait, because a name that has come free just as the wait ended needs another try.
func (s *starter) doubtLimit() time.Duration {
	if s.options.Wait > 0 {
		return min(s.options.Wait, s.limit) + minLimit
	}
	return maxDoubt
}
