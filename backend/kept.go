package backend

import (
	"context"
	"fmt"
	"time"
)

// Keeper is a Lease whose name can be kept: refused to everybody for a time, whatever becomes
// of the lease and its process. Every exclusive Lease of a Backend with a Limits.MaxKeep is one.
type Keeper interface {
	// Keep has the store keep the name for d from now, at most Limits.MaxKeep. It is called once,
	// before or after the holder's work. It fails if the lease has ended, and returns by the
	// lease's deadline. After an error the name may be kept or not.
	Keep(ctx context.Context, d time.Duration) error
	// Unkeep undoes Keep, also after the lease has ended. It touches neither the lease nor what
	// a later holder keeps. It returns in bounded time.
	Unkeep(ctx context.Context) error
}

// MaxKeepUntil is how far ahead the end of an UntilKeeper's hold may be: about ten years.
const MaxKeepUntil = 10 * 365 * 24 * time.Hour

// UntilKeeper is a Keeper that can keep a name until a date, such as the next tick of a monthly job.
type UntilKeeper interface {
	// KeepUntil is called instead of Keep. Limits.MaxKeep does not apply, and the store may use
	// the clients' wall clocks to decide that end has passed.
	KeepUntil(ctx context.Context, end time.Time) error
}

// KeptError is an ErrHeld for a name whose holder has ended, and which is kept for the rest of
// a minimum hold. errors.As finds it.
type KeptError struct {
	// Owner is the label of the holder that was.
	Owner string
	// Until is about when the name is free, by this machine's clock.
	Until time.Time
}

func (e *KeptError) Error() string {
	return fmt.Sprintf("%v: the holder has ended; kept until %s", ErrHeld, e.Until.Format(time.RFC3339))
}

// Unwrap gives errors.Is the sentinel.
func (e *KeptError) Unwrap() error { return ErrHeld }
