package every

import "time"

// timing hides the differences between fixed and scheduled periods. A value serves one call of start.
type timing interface {
	length() time.Duration
	// deadline is the latest time to acquire the lock. After it, a free lock no longer proves that the job
	// has not run in this period.
	deadline() time.Time
	// minHold is the length of the minimum hold, or 0 if that depends on when the lock is acquired.
	minHold() time.Duration
	// keepUntil returns the end of the minimum hold for a run that acquired the lock at the given time.
	keepUntil(acquired time.Time) (time.Time, error)
	// isCurrent reports whether h is the run of this period.
	isCurrent(h holder) bool
}

// fixed is the timing of a period of fixed length. It assumes that all hosts start within a third of the
// period.
type fixed struct {
	period  time.Duration
	began   time.Time
	maxKeep time.Duration
}

func (f fixed) length() time.Duration { return f.period }

// deadline allows a sixth of the period, because a caller may start a third of the period after the
// winner, and must give up before the winner's minimum hold ends at half the period.
func (f fixed) deadline() time.Time { return f.began.Add(min(f.period/6, f.maxKeep/3)) }

func (f fixed) minHold() time.Duration { return min(f.period/2, f.maxKeep) }

func (f fixed) keepUntil(acquired time.Time) (time.Time, error) {
	return acquired.Add(f.minHold()), nil
}

// spread is how far apart the hosts may start.
func (f fixed) spread() time.Duration { return f.minHold() / 3 * 2 }

// holdRounding is how much longer than requested a minimum hold can appear. etcd counts in whole seconds, and has
// no lease below two.
const holdRounding = 3 * time.Second

// isCurrent recognizes this period's hold by the time that is left, which does not depend on the store's clock.
// However, a host that uses a Schedule sets a longer hold, which is recognized by its start.
func (f fixed) isCurrent(h holder) bool {
	if !h.isKept() {
		return h.since.After(f.began.Add(-f.period / 2))
	}
	return !h.disputed && time.Until(h.keptUntil) <= f.minHold()+holdRounding || f.began.Sub(h.since) <= f.minHold()
}

// scheduled is the timing of a period of a Schedule.
type scheduled struct {
	schedule Schedule
	period   Period
}

func (s scheduled) length() time.Duration { return s.period.Next.Sub(s.period.Tick) }

func (s scheduled) deadline() time.Time { return s.period.End }

func (scheduled) minHold() time.Duration { return 0 }

// keepUntil assigns a run to the period in which it acquired the lock, because other hosts cannot see
// when it began trying.
func (s scheduled) keepUntil(acquired time.Time) (time.Time, error) {
	if acquired.Before(s.period.End) {
		return s.period.keepUntil(), nil
	}
	later, err := PeriodAt(s.schedule, acquired)
	return later.keepUntil(), err
}

func (s scheduled) isCurrent(h holder) bool {
	p := s.period
	beganInPeriod := !h.since.Before(p.Begin)
	if !h.isKept() {
		return beganInPeriod
	}
	// Recognizing this period's hold by its end does not depend on the store's clock. However, the hold of a
	// host that uses a fixed period ends at a different time, so it is recognized by its start.
	endsWithPeriod := !h.disputed && h.keptUntil.Sub(p.keepUntil()).Abs() <= 2*p.skew()
	return endsWithPeriod || beganInPeriod && h.keptUntil.After(p.Tick)
}

// skew is the tolerated clock skew between two hosts, which is a quarter of the margin.
func (p Period) skew() time.Duration { return p.Next.Sub(p.End) / 4 }

// keepUntil returns the end of the period's minimum hold. It is shortly after End, so that a host whose
// clock is behind does not repeat the job. It is a date, whatever the Schedule returns: see backend.IsDate.
func (p Period) keepUntil() time.Time { return p.End.Add(p.skew()).Round(0) }
