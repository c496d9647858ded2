package client

import "time"

const (
	// minBackoff is the smallest value from which the back-off starts doubling.
	minBackoff = time.Millisecond
	// maxBackoffSplit caps the back-off after a round with split votes or without a quorum. It is short
	// because the lock may be free.
	maxBackoffSplit = 128 * time.Millisecond
	// maxBackoffHeld caps the back-off while one holder has a quorum. That makes four rounds a second
	// on average, with two operations each: below ten operations a second for each node.
	maxBackoffHeld = 512 * time.Millisecond
)

// backoff returns the delay after lost round number try, counted from 0. It is exponential with
// full jitter: uniform in rnd, up to a limit that doubles from the time that the last round took.
//
// longWait is true if one holder has a quorum, or too many nodes are in quarantine. remaining is how
// long that will last unless the holder renews, or zero if that is unknown. The delay exceeds remaining
// by at most lastRound or minBackoff, whichever is longer.
func backoff(try int, lastRound time.Duration, longWait bool, remaining time.Duration, rnd uint64) time.Duration {
	limit := maxBackoffSplit
	if longWait {
		limit = maxBackoffHeld
	}
	base := max(minBackoff, lastRound)
	if try < 16 { // beyond that, the shift is above every limit, and could overflow
		limit = min(limit, base<<try)
	}
	if longWait && remaining > 0 && remaining < limit {
		// Waiters try soon after the lease ends, but not all at the same instant.
		return remaining + jitter(base, rnd)
	}
	return jitter(limit, rnd)
}

// jitter returns a duration in (0, d], uniform in rnd.
func jitter(d time.Duration, rnd uint64) time.Duration {
	if d <= 0 {
		return 0
	}
	return time.Duration(rnd%uint64(d)) + 1
}
