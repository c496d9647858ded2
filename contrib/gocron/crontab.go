package gocronlock

import (
	"errors"
	"strings"
	"time"

	"github.com/robfig/cron/v3"

	"example.com/redlock/every"
)

// parser accepts what gocron's own parser does, with or without seconds.
var parser = cron.NewParser(cron.SecondOptional | cron.Minute | cron.Hour | cron.Dom | cron.Month | cron.Dow | cron.Descriptor)

// parse returns the schedule of crontab in a scheduler with this location.
func parse(crontab string, location *time.Location) (every.Schedule, error) {
	crontab = strings.Join(strings.Fields(crontab), " ")
	namesZone := strings.HasPrefix(crontab, "CRON_TZ=") || strings.HasPrefix(crontab, "TZ=")
	if namesZone && !strings.Contains(crontab, " ") { // the parser would panic
		return nil, errors.New("no fields follow the time zone")
	}
	parsed, err := parser.Parse(crontab)
	switch s := parsed.(type) {
	case cron.ConstantDelaySchedule:
		return every.Interval(s.Delay), nil
	case *cron.SpecSchedule:
		if !namesZone {
			s.Location = location
		}
	}
	return parsed, err
}
