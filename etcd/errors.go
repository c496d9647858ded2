package etcd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"example.com/redlock/backend"
)

var (
	errGone            = fmt.Errorf("%w: its key has expired or was deleted, or another process has resumed the lease", backend.ErrLost)
	errExpired         = fmt.Errorf("%w: its etcd lease has ended", backend.ErrLost)
	errBroken          = fmt.Errorf("%w: it was broken", backend.ErrLost)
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
		return fmt.Errorf("%w: %w", backend.ErrNotPermitted, err)
	case isAny(err, rpctypes.ErrNoSpace, rpctypes.ErrCorrupt):
		return fmt.Errorf("%w: %w", backend.ErrUnfit, err)
	}
	return cmp.Or(ctx.Err(), err)
}

// answered reports whether a request with this outcome has reached a member that works.
func answered(err error) bool {
	return err == nil || isAny(err, backend.ErrLost, backend.ErrNotPermitted, backend.ErrUnfit)
}
