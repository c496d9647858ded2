package driver

import (
	"time"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/monotime/hostclock"
)

// Clocks is a reading of this machine's clocks. If leases expire by a store's wall clock, the store can keep the holder's
// reading, and let the next taker check the expiry against its own. See backend.Status.Disputed.
type Clocks struct{ reading monotime.Clocks }

// ReadClocks reads the clocks.
func ReadClocks() Clocks { return Clocks{hostclock.Read(time.Now())} }

// WithoutUptime returns c for something that ends at a time of day, which only wall clocks may judge.
func (c Clocks) WithoutUptime() Clocks {
	c.reading.Uptime = 0
	return c
}

// String returns "<wall clock> <boot> <uptime>", with both times in milliseconds. The boot is a word of hexadecimal
// digits that names this run of the machine. Without one it is "-", and the uptime is 0.
func (c Clocks) String() string { return string(c.reading.Append(nil)) }
