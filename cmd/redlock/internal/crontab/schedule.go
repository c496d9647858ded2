package crontab

import (
	"time"

	"github.com/robfig/cron/v3"
)

// Schedule is an every.Schedule.
//
// When the clocks change, cron(8) starts a job with a fixed time exactly once: right after a skipped hour, and only
// in the first pass of a repeated one. robfig/cron has no tick in the first case, so that start would be mistaken for
// a late start of the previous day, and silently skipped. robfig/cron is therefore only asked about times with a
// constant offset from UTC.
type Schedule struct {
	// spec has the location time.Local, which makes it use the location of its argument.
	spec *cron.SpecSchedule
	zone *time.Location
	// fixedTime is set unless the minute or the hour begins with *.
	fixedTime bool
}

// Next returns the first tick after t, or zero if there is none within five years.
func (s *Schedule) Next(t time.Time) time.Time {
	for from := t.Add(time.Nanosecond); ; {
		begin, end := s.offsetBounds(from)
		offset := s.offset(from)
		if s.fixedTime && !begin.IsZero() {
			// This is where the clocks would be without the change: before begin if they have skipped an
			// hour, and after it if they repeat one.
			resume := begin.Add(s.offset(begin.Add(-time.Nanosecond)) - offset)
			if from.Equal(begin) || from.Before(resume) {
				from = resume
			}
		}
		next := s.spec.Next(from.Add(-time.Nanosecond).In(time.FixedZone("", int(offset.Seconds()))))
		switch {
		case next.IsZero():
			return next
		case next.Before(begin):
			return begin.In(t.Location())
		case end.IsZero() || next.Before(end):
			return next.In(t.Location())
		}
		from = end
	}
}

func (s *Schedule) offset(t time.Time) time.Duration {
	_, seconds := t.In(s.zone).Zone()
	return time.Duration(seconds) * time.Second
}

// offsetBounds returns a span around t in which the offset is constant. An open end is zero.
func (s *Schedule) offsetBounds(t time.Time) (begin, end time.Time) {
	begin, end = t.In(s.zone).ZoneBounds()
	if !end.IsZero() && !end.After(t) { // ZoneBounds ends a leap year after 365 days
		end = end.Add(24 * time.Hour)
	}
	return begin, end
}
