package every

import (
	"time"

	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/periodic"
)

// MinPeriod is the shortest period.
const MinPeriod = time.Second

// Schedule determines when a job is due. For example, cron.ParseStandard("CRON_TZ=UTC 0 3 * * *") from
// robfig/cron returns a Schedule. Its time zone must be the scheduler's, or two starts can fall into one
// period, and the second is skipped.
//
// The implementation decides how to handle daylight saving time. Unlike the command's --schedule, robfig/cron has no
// tick in an hour that the clocks skip, and two in an hour that they repeat, so use UTC or another hour.
type Schedule interface {
	// Next returns the first tick after t. All hosts must get the same ticks whenever they ask, so a
	// schedule that counts from t, such as "@every 1h", needs an Interval instead.
	Next(t time.Time) time.Time
}

// Interval is a Schedule whose ticks are the multiples of a duration since the Unix epoch, so that they are the
// same on all hosts. It must be at least MinPeriod, and below a day.
type Interval time.Duration

// Next implements Schedule.
func (i Interval) Next(t time.Time) time.Time {
	d := time.Duration(i)
	return t.Round(0).Add(d - time.Duration(t.UnixNano())%d)
}

func (i Interval) check() error {
	switch d := time.Duration(i); {
	case d < MinPeriod:
		return lockerr.BadOption("the interval %v is below %v", d, MinPeriod)
	case d >= periodic.Day:
		return lockerr.BadOption("the interval %s", periodic.TooLong(d, "the schedule"))
	}
	return nil
}

// margin returns how long before its tick a period begins. Schedulers often start jobs at whole minutes, and their
// jitter must not decide the period, so the boundaries keep as far from those as they can.
func (i Interval) margin() time.Duration {
	step, rest := time.Minute, time.Duration(i) // their greatest common divisor separates the whole minutes within periods
	for rest != 0 {
		step, rest = rest, step%rest
	}
	margin := min(time.Duration(i)/6, maxMargin)
	return min(margin, (margin-step/2).Truncate(step)+step/2)
}

// Period is the interval in which a run counts for one tick of a Schedule. To allow for early hosts,
// it begins shortly before the tick. This margin is a sixth of the time since the previous tick, but
// at most a minute. For an Interval it may be less, so that no period begins at a whole minute.
type Period struct {
	// Tick is when the job is due, and Next is the tick after it.
	Tick, Next time.Time
	// Begin is Tick minus the margin, and End is when the next period begins.
	Begin, End time.Time
}

// IsOnTime reports whether a start at t is so close to the tick that it probably comes from a scheduler.
func (p Period) IsOnTime(t time.Time) bool {
	return t.Sub(p.Tick) <= max(p.Next.Sub(p.End), time.Second)
}

// skew is the tolerated clock skew between two hosts, which is a quarter of the margin.
func (p Period) skew() time.Duration { return p.Next.Sub(p.End) / 4 }

// keepUntil returns the end of the period's reservation. It is shortly after End, so that a host whose
// clock is behind does not repeat the job. It is a date, whatever the Schedule returns: see contract.IsDate.
func (p Period) keepUntil() time.Time { return p.End.Add(p.skew()).Round(0) }

// PeriodAt returns the period of s that contains t. It returns ErrBadOption if s is nil, is a relative
// interval such as "@every 24h", has ticks less than MinPeriod apart, or has no next tick within ten
// years, and for an invalid Interval.
func PeriodAt(s Schedule, t time.Time) (Period, error) {
	if s == nil {
		return Period{}, lockerr.BadOption("the schedule is nil")
	}
	t = t.Round(0) // strip the monotonic reading, because ticks are wall-clock times
	if i, ok := s.(Interval); ok {
		if err := i.check(); err != nil {
			return Period{}, err
		}
		next := i.Next(t.Add(i.margin()))
		tick := next.Add(-time.Duration(i))
		return Period{Tick: tick, Next: next, Begin: tick.Add(-i.margin()), End: next.Add(-i.margin())}, nil
	}
	p, err := periodOfLastTick(s, t)
	if err == nil && !t.Before(p.End) {
		return periodOfLastTick(s, p.Next.In(t.Location()))
	}
	return p, err
}

func periodOfLastTick(s Schedule, t time.Time) (Period, error) {
	next := s.Next(t)
	switch {
	case !next.After(t) || next.Sub(t) > contract.MaxKeepUntil:
		return Period{}, lockerr.BadOption("the schedule has no next tick")
	case !s.Next(next.Add(-time.Nanosecond)).Equal(next):
		return Period{}, lockerr.BadOption("the schedule is an interval, so each host would have its own ticks: use fixed times, or an every.Interval below a day")
	}
	tick := lastTick(s, t)
	if gap := next.Sub(tick); gap < MinPeriod {
		return Period{}, lockerr.BadOption("the ticks of the schedule are %v apart, which is below %v", gap, MinPeriod)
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
		if t.Sub(early) > contract.MaxKeepUntil {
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
