package backend

import (
	"fmt"

	"example.com/redlock/internal/shared/lockerr"
)

// MismatchError is a redlock.ErrMismatch that explains how the configurations differ. Use errors.As to
// obtain it from the error of a [Vote], [NodeState] or [Event].
type MismatchError struct {
	// Text is a human-readable explanation.
	Text string
	// Cluster is set if the only difference is that every node was initialised with other addresses
	// or another cluster name. If they really are the same servers, a client can use them by
	// setting Options.Cluster to this value.
	Cluster string
}

func (e *MismatchError) Error() string {
	if e.Cluster != "" {
		return fmt.Sprintf("%s; if they are the same, set Cluster to %q", e.Text, e.Cluster)
	}
	return lockerr.ErrMismatch.Error() + ": " + e.Text
}

// Unwrap returns redlock.ErrMismatch.
func (e *MismatchError) Unwrap() error { return lockerr.ErrMismatch }
