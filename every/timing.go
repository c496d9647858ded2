package every

import "time"

// timing has the rules in which the two kinds of period differ, for one start.
type timing interface {
	length() time.Duration
	// deadline is until when the start may take the name. After it a free name no longer shows that
	// the period has not run.
	deadline() time.Time
	// minHold is how long the name is kept, or 0 if that depends on when it is taken.
	minHold() time.Duration
	// keepUntil returns until when the name is kept for a run that has taken it at acquired.
	keepUntil(acquired time.Time) (time.Time, error)
	// isCurrent reports whether h is the run of this period.
	isCurrent(h holder) bool
}

// fixed is the timing of a period that has only a length. Hosts start within a third of it.
type fixed struct {
	period  time.Duration
	began   time.Time
	maxKeep time.Duration
}

func (f fixed) length() time.Duration { return f.period }

// A caller that began a third of the period after the winner must be done before the half is over.
func (f fixed) deadline() time.Time { return f.began.Add(min(f.period/6, f.maxKeep/3)) }

func (f fixed) minHold() time.Duration { return min(f.period/2, f.maxKeep) }

func (f fixed) keepUntil(acquired time.Time) (time.Time, error) {
	return acquired.Add(f.minHold()), nil
}

func (f fixed) isCurrent(h holder) bool {
	return h.isKept() || h.since.After(f.began.Add(-f.period/2))
}

// scheduled is the timing of a period of a Schedule.
type scheduled struct {
	schedule Schedule
	period   Period
}

func (s scheduled) length() time.Duration { return s.period.Next.Sub(s.period.Tick) }

func (s scheduled) deadline() time.Time { return s.period.End }

func (scheduled) minHold() time.Duration { return 0 }

// A run belongs to the period in which it took the name, because that is all that other hosts can see.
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
	// The end of the hold needs no clock of the store. But a host that uses a fixed period keeps the
	// name for another time.
	endsWithPeriod := h.keptUntil.Sub(p.keepUntil()).Abs() <= 2*p.skew()
	return endsWithPeriod || beganInPeriod && h.keptUntil.After(p.Tick)
}

// skew is by how much the clocks of two hosts may differ: a quarter of the margin.
func (p Period) skew() time.Duration { return p.Next.Sub(p.End) / 4 }

// keepUntil is a little after the end, so that a host whose clock is behind does not repeat the period.
func (p Period) keepUntil() time.Time { return p.End.Add(p.skew()) }
