package monotime

import (
	"cmp"
	"strconv"
)

// Clocks is what the clocks of a client's machine showed at one moment, in milliseconds. Unlike an Instant,
// it means something to other processes.
type Clocks struct {
	// Wall is the time since 1970. It is not negative.
	Wall int64
	// Boot names this run of the machine. It is one word, or empty if the system has no such name.
	Boot string
	// Uptime is the time since the start of that run, by a clock that cannot be set. It is 0 if it is unknown.
	Uptime int64
}

// BootWord returns Boot, or "-" if that is empty.
func (c Clocks) BootWord() string { return cmp.Or(c.Boot, "-") }

// Append appends "<wall> <boot> <uptime>", the form in which the stores keep a reading.
func (c Clocks) Append(b []byte) []byte {
	b = append(strconv.AppendInt(b, c.Wall, 10), ' ')
	b = append(append(b, c.BootWord()...), ' ')
	return strconv.AppendInt(b, c.Uptime, 10)
}

// SharesUptime reports whether c and other have read the same uptime clock.
func (c Clocks) SharesUptime(other Clocks) bool {
	return c.Boot == other.Boot && c.Uptime != 0 && other.Uptime != 0
}

// Since returns the time between earlier and c, by the clock that shows less. It is negative if a clock of c is behind.
func (c Clocks) Since(earlier Clocks) int64 {
	if c.SharesUptime(earlier) {
		return min(c.Wall-earlier.Wall, c.Uptime-earlier.Uptime)
	}
	return c.Wall - earlier.Wall
}
