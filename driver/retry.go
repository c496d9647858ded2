package driver

import (
	"context"
	"math/rand/v2"
	"time"
)

// backoff is the pause after so many failures in a row: at random, from 8 ms to half a second.
func backoff(failures int) time.Duration {
	d := 8 * time.Millisecond << min(failures, 5)
	return d + rand.N(d)
}

// retry repeats do during an outage, until ctx ends or limit is over.
func retry(ctx context.Context, limit time.Duration, do func(context.Context) error) error {
	end := time.Now().Add(limit)
	ctx, cancel := context.WithDeadline(ctx, end)
	defer cancel()
	for failures := 0; ; failures++ {
		err := do(ctx)
		pause := backoff(failures)
		if !isOutage(err) || pause >= time.Until(end) || !sleep(ctx, pause) {
			return err
		}
	}
}

// sleep reports whether d has passed before ctx has ended.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

func within(ctx context.Context, timeout time.Duration, do func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return do(ctx)
}
