package admin

import (
	"fmt"

	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/nodetext"
)

// noQuorumError is an ErrNoQuorum with the text of its cause. The cause says more than the text of ErrNoQuorum.
type noQuorumError struct{ error }

func (e noQuorumError) Unwrap() []error { return []error{lockerr.ErrNoQuorum, e.error} }

// unavailable returns the error of one node that cannot take part.
func unavailable(format string, args ...any) error { return noQuorumError{fmt.Errorf(format, args...)} }

// tooFew returns the error of a change in which too few of this many nodes took part.
func tooFew(nodes int, format string, args ...any) error {
	return unavailable("%s: %w", nodetext.For(nodes).NoQuorum(), fmt.Errorf(format, args...))
}
