package redlock

import (
	"errors"
	"fmt"
	"strings"
)

// LeasesError reports which locks of a set failed. Use [errors.As] to obtain it. [errors.Is] and
// errors.As also examine the error of each lock.
type LeasesError struct {
	// Op is the operation that failed: "acquire", "extend" or "release".
	Op string
	// Failed lists the locks that failed, with the reasons. The other locks were extended or
	// released successfully. If Op is "acquire", all locks acquired so far have been released, and
	// a failed lock is listed twice if its release failed as well.
	Failed []NameError
}

// NameError holds the name and the error of one lock in a [LeasesError].
type NameError struct {
	Name string
	Err  error
}

// leasesError returns nil if nothing failed.
func leasesError(op string, failed []NameError) error {
	if len(failed) == 0 {
		return nil
	}
	return &LeasesError{Op: op, Failed: failed}
}

// maxListed keeps the text of an error fit for a log when thousands of locks fail in an outage.
const maxListed = 5

// Error lists the first five failures in one line, and says how many more there are.
func (e *LeasesError) Error() string {
	texts := make([]string, min(len(e.Failed), maxListed))
	for i := range texts {
		texts[i] = e.Failed[i].Error()
	}
	if more := len(e.Failed) - len(texts); more > 0 {
		texts = append(texts, fmt.Sprintf("and %d more", more))
	}
	return "redlock: " + e.Op + " all: " + strings.Join(texts, "; ")
}

// Unwrap returns the error of each lock, for [errors.Is] and [errors.As].
func (e *LeasesError) Unwrap() []error {
	errs := make([]error, len(e.Failed))
	for i := range e.Failed {
		errs[i] = &e.Failed[i]
	}
	return errs
}

// Error returns the text of Err, prefixed with the lock's name unless the text already contains it.
func (e *NameError) Error() string {
	text := strings.TrimPrefix(e.Err.Error(), "redlock: ")
	var q *QuorumError
	if errors.As(e.Err, &q) && q.Name == e.Name {
		return text
	}
	return fmt.Sprintf("%q: %s", e.Name, text)
}

// Unwrap returns Err.
func (e *NameError) Unwrap() error { return e.Err }
