package crontab

import (
	"regexp"
	"time"
)

const (
	// zoneStep is the smallest difference between two time zones.
	zoneStep = 15 * time.Minute
	// lastSkippedHour is the latest hour of the day that daylight saving skips anywhere.
	lastSkippedHour = 3
)

// SuspectsZone reports whether a skipped start may be a lost run, because the schedule names no time zone
// and the scheduler may use another one. tick is the scheduled time of the start's period, and used is when
// another start has used that period, or zero. off is the distance from tick that causes the suspicion.
//
// A run is lost when the scheduler starts the job twice in one period. In any zone those starts are at least
// the schedule's shortest gap apart, and the first comes at most a margin before the tick. A start that is
// sooner than that after the tick is therefore only another host's, and the limit must shrink with the gap:
// "*/5 9-17 * * *" loses runs from five minutes after its last tick.
func (s *Schedule) SuspectsZone(tick, start, used time.Time) (off time.Duration, suspect bool) {
	if s.zoneNamed {
		return 0, false
	}
	gap := min(s.shortestGap(), zoneStep)
	margin := min(gap/6, time.Minute) // as in every.Period
	if late := start.Sub(tick); late >= gap-margin {
		return late, true
	}
	// After a long gap the margin is a whole minute, which can hold the previous start of "* 9-17 * * *".
	if !used.IsZero() && tick.Sub(used) > margin && start.Sub(used) >= gap-margin {
		return used.Sub(tick), true
	}
	return 0, false
}

// shortestGap returns the least time between two starts in any zone, as if the job were due every day.
func (s *Schedule) shortestGap() time.Duration {
	const day = 24 * time.Hour
	times := s.timesOfDay()
	gap, previous := day, times[len(times)-1]-day
	for _, t := range times {
		earliest := t
		if hour := t.Truncate(time.Hour); s.fixedTime && hour > previous && hour <= lastSkippedHour*time.Hour {
			earliest = hour // if the clocks skip this hour, cron starts the job at once
		}
		gap = min(gap, earliest-previous)
		previous = t
	}
	return gap
}

// timesOfDay returns the times after midnight at which the job is due, in ascending order.
func (s *Schedule) timesOfDay() (times []time.Duration) {
	minutes, seconds := durations(s.spec.Minute, time.Minute), durations(s.spec.Second, time.Second)
	for _, hour := range durations(s.spec.Hour, time.Hour) {
		for _, minute := range minutes {
			for _, second := range seconds {
				times = append(times, hour+minute+second)
			}
		}
	}
	return times
}

// durations returns the values in the bit set of a field. The bits above 59 are the parser's own.
func durations(bits uint64, unit time.Duration) (values []time.Duration) {
	for n := range time.Duration(60) {
		if bits>>n&1 == 1 {
			values = append(values, n*unit)
		}
	}
	return values
}

// ZoneName names the schedule's time zone for people. The system's zone has only an abbreviation, such as
// "CET (+01:00)", which depends on t.
func (s *Schedule) ZoneName(t time.Time) string {
	if name := s.zone.String(); name != "Local" {
		return name
	}
	return t.In(s.zone).Format("MST (-07:00)")
}

// meansUTC matches the values of TZ for which UTC is the right fallback: none, the system's zone if its file
// is missing, and POSIX rules without an offset or daylight saving, such as UTC0.
var meansUTC = regexp.MustCompile(`^:?(|/etc/localtime|(?i:UTC|GMT)|([A-Za-z]{3,}|<[^>]+>)[+-]?0+(:00){0,2})$`)

// IgnoresTZ reports whether the schedule is read in UTC although tz, the value of TZ, asks for another zone.
// Go falls back to UTC without an error for a misspelt name, or for a POSIX rule such as CET-1CEST.
func (s *Schedule) IgnoresTZ(tz string) bool {
	return s.zone == time.Local && s.zone.String() == "UTC" && !meansUTC.MatchString(tz)
}
