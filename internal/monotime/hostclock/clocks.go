package hostclock

import (
	"time"

	"example.com/redlock/internal/monotime"
)

// Read returns the clocks of this machine, with now as its wall clock.
func Read(now time.Time) monotime.Clocks {
	c := monotime.Clocks{Wall: max(now.UnixMilli(), 0)}
	// The fake clock of testing/synctest has no monotonic reading, and the uptime would not follow it.
	if now != now.Round(0) {
		c.Boot, c.Uptime = uptime()
	}
	return c
}
