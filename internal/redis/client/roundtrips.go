package client

import "time"

// RoundTrips estimates from earlier round trips when a reply is late. As in TCP, the limit is their
// smoothed mean plus four times the mean deviation (RFC 6298, section 2).
type RoundTrips struct {
	mean, deviation time.Duration
}

// Observe records that a call took d.
func (r *RoundTrips) Observe(d time.Duration) {
	if r.mean == 0 {
		r.mean = d
		r.deviation = d / 2
		return
	}
	r.deviation += ((r.mean - d).Abs() - r.deviation) / 4
	r.mean += (d - r.mean) / 8
}

// LateAfter is how long the next call may take before it is late. It is zero before the first call.
func (r *RoundTrips) LateAfter() time.Duration {
	// If all calls take the same time, the deviation vanishes. An eighth of the mean then leaves half
	// a round trip of room. TCP leaves a whole second, which is more than we ever wait.
	return r.mean + 4*max(r.deviation, r.mean/8)
}
