package memstore

import (
	"context"
	"time"
)

// RoundTrip is the part of a Way that takes time. It calls arrive after half of d, and returns the result
// after the other half, unless ctx ends first.
func RoundTrip(ctx context.Context, d time.Duration, arrive func() error) error {
	if err := Delay(ctx, d/2); err != nil {
		return err
	}
	result := arrive()
	if err := Delay(ctx, d/2); err != nil {
		return err
	}
	return result
}

// Delay waits for d, or returns the error of ctx when that ends. A Way uses it in place of time.Sleep,
// because a driver.Store must return when its context ends. Close relies on that: it cancels the requests
// in flight without waiting for them, and one that slept on would outlive a test under testing/synctest.
func Delay(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
