package etcd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"example.com/redlock/internal/shared/lockerr"
)

var (
	errGone            = fmt.Errorf("%w: its key has expired or was deleted, or another process has resumed the lease", lockerr.ErrLost)
	errExpired         = fmt.Errorf("%w: its etcd lease has ended", lockerr.ErrLost)
	errBroken          = fmt.Errorf("%w: it was broken", lockerr.ErrLost)
	errDeposed         = errors.New("the keep-alive was answered under a former leader")
	errNotRenewed      = errors.New("the keep-alive has not renewed the lease")
	errMemberAbandoned = errors.New("the client has stopped using this member")
)

func isAny(err error, targets ...error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}

// translate turns the error of a request into one that package driver can classify.
func translate(ctx context.Context, err error) error {
	err = rpctypes.Error(err)
	switch {
	case err == nil:
		return nil
	case isAny(err, rpctypes.ErrLeaseNotFound):
		return errExpired
	case isAny(err, rpctypes.ErrPermissionDenied, rpctypes.ErrAuthFailed, rpctypes.ErrUserEmpty):
		return fmt.Errorf("%w: %w", lockerr.ErrNotPermitted, err)
	case isAny(err, rpctypes.ErrNoSpace, rpctypes.ErrCorrupt):
		return fmt.Errorf("%w: %w", lockerr.ErrUnfit, err)
	}
	if failed, is := asConnectionError(err); is {
		err = failed
	}
	return cmp.Or(ctx.Err(), err)
}

// grpcWrapping is the text that gRPC puts around the cause of a failed connection. It has a shorter form if the
// client's first frames could not be written.
var grpcWrapping = regexp.MustCompile(
	`^rpc error: code = Unavailable desc = (?:connection error: desc = "(?:transport: )?(?:Error while dialing: )?(.*)"|(write .*))$`)

// connectionError is a failed connection, with only its cause as the text.
type connectionError struct {
	cause string
	err   error
}

func (e connectionError) Error() string { return e.cause }
func (e connectionError) Unwrap() error { return e.err }

// asConnectionError shortens the text of err, if that is gRPC's error for a failed connection.
func asConnectionError(err error) (connectionError, bool) {
	parts := grpcWrapping.FindStringSubmatch(err.Error())
	if parts == nil {
		return connectionError{}, false
	}
	return connectionError{strings.ReplaceAll(cmp.Or(parts[1], parts[2]), `\"`, `"`), err}, true
}

// answered reports whether a request with this outcome has reached a member that works.
func answered(err error) bool {
	return err == nil || isAny(err, lockerr.ErrLost, lockerr.ErrNotPermitted, lockerr.ErrUnfit)
}
