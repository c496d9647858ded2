package driver

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/wait"
)

var (
	errPassed    = fmt.Errorf("%w: not renewed in time", backend.ErrLost)
	errNoHandles = fmt.Errorf("redlock: %w: this store has no handles", backend.ErrUnsupported)
)

// errRefused makes an ErrOverloaded final. It is so only for a try: a renewal or a drop is repeated.
var errRefused = errors.New("refused")

// overloaded is an ErrOverloaded that is final.
type overloaded struct{ error }

func (o overloaded) Unwrap() []error { return []error{o.error, errRefused} }

var finals = []error{
	backend.ErrLost, backend.ErrNotPermitted, backend.ErrUnfit, backend.ErrMismatch, backend.ErrForeignKey,
	backend.ErrBadOption, backend.ErrUnsupported, backend.ErrHeld, backend.ErrReleased, backend.ErrClosed, errRefused,
}

// passed is the loss of a lease whose time is over. trouble, which may be nil, only adds words.
func passed(trouble error) error {
	if trouble == nil {
		return errPassed
	}
	return fmt.Errorf("%w: %v", errPassed, worded(trouble))
}

// isOutage reports whether err leaves open what the store has done.
func isOutage(err error) bool {
	return err != nil && !slices.ContainsFunc(finals, func(final error) bool { return errors.Is(err, final) })
}

func isSilence(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled)
}

// silence is the error of a request that was given up. Its context was ours, so that goes unsaid.
type silence struct{ error }

var ownContexts = strings.NewReplacer(context.DeadlineExceeded.Error(), "no answer in time", context.Canceled.Error(), "no answer in time")

func (s silence) Error() string { return ownContexts.Replace(s.error.Error()) }

func (s silence) Unwrap() error { return s.error }

// worded returns the error of a request as people are to read it.
func worded(err error) error {
	if isSilence(err) {
		return silence{err}
	}
	return err
}

// unavailable is an ErrNoQuorum with the words of its cause alone: one store is no quorum.
type unavailable struct{ error }

func (u unavailable) Unwrap() []error { return []error{backend.ErrNoQuorum, u.error} }

// failure words err, and the end of ctx if it has ended. The error of an outage stands in the
// vote: the timeout of a request is not the caller's DeadlineExceeded.
func (b *Backend) failure(ctx context.Context, op, name string, err error) *backend.QuorumError {
	if failure, is := err.(*backend.QuorumError); is {
		return new(*failure)
	}
	e := &backend.QuorumError{Op: op, Name: name, Need: 1, Store: b.cfg.Kind, Reasons: wait.Reasons(ctx)}
	switch {
	case isOutage(err):
		vote := backend.Vote{Node: b.store.Name(), Outcome: backend.OutcomeFailed, Err: worded(err)}
		if isSilence(err) {
			vote.Outcome = backend.OutcomeSilent
		}
		e.Votes, e.Reasons = []backend.Vote{vote}, append(e.Reasons, backend.ErrNoQuorum)
	case err != nil && !slices.Contains(e.Reasons, err):
		e.Reasons = append(e.Reasons, err)
	}
	return e
}

// explain is failure for an err that may be nil.
func (b *Backend) explain(ctx context.Context, op, name string, err error) error {
	if err == nil {
		return nil
	}
	return b.failure(ctx, op, name, err)
}
