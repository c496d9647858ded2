package zookeeper

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
)

var errNoHandshake = errors.New("no answer to the TLS handshake")

// isHangUp reports whether the server has closed or reset a connection. It looks at the operation, because the number
// of a reset differs between systems.
func isHangUp(err error) bool {
	if op, is := errors.AsType[*net.OpError](err); is {
		return (op.Op == "read" || op.Op == "write") && !op.Timeout() && !errors.Is(err, net.ErrClosed)
	}
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}

// handshakeError returns err, which has ended the handshake of conn. It adds errNoHandshake if the server has hung up
// or sent something else instead of its hello.
func handshakeError(conn *tls.Conn, err error) error {
	_, garbage := errors.AsType[tls.RecordHeaderError](err)
	if gotHello := conn.ConnectionState().Version != 0; !gotHello && (garbage || isHangUp(err)) {
		return fmt.Errorf("%w: %w", errNoHandshake, err)
	}
	return err
}

// hintAtScheme adds a hint to err, which is why a member was not reached, if the URL and the member may disagree about
// TLS. Members also hang up during an election, so the scheme counts as right once any of the route's has answered.
func (r *route) hintAtScheme(err error) error {
	switch {
	case slices.ContainsFunc(r.members, r.ensemble.hasAnswered):
		return err
	case errors.Is(err, errNoHandshake):
		return fmt.Errorf("%w (if the server does not use TLS on this port, write zk:// in the URL)", err)
	case r.ensemble.tls == nil && (isHangUp(err) || errors.Is(err, errNoZooKeeper)):
		return fmt.Errorf("%w (if the server uses TLS on this port, write zks:// in the URL)", err)
	}
	return err
}

func (e *ensemble) hasAnswered(member string) bool {
	_, has := e.answered.Load(member)
	return has
}
