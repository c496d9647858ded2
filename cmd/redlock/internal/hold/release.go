package hold

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"example.com/redlock"
)

// release releases the lease, and logs that.
func release(log *slog.Logger, lease *redlock.Lease) error {
	err := callAndWarn(log, lease.Name(), lease.Release)
	if err == nil {
		log.Info("released", "name", lease.Name())
	}
	return err
}

// Abandon releases the lock of a command that never started. It also ends the minimum hold, because nothing ran.
func Abandon(log *slog.Logger, lease *redlock.Lease) {
	endMinHold(log, lease)
	release(log, lease)
}

// endMinHold ends the lease's minimum hold. It does not release the lease.
func endMinHold(log *slog.Logger, lease *redlock.Lease) {
	callAndWarn(log, lease.Name(), lease.EndMinHold)
}

// callAndWarn calls end, which ends a lease or a minimum hold. It warns if too few nodes confirmed.
// It does not warn of a lost lease: that was logged before, or the caller returns it.
func callAndWarn(log *slog.Logger, name string, end func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), releaseTimeout)
	defer cancel()
	err := end(ctx)
	if err != nil && !errors.Is(err, redlock.ErrLost) {
		log.Warn("release", "name", name, "error", err)
	}
	return err
}

// releaseTimeout bounds how long the nodes may take to confirm a release.
const releaseTimeout = 5 * time.Second
