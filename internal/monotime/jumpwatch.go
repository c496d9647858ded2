package monotime

const (
	// leastJump is the smallest gain of a wall clock that counts as a jump, in milliseconds. Holders allow for less.
	leastJump = 250
	// jumpDoubted is for how many milliseconds a clock is doubted after a jump. A jump may as well be a correction, so the
	// doubt has to end, and nearly all leases that were alive at the jump are over by then.
	jumpDoubted = 3600 * 1000
)

// JumpWatch notices when a machine's wall clock jumps ahead of its uptime. The store's clock may have jumped with it, and
// live leases then look expired by both, so the client must not delete their traces. The zero value is ready for use.
type JumpWatch struct {
	last         Clocks
	doubtedUntil int64 // by the uptime
}

// Steady takes the next reading, and reports whether the readings have shown no jump in the past hour.
func (w *JumpWatch) Steady(c Clocks) bool {
	if c.Wall-w.last.Wall-c.Since(w.last) > leastJump {
		w.doubtedUntil = c.Uptime + jumpDoubted
	}
	w.last = c
	return c.Uptime >= w.doubtedUntil
}
