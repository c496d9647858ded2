// Package crontab reads the expression of --schedule, and computes its ticks as cron(8) does.
//
//	parse.go     the fields and the time zone
//	schedule.go  the ticks, also when the clocks change
package crontab

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	_ "time/tzdata" // container images often have no time zones

	"github.com/robfig/cron/v3"
)

// maxBytes is enough to list every value of every field.
const maxBytes = 1024

var (
	fieldNames  = []string{"second", "minute", "hour", "day of month", "month", "day of week"}
	fieldValues = []string{"0-59", "0-59", "0-23", "1-31", "1-12 or jan-dec", "0-7 or sun-sat"}
)

// Indexes of fieldNames.
const (
	minuteField  = 1
	hourField    = 2
	weekdayField = 5
)

var weekdayNumbers = strings.NewReplacer("sun", "0", "mon", "1", "tue", "2", "wed", "3", "thu", "4", "fri", "5", "sat", "6")

var parser = cron.NewParser(cron.Second | cron.Minute | cron.Hour | cron.Dom | cron.Month | cron.Dow | cron.Descriptor)

// Parse reads five fields, six with the seconds first, or a name such as @daily. CRON_TZ=ZONE must come
// before them, unless the ticks are the same in all zones. The error names the field that is wrong.
func Parse(text string) (*Schedule, error) {
	if len(text) > maxBytes {
		return nil, fmt.Errorf("it is longer than %d bytes", maxBytes)
	}
	zone, fields, err := cutZone(strings.Fields(text))
	if err != nil {
		return nil, err
	}
	s := &Schedule{zone: cmp.Or(zone, time.UTC)}
	switch {
	case len(fields) > 0 && strings.HasPrefix(fields[0], "@"):
		err = s.parseName(strings.Join(fields, " "))
	case len(fields) == 5:
		err = s.parseFields(append([]string{"0"}, fields...))
	case len(fields) == 6:
		err = s.parseFields(fields)
		if err != nil {
			err = fmt.Errorf("%w (there are 6 fields, so they begin with seconds)", err)
		}
	default:
		err = fmt.Errorf("expected 5 fields (%s), or 6 with seconds in front, but found %d; for example '0 3 * * *', with the quotes, or @daily",
			strings.Join(fieldNames[1:], ", "), len(fields))
	}
	if err != nil {
		return nil, err
	}
	if zone == nil && s.dependsOnZone() { // two starts could fall into one period, and the second would be skipped
		return nil, fmt.Errorf("it must begin with your scheduler's time zone, such as CRON_TZ=UTC or CRON_TZ=Europe/Berlin; "+
			"for this machine's zone, write 'CRON_TZ=Local %s'", strings.Join(fields, " "))
	}
	return s, nil
}

// dependsOnZone reports whether the ticks differ between time zones, which are multiples of a quarter of an hour apart.
func (s *Schedule) dependsOnZone() bool {
	const (
		quarter    = 15
		allMinutes = 1<<60 - 1
		allHours   = 1<<24 - 1
		allMonths  = 1<<13 - 2
		allDays    = 1<<32 - 2
		allWeek    = 1<<7 - 1
	)
	minutes := s.spec.Minute & allMinutes
	sameInEachQuarter := minutes == (minutes<<quarter|minutes>>(60-quarter))&allMinutes
	return !sameInEachQuarter || s.spec.Hour&allHours != allHours || s.spec.Month&allMonths != allMonths ||
		s.spec.Dom&allDays != allDays || s.spec.Dow&allWeek != allWeek
}

// cutZone removes the time zone from the front of fields, and returns nil if there is none. The parser would
// panic at a zone that no space follows.
func cutZone(fields []string) (zone *time.Location, rest []string, err error) {
	if len(fields) == 0 {
		return nil, nil, nil
	}
	key, name, _ := strings.Cut(fields[0], "=")
	if key != "CRON_TZ" && key != "TZ" {
		return nil, fields, nil
	}
	zone, err = time.LoadLocation(name)
	if err != nil || name == "" {
		return nil, nil, fmt.Errorf("%s: %q is not a time zone such as UTC or Europe/Berlin", key, name)
	}
	return zone, fields[1:], nil
}

func (s *Schedule) parseName(name string) error {
	parsed, _ := parser.Parse(name)
	spec, ok := parsed.(*cron.SpecSchedule)
	if !ok {
		return fmt.Errorf("%q is not @hourly, @daily, @weekly, @monthly or @yearly; for an interval below a day, use --every", name)
	}
	s.spec = spec
	s.fixedTime = name != "@hourly"
	return nil
}

// parseFields parses each of six fields by itself, because the parser's errors do not say which is wrong.
func (s *Schedule) parseFields(fields []string) error {
	s.spec = &cron.SpecSchedule{Location: time.Local}
	for i, values := range valuesOf(s.spec) {
		for item := range strings.SplitSeq(fields[i], ",") {
			bits, err := parseItem(i, item)
			if err != nil && i == weekdayField {
				bits, err = parseSundayAsSeven(item)
			}
			if err != nil {
				return fmt.Errorf("the %s field has %q, but takes %s, with *, lists, ascending ranges and steps", fieldNames[i], item, fieldValues[i])
			}
			*values |= bits
		}
	}
	if s.spec.Next(time.Now().UTC()).IsZero() {
		return errors.New("the day of month field has no day that exists in these months")
	}
	s.fixedTime = !strings.HasPrefix(fields[minuteField], "*") && !strings.HasPrefix(fields[hourField], "*")
	return nil
}

// valuesOf returns the bit sets of spec, in the order of fieldNames.
func valuesOf(spec *cron.SpecSchedule) []*uint64 {
	return []*uint64{&spec.Second, &spec.Minute, &spec.Hour, &spec.Dom, &spec.Month, &spec.Dow}
}

// parseItem returns the values of one item in the list of a field.
func parseItem(field int, item string) (uint64, error) {
	fields := slices.Repeat([]string{"*"}, len(fieldNames))
	fields[field] = item
	// The space keeps the parser from taking the first field for a time zone or a name.
	parsed, err := parser.Parse(" " + strings.Join(fields, " "))
	if err != nil {
		return 0, err
	}
	return *valuesOf(parsed.(*cron.SpecSchedule))[field], nil
}

var errNoWeekday = errors.New("not a day of the week")

// parseSundayAsSeven parses days of the week that end with 7, which cron accepts and the parser does not.
func parseSundayAsSeven(item string) (uint64, error) {
	const seven = 1 << 7
	if !strings.HasSuffix(strings.Split(item, "/")[0], "7") {
		return 0, errNoWeekday
	}
	days, err := parseItem(minuteField, weekdayNumbers.Replace(strings.ToLower(item)))
	if err != nil || days >= 2*seven {
		return 0, errNoWeekday
	}
	return days&^seven | days/seven, nil
}
