package every

import (
	"context"
	"errors"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/hidden"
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
	if st.Remaining%time.Second == 0 { // etcd counts in whole seconds, and shows one for a lease that it is about to revoke
		rounding = time.Second
	}
	return sighting{st, asked.Add(st.Remaining - rounding), time.Now().Add(st.Remaining + rounding)}, err
}

// lookAtRun looks at the job's lock. While the outcome is Pending, the expiry is that of the mark.
func (j job) lookAtRun(ctx context.Context) (sighting, periodic.Outcome, error) {
	run, err := j.look(ctx, j.name)
	if err != nil || !run.Kept {
		return run, periodic.NoFailure, err
	}
	mark, err := j.look(ctx, periodic.MarkName(j.name))
	if err == nil && !periodic.IsMark(mark.Status) { // the store may have lost the reservation too, since the first look
		run, err = j.look(ctx, j.name)
		return run, periodic.NoFailure, err
	}
	run.earliest, run.latest = mark.earliest, mark.latest
	return run, periodic.OutcomeOf(run.Status, mark.Status), err
}

func (s sighting) isLease() bool { return s.Held && !s.Kept }

// change is what has become of a lease.
type change int

const (
	unchanged change = iota // it lasts, and the wait is over
	renewed
	released // it has ended before its expiry
	expired
	abandoned // a run has left the lock free before its expiry, and has not reclaimed it
)

// rivalAge is how long a caller that Redis is refusing may appear as the holder. That normally lasts for a round trip.
const rivalAge = 250 * time.Millisecond

// follow waits until the lease on a lock has ended. Without Options.Wait it also returns at a renewal, which shows that
// the holder is alive, and does not leave a live run's lock to the caller, because only a waiter takes over.
func (s *starter) follow(ctx context.Context, lock string, refusal error) (change, error) {
	first, err := s.look(ctx, lock)
	if err != nil || !first.isLease() {
		return released, err
	}
	last, began, waits := first, time.Now(), s.options.Wait > 0
	var isRun, vanished bool
	for looks := 0; ; looks++ {
		if s.options.OnWait != nil {
			s.options.OnWait(redlock.Wait{Position: -1, Owner: last.Owner, Remaining: last.Remaining, Disputed: last.Disputed, Err: refusal})
		}
		if !s.backOff(ctx, looks) {
			return unchanged, ctx.Err()
		}
		over := waits && s.waitLeft() <= 0 || !waits && time.Now().After(first.latest)
		now, err := s.look(ctx, lock)
		gone, early := !now.isLease() || now.Token != first.Token || now.Owner != first.Owner, time.Now().Before(last.earliest)
		mustLeave := isRun && !waits && lock == s.name && time.Now().Before(s.period.End)
		switch {
		case errors.Is(err, redlock.ErrNoQuorum) && !over: // the run may outlast an outage
		case err != nil:
			return unchanged, err
		case !now.Held && (vanished || early && mustLeave):
			if vanished = true; over {
				return abandoned, nil
			}
		case gone && (early || vanished):
			return released, nil
		case gone:
			return expired, nil
		case !waits && now.earliest.After(first.latest) && now.earliest.After(time.Now()) && !now.Broken && !now.Disputed:
			return renewed, nil
		case over:
			return unchanged, nil
		default:
			last, isRun, vanished = now, time.Since(began) > rivalAge && !first.Broken, false
		}
	}
}

// keepWatching calls Options.OnUnfinished, if the run of h turns out not to succeed.
func (s *starter) keepWatching(ctx context.Context, h holder) {
	if s.options.OnUnfinished == nil {
		return
	}
	ctx, done := hidden.UntilClose(s.locker, ctx)
	go func() {
		defer done()
		if err := s.watch(ctx, h.owner); err != nil && ctx.Err() == nil {
			s.options.OnUnfinished(err)
		}
	}()
}

// watch returns when the period's run has ended. It never acquires the lock, because the caller has returned.
func (s *starter) watch(ctx context.Context, owner string) error {
	expiry := time.Now().Add(s.ttl())
	last := sighting{redlock.Status{Owner: owner}, expiry, expiry}
	for {
		run, outcome, err := s.lookAtRun(ctx)
		// Within the period, another host may take over. Afterwards, another holder belongs to the next period.
		late := !time.Now().Before(s.period.End)
		ours := !late || last.Token == 0 || run.Token == last.Token
		switch {
		case err != nil, ours && outcome == periodic.Unknown:
			if late && time.Now().After(last.latest) {
				return err
			}
		case ours && (run.isLease() || outcome == periodic.Pending):
			last = run
		case run.Kept && ours && outcome == periodic.NoFailure, late && !(run.Kept && ours) && time.Now().Before(last.earliest):
			return nil // after its period, a run that releases its lease leaves no record, but reports its own failure
		case run.Kept && ours, time.Now().After(last.latest): // until then, the run may reclaim a lease that Redis has lost
			return s.unfinished(last.Owner, "")
		}
		if !wait.Sleep(ctx, wait.Jitter(s.ttl()/6)) {
			return nil
		}
	}
}
