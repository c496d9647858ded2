package crontab

import (
	"slices"
	"strings"
	"testing"
	"time"

	"example.com/redlock/every"
)

func mustParse(t *testing.T, text string) *Schedule {
	t.Helper()
	s, err := Parse(text)
	if err != nil {
		t.Fatalf("Parse(%q) returned %v, want no error", text, err)
	}
	return s
}

func TestTicks(t *testing.T) {
	// The times are UTC. Each is the tick after the one before it.
	for _, c := range []struct{ text, times string }{
		{"CRON_TZ=UTC */20 0 3 * * *", "2027-01-01 03:00:20, 2027-01-01 03:00:40, 2027-01-02 03:00:00"},
		{"TZ=UTC\t@monthly", "2027-01-01 00:00:00, 2027-02-01 00:00:00"},
		{"CRON_TZ=UTC 0 0 * * tue,6-7", "2027-01-01 00:00:00, 2027-01-02 00:00:00, 2027-01-03 00:00:00, 2027-01-05 00:00:00"},
		{"CRON_TZ=UTC 0 0 * * FRI-7", "2027-01-01 00:00:00, 2027-01-02 00:00:00, 2027-01-03 00:00:00, 2027-01-08 00:00:00"},
		{"CRON_TZ=UTC 0 0 2 * mon", "2027-01-01 00:00:00, 2027-01-02 00:00:00, 2027-01-04 00:00:00"},
		{"CRON_TZ=Europe/Berlin 0 12 29 2 *", "2040-02-29 11:00:00, 2044-02-29 11:00:00"},
		{"CRON_TZ=Europe/Berlin 30 2 * * *", "2027-03-27 01:30:00, 2027-03-28 01:00:00, 2027-03-29 00:30:00"},
		{"CRON_TZ=Europe/Berlin 30 2 * * *", "2027-10-30 00:30:00, 2027-10-31 00:30:00, 2027-11-01 01:30:00"},
		{"CRON_TZ=Europe/Berlin 30 * * * *", "2027-10-31 00:30:00, 2027-10-31 01:30:00, 2027-10-31 02:30:00"},
	} {
		s, times := mustParse(t, c.text), strings.Split(c.times, ", ")
		tick, _ := time.Parse(time.DateTime, times[0])
		for _, want := range times[1:] {
			tick = s.Next(tick)
			if got := tick.Format(time.DateTime); got != want {
				t.Errorf("%q: %s, want %s", c.text, got, want)
			}
		}
	}
}

var badExpressions = map[string]string{
	"":                           "5 fields",
	"0 3 * *":                    "found 4",
	"CRON_TZ=UTC":                "found 0",
	"CRON_TZ=Mars 0 3 * * *":     "CRON_TZ",
	"CRON_TZ= 0 3 * * *":         "CRON_TZ",
	"TZ=UTC TZ=UTC 0 3 * * *":    "the second field",
	"60 0 3 * * *":               "the second field",
	"*/0 3 * * *":                "the minute field",
	", 3 * * *":                  "the minute field",
	"0 24 * * *":                 "the hour field",
	"0 3 0 * *":                  "the day of month field",
	"0 3 30 2 *":                 "the day of month field",
	"0 3 * 13 *":                 "the month field",
	"0 3 * * 8":                  "the day of week field",
	"@every 1h":                  "--every",
	"@reboot":                    "@daily",
	strings.Repeat("1,", 100000): "longer",
}

func TestErrorsNameTheField(t *testing.T) {
	for text, says := range badExpressions {
		if _, err := Parse(text); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%.40q: %v, want %q", text, err, says)
		}
	}
}

func TestAZoneIsRequiredExactlyIfTheTicksDependOnIt(t *testing.T) {
	ticks := func(s *Schedule) (ticks []int64) {
		for tick := time.Date(2027, time.January, 29, 0, 0, 0, 0, time.UTC); len(ticks) < 5000; ticks = append(ticks, tick.Unix()) {
			tick = s.Next(tick)
		}
		return ticks
	}
	for _, text := range []string{
		"* * * * *", "*/30 * * * * *", "*/5 * * * *", "*/15 0-23 1-31 jan-dec 1-7", "2-59/3 * * * *", "7,22,37,52 * * * *",
		"*/2 * * * *", "*/10 * * * *", "*/30 * * * *", "@hourly", "0 3 * * *", "* 9-17 * * *", "* * 1 * *", "* * * 2 *", "* * * * 1-5",
	} {
		inUTC := ticks(mustParse(t, "CRON_TZ=UTC "+text))
		depends := !slices.Equal(inUTC, ticks(mustParse(t, "CRON_TZ=Asia/Kathmandu "+text)))
		mustParse(t, "CRON_TZ=Local "+text)
		if _, err := Parse(text); depends != (err != nil) || depends && !strings.Contains(err.Error(), "'CRON_TZ=Local "+text+"'") {
			t.Errorf("Parse(%q) returned %v, want an error that shows the remedy: %v", text, err, depends)
		}
	}
}

func FuzzWhatParsesHasPeriods(f *testing.F) {
	f.Add("CRON_TZ=Australia/Lord_Howe */7 15,45 1-3 * * 5-7", uint32(1_822_490_000))
	f.Add("CRON_TZ=Pacific/Apia @daily", uint32(1_325_200_000))
	f.Fuzz(func(t *testing.T, text string, seconds uint32) {
		s, err := Parse(text)
		if err != nil {
			return
		}
		now := time.Unix(int64(seconds%3_000_000_000), 0)
		if p, err := every.PeriodAt(s, now); err != nil || now.Before(p.Begin) || !now.Before(p.End) {
			t.Errorf("PeriodAt(%v) = %+v, %v, want a period that contains that time", now, p, err)
		}
	})
}
