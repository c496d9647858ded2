package hold

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"example.com/redlock"
)

// release gives the lease back, and says so.
func release(log *slog.Logger, lease *redlock.Lease) error {
	err := giveBack(log, lease.Name(), lease.Release)
	if err == nil {
		log.Info("released", "name", lease.Name())
	}
	return err
}

// Abandon frees the name of a command that never started. There is no run to protect.
func Abandon(log *slog.Logger, lease *redlock.Lease) {
	giveBack(log, lease.Name(), lease.EndMinHold)
	release(log, lease)
}

// giveBack ends a lease or a minimum hold, and warns if too few nodes confirmed. That a lost
// lease is lost was said before, or is said by the caller.
func giveBack(log *slog.Logger, name string, end func(context.Context) error) error {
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
