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

// sighting is one look at a lock. Its lease expires between earliest and latest, unless it is renewed.
type sighting struct {
	redlock.Status
	earliest, latest time.Time
}

func (j job) look(ctx context.Context, lock string) (sighting, error) {
	asked := time.Now()
	st, err := j.locker.Inspect(ctx, lock)
	rounding := 10 * time.Millisecond
	if st.Remaining%time.Second == 0 { // etcd counts in whole seconds
		rounding = time.Second
	}
	return sighting{st, asked.Add(st.Remaining), time.Now().Add(st.Remaining + rounding)}, err
}

func (s sighting) isLease() bool { return s.Held && !s.Kept }

// change is what has become of a lease.
type change int

const (
	unchanged change = iota // it lasts, and the wait is over
	renewed
	released // it has ended before its expiry
	expired
)

// follow waits until the lease on a lock has ended. Without Options.Wait it also returns at a renewal, which shows
// that the holder is alive. On Redis, a caller that is being refused appears as a holder too, but only for a round trip.
func (s *starter) follow(ctx context.Context, lock string, refusal error) (change, error) {
	first, err := s.look(ctx, lock)
	if err != nil || !first.isLease() {
		return released, err
	}
	last := first
	for looks := 0; ; looks++ {
		if s.options.OnWait != nil {
			s.options.OnWait(redlock.Wait{Position: -1, Owner: last.Owner, Remaining: last.Remaining, Disputed: last.Disputed, Err: refusal})
		}
		if !s.backOff(ctx, looks) {
			return unchanged, ctx.Err()
		}
		over := s.waitLeft() <= 0 && (s.options.Wait > 0 || time.Now().After(first.latest))
		now, err := s.look(ctx, lock)
		switch gone := !now.isLease() || now.Token != first.Token || now.Owner != first.Owner; {
		case errors.Is(err, redlock.ErrNoQuorum) && !over: // the run may outlast an outage
			continue
		case err != nil:
			return unchanged, err
		case gone && time.Now().Before(last.earliest):
			return released, nil
		case gone:
			return expired, nil
		case s.options.Wait <= 0 && now.earliest.After(first.latest) && !now.Broken && !now.Disputed:
			return renewed, nil
		case over:
			return unchanged, nil
		}
		last = now
	}
}

// watch returns the error for Options.OnUnfinished, or nil if the period's run succeeds or outlasts the period. It
// never acquires the lock, because the caller has returned.
func (s *starter) watch(ctx context.Context, owner string) (err error) {
	// A run may reclaim a lease that Redis has lost until it expires, so a free lock proves nothing before then.
	expiry := time.Now().Add(s.ttl())
	for time.Now().Before(s.period.End) && wait.Sleep(ctx, min(wait.Jitter(s.ttl()/6), time.Until(s.period.End))) {
		var mark sighting
		run, runErr := s.look(ctx, s.name)
		if err = runErr; run.Kept {
			mark, err = s.look(ctx, periodic.MarkName(s.name))
		}
		switch {
		case err != nil:
		case run.isLease():
			owner, expiry = run.Owner, run.latest
		case run.Kept && !periodic.Marks(mark.Status, run.Status):
			return nil
		case run.Kept && mark.Kept, !run.Kept && time.Now().After(expiry):
			return s.unfinished(cmp.Or(run.Owner, owner))
		}
	}
	return err
}
