package crontab

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/robfig/cron/v3"

	"example.com/redlock/every"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/locktest"
)

// zones have no daylight saving, or have it on different dates, at midnight, or by half an hour.
var zones = []string{
	"UTC", "Europe/London", "Europe/Berlin", "America/New_York", "America/Santiago", "America/St_Johns",
	"Asia/Kolkata", "Asia/Kathmandu", "Australia/Sydney", "Australia/Lord_Howe",
}

// yearSchedules maps expressions to the least time between two of their starts.
var yearSchedules = map[string]time.Duration{
	"0 3 * * *":          23 * time.Hour,
	"30 2 * * *":         23 * time.Hour,
	"@daily":             23 * time.Hour,
	"0 3 * * 0":          167 * time.Hour,
	"0 9 * * 1-5":        23 * time.Hour,
	"0 1 1 * *":          671 * time.Hour,
	"0 0 31 * *":         743 * time.Hour,
	"@hourly":            30 * time.Minute,
	"0 */6 * * *":        5 * time.Hour,
	"0 3,4,5 * * *":      time.Hour,
	"0 8,12,13,20 * * *": time.Hour,
	"15,45 9-17 * * 1-5": 30 * time.Minute,
	"*/15 8-11 * * *":    15 * time.Minute,
	"50 0-3 * * *":       10 * time.Minute, // when the clocks skip an hour
	"0,5 3,4 * * *":      5 * time.Minute,
	"*/5 9-10 * * 1":     5 * time.Minute,
	"* 9-10 1 * *":       time.Minute,
}

var newYear = time.Date(2027, time.January, 1, 0, 0, 0, 0, time.UTC)

// assuming returns the schedule as redlock reads it on a host whose local zone is zone.
func assuming(t *testing.T, zone, text string) *Schedule {
	t.Helper()
	s := mustParse(t, text)
	s.zone = mustParse(t, "CRON_TZ="+zone+" "+text).zone
	return s
}

// tickList is a schedule whose ticks have been computed in advance, which is many times faster.
type tickList []time.Time

func ticksOf(s every.Schedule, from, to time.Time) (ticks tickList) {
	for t := s.Next(from); t.Before(to); t = s.Next(t) {
		ticks = append(ticks, t)
	}
	return ticks
}

func (l tickList) Next(t time.Time) time.Time {
	return l[slices.IndexFunc(l, t.Before)]
}

func yearOf(s every.Schedule) tickList { return ticksOf(s, newYear, newYear.AddDate(1, 0, 0)) }

// periodsOf returns the periods of s, from before the year until after it.
func periodsOf(t *testing.T, s *Schedule) (periods []every.Period) {
	t.Helper()
	ticks := ticksOf(s, newYear.AddDate(0, -3, 0), newYear.AddDate(1, 3, 0))
	for i := 1; i < len(ticks)-1; i++ {
		p, err := every.PeriodAt(ticks[i-1:i+2], ticks[i])
		if err != nil {
			t.Fatal(err)
		}
		periods = append(periods, p)
	}
	return periods
}

// schedulerStarts returns when Debian's cron and Kubernetes start a job in zone during the year. They
// differ when the clocks change.
func schedulerStarts(t *testing.T, zone, text string) []tickList {
	t.Helper()
	kubernetes, err := cron.ParseStandard("CRON_TZ=" + zone + " " + text)
	if err != nil {
		t.Fatal(err)
	}
	return slices.CompactFunc([]tickList{yearOf(assuming(t, zone, text)), yearOf(kubernetes)}, func(a, b tickList) bool {
		return slices.EqualFunc(a, b, time.Time.Equal)
	})
}

// skips plays starts, which are in order, and counts the skips with and without a message.
func skips(s *Schedule, periods []every.Period, starts []time.Time) (reported int, silent []time.Time) {
	var used time.Time
	for _, start := range starts {
		for !start.Before(periods[0].End) {
			periods = periods[1:]
		}
		if used.Before(periods[0].Begin) {
			used = start
		} else if _, suspect := s.SuspectsZone(periods[0].Tick, start, used); suspect {
			reported++
		} else {
			silent = append(silent, start)
		}
	}
	return reported, silent
}

func delayed(r *rand.Rand, ticks tickList, limit time.Duration) (starts []time.Time) {
	for _, tick := range ticks {
		starts = append(starts, tick.Add(upTo(r, pick(r, time.Second, limit))))
	}
	return starts
}

