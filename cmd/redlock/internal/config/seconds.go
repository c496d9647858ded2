package config

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Seconds is a duration as people write it: 30, 0.5, 30s, 1m30s. A number alone is in seconds, as in flock(1) and
// sleep(1).
type Seconds time.Duration

// maxSeconds keeps the sum of a time and a duration far from overflow.
const maxSeconds = 100 * 365 * 24 * 3600

func parseSeconds(s string) (time.Duration, error) {
	if s != "" && strings.Trim(s, "0123456789.") == "" {
		f, err := strconv.ParseFloat(s, 64)
		if err != nil || f > maxSeconds {
			return 0, fmt.Errorf("%q is not a number of seconds", s)
		}
		return time.Duration(f * float64(time.Second)), nil
	}
	if hours, ok := hoursOf(s); ok {
		return 0, fmt.Errorf("%q is not a duration: the largest unit is the hour, so write %dh", s, hours)
	}
	d, err := time.ParseDuration(s)
	if err != nil || d < 0 || d > maxSeconds*time.Second {
		return 0, fmt.Errorf("%q is not a duration such as 30, 0.5, 30s or 24h", s)
	}
	return d, nil
}

// hoursOf converts a number of days or weeks, such as 1d, which time.ParseDuration does not know.
func hoursOf(s string) (hours uint64, ok bool) {
	for unit, length := range map[string]uint64{"d": 24, "w": 7 * 24} {
		digits, found := strings.CutSuffix(s, unit)
		if n, err := strconv.ParseUint(digits, 10, 16); found && err == nil {
			return n * length, true
		}
	}
	return 0, false
}

// Set implements pflag.Value.
func (d *Seconds) Set(s string) error {
	v, err := parseSeconds(s)
	if err == nil {
		*d = Seconds(v)
	}
	return err
}

func (d *Seconds) String() string {
	if *d == 0 {
		return "" // not given
	}
	return time.Duration(*d).String()
}

// Type implements pflag.Value.
func (d *Seconds) Type() string { return "duration" }
