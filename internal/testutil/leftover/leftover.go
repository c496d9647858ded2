// Package leftover closes the Locker of a test that has left leases behind.
package leftover

import (
	"context"

	"example.com/redlock"
	"example.com/redlock/internal/shared/private"
)

// Close closes lk. It releases the remaining leases, for which Locker.Close would wait.
func Close(ctx context.Context, lk *redlock.Locker) error {
	return private.Get[redlock.Locker, redlock.Lease, redlock.AcquireOptions, redlock.AcquireFunc]().CloseTest(lk, ctx)
}