func TestAYearLosesNoRunInSilenceAndHasNoFalseAlarm(t *testing.T) {
	zones := zones
	if testing.Short() || testaid.RaceDetector { // the detector makes this arithmetic ten times as slow
		zones = zones[:3]
	}
	var starts, lost int
	for text, gap := range yearSchedules {
		t.Run(text, func(t *testing.T) {
			r := rand.New(rand.NewPCG(1, 0))
			ticksIn := make(map[string][]tickList)
			for _, zone := range zones {
				ticksIn[zone] = schedulerStarts(t, zone, text)
			}
			for _, local := range zones {
				s := assuming(t, local, text)
				periods := periodsOf(t, s)
				wantSilentFleet(t, r, s, periods, ticksIn[local][0], min(gap*3/4, 13*time.Minute))
				for _, zone := range zones {
					for _, ticks := range ticksIn[zone] { // there is one host, so each skip is a lost run
						reported, silent := skips(s, periods, delayed(r, ticks, min(gap/6, 5*time.Minute)))
						if len(silent) > 0 {
							t.Errorf("started in %s and read in %s: %d runs were lost in silence, first at %v", zone, local, len(silent), silent[0])
						}
						starts += len(ticks)
						lost += reported
					}
				}
			}
		})
	}
	t.Logf("%d starts, of which %d were skipped with a message", starts, lost)
}

// wantSilentFleet plays three hosts in the scheduler's zone. The clock of one is ahead, and the others start late.
func wantSilentFleet(t *testing.T, r *rand.Rand, s *Schedule, periods []every.Period, ticks tickList, maxDelay time.Duration) {
	t.Helper()
	starts := slices.Concat(delayed(r, ticks, maxDelay), delayed(r, ticks, maxDelay))
	for _, tick := range ticks {
		starts = append(starts, tick.Add(-2*time.Second))
	}
	slices.SortFunc(starts, time.Time.Compare)
	if reported, silent := skips(s, periods, starts); reported > 0 || len(silent) != 2*len(ticks) {
		t.Errorf("a fleet in %v had %d messages and %d silent skips, want 0 and %d", s.zone, reported, len(silent), 2*len(ticks))
	}
}

// This confirms with real locks that the function skips counts the right starts.
func TestAYearOfLocksLosesOnlyTheReportedRuns(t *testing.T) {
	for _, c := range []struct{ text, zone, local string }{
		{"0 3 * * *", "Europe/London", "UTC"},
		{"0 3 * * 1-5", "Europe/Berlin", "Africa/Lagos"},
		{"0 3 * * 0", "America/New_York", "America/Bogota"},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := assuming(t, c.local, c.text)
			starts := delayed(rand.New(rand.NewPCG(1, 0)), yearOf(assuming(t, c.zone, c.text)), time.Minute)
			time.Sleep(time.Until(newYear))
			lk, service := locktest.New(t, 1, nil)
			_ = lk.Close(t.Context())
			lost := 0
			for _, start := range starts {
				time.Sleep(time.Until(start))
				lk := service.Open(t, nil)
				run, err := every.StartSchedule(t.Context(), lk, "job", s, nil)
				if skip, ok := errors.AsType[*every.SkipError](err); ok {
					lost++
					period, _ := every.PeriodAt(s, start)
					if _, suspect := s.SuspectsZone(period.Tick, start, skip.Since); !suspect {
						t.Errorf("%+v: the run at %v was lost in silence", c, start)
					}
				} else if err != nil || run.Lease.Release(t.Context()) != nil {
					t.Fatalf("%+v: the start at %v returned %v, want a run whose lease can be released", c, start, err)
				}
				_ = lk.Close(t.Context())
			}
			if want, _ := skips(s, periodsOf(t, s), starts); lost != want || lost == 0 {
				t.Errorf("%+v: %d runs were lost, want %d and at least one", c, lost, want)
			}
		})
	}
}

func TestWhenASkipBecomesSuspect(t *testing.T) {
	for text, limit := range map[string]time.Duration{
		"0 3 * * *":       14 * time.Minute,
		"@hourly":         14 * time.Minute,
		"55 9-17 * * *":   14 * time.Minute,
		"0,55 0,23 * * *": 250 * time.Second,
		// These limits are the ends of the periods, so such a job never warns.
		"*/15 * * * *": 14 * time.Minute,
		"*/5 * * * *":  250 * time.Second,
		"* * * * *":    50 * time.Second,
	} {
		s := mustParse(t, text)
		_, before := s.SuspectsZone(newYear, newYear.Add(limit-time.Millisecond), time.Time{})
		if off, suspect := s.SuspectsZone(newYear, newYear.Add(limit), time.Time{}); before || !suspect || off != limit {
			t.Errorf("%q: SuspectsZone is %t just before %v, and then %t and off by %v, want false, and then true and off by that time",
				text, before, limit, suspect, off)
		}
		if _, suspect := mustParse(t, "CRON_TZ=UTC "+text).SuspectsZone(newYear, newYear.Add(time.Hour), newYear); suspect {
			t.Errorf("%q is suspect although it names its zone", text)
		}
	}
}

func TestTheSystemsZoneIsNamedByItsOffset(t *testing.T) {
	s := mustParse(t, "@daily")
	s.zone = time.FixedZone("Local", 5*3600+1800)
	if got := s.ZoneName(newYear); got != "Local (+05:30)" {
		t.Errorf("ZoneName() = %q, want Local (+05:30)", got)
	}
}
