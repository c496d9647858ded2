package monotime

import "time"

// Drift is what a lease gives up for clocks that do not run alike.
type Drift struct {
	// Rate is how much faster a node's clock may run, as a fraction.
	Rate float64
	// Floor covers the granularity of expiry on the nodes.
	Floor time.Duration
}

// StepAllowance is the largest step of a node's clock that goes unnoticed.
const StepAllowance = 250 * time.Millisecond

// Margin is how much earlier than on the nodes a lease of ttl ends for its
// holder: MIN_VALIDITY = TTL - elapsed - CLOCK_DRIFT of the Redis documentation
// ("Distributed Locks with Redis"), and beyond it the step of a node's clock
// that is too small to be noticed.
func (d Drift) Margin(ttl time.Duration) time.Duration {
	return time.Duration(float64(ttl)*d.Rate) + d.Floor + min(StepAllowance, ttl/20)
}
