package backend

import (
	"fmt"
	"time"

	"example.com/redlock/internal/shared/lockerr"
)

// KeptError is a redlock.ErrHeld for a lock whose lease has ended, but whose minimum hold has not. Use
// errors.As to obtain it.
type KeptError struct {
	// Owner is the owner label of the last holder.
	Owner string
	// Until is roughly when the lock becomes free, by this machine's clock.
	Until time.Time
}

func (e *KeptError) Error() string {
	return fmt.Sprintf("%v: the holder has ended; kept until %s", lockerr.ErrHeld, e.Until.Format(time.RFC3339))
}

// Unwrap returns redlock.ErrHeld.
func (e *KeptError) Unwrap() error { return lockerr.ErrHeld }
