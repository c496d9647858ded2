package driver

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/cmdline"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/login"
	"example.com/redlock/internal/shared/wait"
)

var (
	errExpired   = fmt.Errorf("%w: not renewed in time", lockerr.ErrLost)
	errNoHandles = fmt.Errorf("redlock: %w: this store has no handles", lockerr.ErrUnsupported)
	// errRejected marks a rejectedError as final. Its text is never shown.
	errRejected = errors.New("refused")
)

// finalErrors are the errors that a retry cannot change. Every other error is an outage.
var finalErrors = []error{
	lockerr.ErrLost, lockerr.ErrNotPermitted, lockerr.ErrUnfit, lockerr.ErrMismatch, lockerr.ErrForeignKey,
	lockerr.ErrBadOption, lockerr.ErrUnsupported, lockerr.ErrHeld, lockerr.ErrReleased, lockerr.ErrClosed, errRejected,
	lockerr.ErrQuarantined,
}

// isOutage reports whether err leaves open whether the store has carried the request out. Such a
// request is retried.
func isOutage(err error) bool {
	return err != nil && !slices.ContainsFunc(finalErrors, func(final error) bool { return errors.Is(err, final) })
}

// isRefusal reports whether err is an answer of a store that grants this client no lock at all.
func isRefusal(err error) bool {
	return errors.Is(err, lockerr.ErrNotPermitted) || errors.Is(err, lockerr.ErrUnfit) || errors.Is(err, lockerr.ErrMismatch) ||
		errors.Is(err, lockerr.ErrQuarantined)
}

// rejectedError wraps the ErrOverloaded of a try, and makes it final. A bare ErrOverloaded counts
// as an outage, because an extension or a release must be retried. opError does not report it as one.
type rejectedError struct{ error }

func (e rejectedError) Unwrap() []error { return []error{e.error, errRejected} }

// noQuorumError is an ErrNoQuorum that has only the text of its cause. The usual text is about a
// quorum of nodes, which makes no sense for one store.
type noQuorumError struct{ error }

func (e noQuorumError) Unwrap() []error { return []error{lockerr.ErrNoQuorum, e.error} }

// timeoutError wraps the error of a request that we gave up on. Its text says "no answer in time"
// and does not mention the context, which was ours and not the caller's.
type timeoutError struct{ error }

var contextErrorReplacer = strings.NewReplacer(
	context.DeadlineExceeded.Error(), "no answer in time",
	context.Canceled.Error(), "no answer in time",
)

func (e timeoutError) Error() string { return contextErrorReplacer.Replace(e.error.Error()) }

func (e timeoutError) Unwrap() error { return e.error }

// isTimeout reports whether the context of a request has ended before the store answered.
func isTimeout(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled)
}

// rewordTimeout says who has caused a timeout: the store or the Authenticator. It returns any other error as it is.
// logins may be nil.
func rewordTimeout(err error, logins *login.Caller) error {
	switch {
	case !isTimeout(err):
		return err
	case logins.Stalled():
		return login.ErrStalled
	}
	return timeoutError{err}
}

// afterSuspension adds to err the description of the suspension that explains it.
func afterSuspension(err error, suspension string) error {
	return fmt.Errorf("%w (%s)", err, suspension)
}

// expiredError returns the ErrLost of a lease whose validity has passed. suspension describes what
// has kept its timer from running, or is empty. extendErr is the error of its last extension before
// that, or nil. It is quoted in the text, but only the command that it suggests is wrapped.
func expiredError(suspension string, extendErr error) error {
	err := errExpired
	if suspension != "" {
		err = afterSuspension(err, suspension)
	}
	if extendErr == nil {
		return err
	}
	if suggestion, ok := errors.AsType[*cmdline.Suggestion](extendErr); ok {
		return fmt.Errorf("%w: %v%.0w", err, extendErr, suggestion)
	}
	return fmt.Errorf("%w: %v", err, extendErr)
}

// heldError returns the ErrHeld of a try that has to wait for w. It is a KeptError if the name is kept.
func heldError(w backend.Wait) error {
	if w.Kept {
		return &backend.KeptError{Owner: w.Owner, Until: time.Now().Add(w.Remaining)}
	}
	return lockerr.ErrHeld
}

// opError returns the error that a caller gets when the operation op on name fails with err. It has
// the type of the Redis engine's errors, with the store as the only node. If the caller's ctx has
// ended, that is among its reasons. err may be nil then.
func (b *Backend) opError(ctx context.Context, op, name string, err error) *backend.QuorumError {
	if failure, ok := err.(*backend.QuorumError); ok {
		return new(*failure) // a copy, because the caller may set fields
	}
	e := &backend.QuorumError{Op: op, Name: name, Need: 1, Store: b.cfg.Kind, Reasons: wait.Reasons(ctx)}
	cause := rewordTimeout(err, b.cfg.logins)
	switch {
	case isOutage(err) && errors.Is(cause, login.ErrStalled):
		e.Votes = []backend.Vote{{Node: b.store.Name(), Outcome: backend.OutcomeUnasked}}
		e.Reasons = append(e.Reasons, noQuorumError{login.ErrStalled})
	case isOutage(err) && !errors.Is(err, lockerr.ErrOverloaded):
		// err goes into the vote and not among the reasons. Otherwise errors.Is would take the
		// timeout of one request for the caller's own DeadlineExceeded.
		vote := backend.Vote{Node: b.store.Name(), Outcome: backend.OutcomeFailed, Err: cause}
		if isTimeout(err) {
			vote.Outcome = backend.OutcomeSilent
		}
		e.Votes = []backend.Vote{vote}
		e.Reasons = append(e.Reasons, lockerr.ErrNoQuorum)
	case err != nil && !slices.Contains(e.Reasons, err):
		e.Reasons = append(e.Reasons, err)
	}
	// No request of this call has failed, so it does not know of an outage.
	if gaveUpEarly := err == nil || errors.Is(err, lockerr.ErrOverloaded); gaveUpEarly && b.cfg.logins.Stalled() {
		e.Reasons = append(e.Reasons, login.ErrStalled)
	}
	if pause := pauseOf(err); pause != nil {
		e.Votes = []backend.Vote{{Node: b.store.Name(), Outcome: backend.OutcomeQuarantined, Remaining: pause.Left}}
	}
	if err == nil || isOutage(err) {
		if reason := b.store.Hindrance(); reason != nil {
			e.Reasons = append(e.Reasons, reason)
		}
	}
	return e
}

// opErrorOrNil is opError, but returns nil if err is nil.
func (b *Backend) opErrorOrNil(ctx context.Context, op, name string, err error) error {
	if err == nil {
		return nil
	}
	return b.opError(ctx, op, name, err)
}
