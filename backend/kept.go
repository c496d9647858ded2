package backend

import (
	"context"
	"fmt"
	"time"
)

// Keeper sets and ends a lease's minimum hold, during which the store refuses the lock to all
// clients, whatever happens to the lease or its process.
type Keeper interface {
	// Keep starts a minimum hold that lasts for d from now, where d is at most Limits.MaxKeep. It
	// is called once, before or after the holder's work. It fails if the lease has ended, and
	// returns by the lease's deadline. After an error, the hold may or may not be in effect.
	Keep(ctx context.Context, d time.Duration) error
	// KeepUntil is called instead of Keep. Limits.MaxKeep does not apply, and the store may use
	// the clients' wall clocks to decide that end has passed.
	KeepUntil(ctx context.Context, end time.Time) error
	// Unkeep undoes Keep within a bounded time, even after the lease has ended. It affects neither
	// the lease itself nor a later holder's minimum hold.
	Unkeep(ctx context.Context) error
}

// IsDate reports whether end has no monotonic reading. Otherwise it was computed from [time.Now], and stands for a
// duration, which a step of the wall clock must not shorten.
func IsDate(end time.Time) bool { return end == end.Round(0) }

// MaxKeepUntil is the longest minimum hold of [Keeper.KeepUntil], about ten years.
const MaxKeepUntil = 10 * 365 * 24 * time.Hour

// KeptError is an [ErrHeld] for a lock whose lease has ended, but whose minimum hold has not. Use
// errors.As to obtain it.
type KeptError struct {
	// Owner is the owner label of the last holder.
	Owner string
	// Until is roughly when the lock becomes free, by this machine's clock.
	Until time.Time
}

func (e *KeptError) Error() string {
	return fmt.Sprintf("%v: the holder has ended; kept until %s", ErrHeld, e.Until.Format(time.RFC3339))
}

// Unwrap returns [ErrHeld].
func (e *KeptError) Unwrap() error { return ErrHeld }
