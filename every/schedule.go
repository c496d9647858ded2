package every

import (
	"time"

	"example.com/redlock/backend"
)

// Schedule determines when a job is due. For example, cron.ParseStandard("CRON_TZ=UTC 0 3 * * *") from
// robfig/cron returns a Schedule. Its time zone must be the scheduler's, or two starts can fall into one
// period, and the second is skipped.
//
// The implementation decides the syntax and how to handle daylight saving time, so both can differ
// from the command's --schedule. In particular, robfig/cron has no tick in an hour that daylight
// saving time skips, and two in an hour that it repeats. A job that is due at 02:30 in Berlin therefore
// misses a night in spring, and can run twice in a night in autumn. Use UTC or another hour to avoid that.
type Schedule interface {
	// Next returns the first tick after t. All hosts must get the same ticks whenever they ask, so a
	// schedule that counts from t, such as "@every 1h", does not work.
	Next(t time.Time) time.Time
}

// Period is the interval in which a run counts for one tick of a Schedule. To allow for early hosts,
// it begins shortly before the tick. This margin is a sixth of the time since the previous tick, but
// at most a minute.
type Period struct {
	// Tick is when the job is due, and Next is the tick after it.
	Tick, Next time.Time
	// Begin is Tick minus the margin, and End is when the next period begins.
	Begin, End time.Time
}

// PeriodAt returns the period of s that contains t. It returns ErrBadOption if s is nil, is a relative
// interval such as "@every 24h", has ticks less than MinPeriod apart, or has no next tick within ten
// years.
func PeriodAt(s Schedule, t time.Time) (Period, error) {
	if s == nil {
		return Period{}, backend.BadOption("the schedule is nil")
	}
	t = t.Round(0) // strip the monotonic reading, because ticks are wall-clock times
	p, err := periodOfLastTick(s, t)
	if err == nil && !t.Before(p.End) {
		return periodOfLastTick(s, p.Next.In(t.Location()))
	}
	return p, err
}

func periodOfLastTick(s Schedule, t time.Time) (Period, error) {
	next := s.Next(t)
	switch {
	case !next.After(t) || next.Sub(t) > backend.MaxKeepUntil:
		return Period{}, backend.BadOption("the schedule has no next tick")
	case !s.Next(next.Add(-time.Nanosecond)).Equal(next):
		return Period{}, backend.BadOption("the schedule is an interval, so each host would have its own ticks: use fixed times or every.Do")
	}
	tick := lastTick(s, t)
	if gap := next.Sub(tick); gap < MinPeriod {
		return Period{}, backend.BadOption("the ticks of the schedule are %v apart, which is below %v", gap, MinPeriod)
	}
	previous := lastTick(s, tick.Add(-time.Nanosecond))
	return Period{Tick: tick, Next: next, Begin: marginBefore(tick, previous), End: marginBefore(next, tick)}, nil
}

// maxMargin bounds how long before its tick a period begins.
const maxMargin = time.Minute

func marginBefore(tick, previous time.Time) time.Time {
	return tick.Add(-min(tick.Sub(previous)/6, maxMargin))
}

// lastTick returns the last tick at or before t, or a time long ago if there is none. A Schedule can
// only look ahead, so lastTick searches backward in doubling steps until it passes a tick, and then
// bisects.
func lastTick(s Schedule, t time.Time) time.Time {
	ticksAfter := func(from time.Time) bool {
		next := s.Next(from)
		return next.After(from) && !next.After(t)
	}
	early, late := t.Add(-MinPeriod), t
	for !ticksAfter(early) {
		if t.Sub(early) > backend.MaxKeepUntil {
			return early
		}
		early, late = early.Add(early.Sub(t)), early
	}
	for late.Sub(early) > time.Millisecond {
		if middle := early.Add(late.Sub(early) / 2); ticksAfter(middle) {
			early = middle
		} else {
			late = middle
		}
	}
	return s.Next(early)
}
