package wait

import (
	"math/rand/v2"
	"time"
)

// Backoff returns the pause before retry number n, counted from 0. It doubles from first up to limit.
func Backoff(n int, first, limit time.Duration) time.Duration {
	if first > limit>>n { // first<<n might overflow
		return limit
	}
	return first << n
}

// Jitter returns a random pause between half of d and d, so that clients that failed together do not retry together.
func Jitter(d time.Duration) time.Duration { return d/2 + rand.N(d/2) }
