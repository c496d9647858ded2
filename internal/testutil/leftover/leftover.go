// Package leftover closes the Locker of a test that has left leases behind.
package leftover

import (
	"context"

	"example.com/redlock"
	"example.com/redlock/internal/hidden"
)

// Close closes lk. It releases the remaining leases, for which Locker.Close would wait.
func Close(ctx context.Context, lk *redlock.Locker) error {
	return hidden.CloseTest(lk, ctx)
}
