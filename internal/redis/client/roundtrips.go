package client

import "time"

// RoundTrips tells when an answer is late, from how long others took: their smoothed mean,
// and four times the mean deviation from it, as TCP has it (RFC 6298, section 2).
type RoundTrips struct {
	mean, deviation time.Duration
}

// Observe takes in that a call took d.
func (r *RoundTrips) Observe(d time.Duration) {
	if r.mean == 0 {
		r.mean, r.deviation = d, d/2
	} else {
		r.deviation += ((r.mean - d).Abs() - r.deviation) / 4
		r.mean += (d - r.mean) / 8
	}
}

// LateAfter is after how long the next call is late, zero before the first.
func (r *RoundTrips) LateAfter() time.Duration {
	// Where all take the same time the deviation vanishes: an eighth of the mean leaves half
	// a round trip of room. TCP leaves a whole second, which is more than we ever wait.
	return r.mean + 4*max(r.deviation, r.mean/8)
}
