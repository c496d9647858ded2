package wait

import (
	"time"

	"example.com/redlock/internal/shared/random"
)

// Backoff returns the delay before retry number n, counted from 0. It doubles from first up to limit.
func Backoff(n int, first, limit time.Duration) time.Duration {
	if first > limit>>n { // first<<n might overflow
		return limit
	}
	return first << n
}

// MaxLastingBackoff is the longest result of LastingBackoff.
const MaxLastingBackoff = 3 * time.Second

// LastingBackoff returns the minimum delay before the next try at a server that has been failing for the given time. It
// prolongs an outage by at most a tenth, and keeps a client within the budget that test/budget checks.
func LastingBackoff(failingFor time.Duration) time.Duration {
	return min(failingFor/10, MaxLastingBackoff)
}

// Jitter returns a random delay between half of d and d, so that clients that failed together do not retry together.
func Jitter(d time.Duration) time.Duration { return d/2 + random.N(d/2) }
