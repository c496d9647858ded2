package redisnode

import (
	"errors"
	"fmt"
	"net"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/redisnode/internal/rediserr"
	"example.com/redlock/internal/redis/redisnode/internal/resp"
)

// ErrNotSent is part of an error if the command was certainly not written.
var ErrNotSent = errors.New("not sent")

func notSent(err error) error {
	if errors.Is(err, ErrNotSent) {
		return err
	}
	if _, replied := errors.AsType[resp.Error](err); replied {
		return refusedConnection{err}
	}
	return fmt.Errorf("%w: %w", ErrNotSent, err)
}

// refusedConnection is a server's refusal of a new connection. It matches ErrNotSent, because the
// command was waiting for that connection, but its text is only the server's reply.
type refusedConnection struct{ error }

func (e refusedConnection) Unwrap() error { return e.error }

func (refusedConnection) Is(target error) bool { return target == ErrNotSent }

// callError classifies the error of a call that got no reply.
func callError(err error) *protocol.CallError {
	if known, ok := errors.AsType[*protocol.CallError](err); ok {
		e := *known
		e.RetryAfter = max(e.RetryAfter, retryAfter(err))
		return &e
	}
	text := err.Error()
	e := &protocol.CallError{Err: adviseRefusal(shortenError(err)), Denied: rediserr.IsDenied(text), RetryAfter: retryAfter(err)}
	if rediserr.IsUnknownCommand(err) {
		e = unsupportedError("a command that locks need", err)
		e.Denied = true // no retry would help
	}
	if rediserr.IsFromCluster(text) {
		e.Mode = "cluster"
	}
	e.Busy = rediserr.IsBusy(text)
	e.Throttled = rediserr.IsThrottled(text)
	e.Several = errors.Is(err, errSeveralServers)
	var op *net.OpError
	dial := errors.As(err, &op) && op.Op == "dial"
	e.Sent = rediserr.MayHaveRun(err) && !dial && !errors.Is(err, ErrNotSent)
	return e
}

// shortenError is rediserr.Shorten for an error.
func shortenError(err error) error {
	if text := rediserr.Shorten(err.Error()); text != err.Error() {
		return errors.New(text)
	}
	return err
}

// outageError marks err as an outage, so that its text is not mistaken for a server's refusal. For
// example, a user's dialer may return any text.
func outageError(err error) error { return &protocol.CallError{Err: err} }
