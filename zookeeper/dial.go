package zookeeper

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"time"

	"example.com/redlock/internal/shared/tlshost"
)

// dialTimeout bounds the lookup and the handshakes of TCP and TLS together.
const dialTimeout = 5 * time.Second

// connect looks the member's name up again each time, which the client would do only once.
func (e *ensemble) connect(ctx context.Context, member string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := e.dialer.DialContext(ctx, "tcp", member)
	if err != nil || e.tls == nil {
		return conn, err
	}
	secure := tls.Client(conn, tlshost.For(member, e.tls))
	if err := secure.HandshakeContext(ctx); err != nil {
		_ = conn.Close()
		return nil, handshakeError(secure, err)
	}
	return secure, nil
}

// dialed is a new connection.
type dialed struct {
	net.Conn
	member   string // as the URL has it
	dialTook time.Duration
}

// dialRace runs overlapping dials for one link. A frozen member and a slow handshake look the same
// at first, so a dial continues while the next member is dialed, and the first to succeed wins.
type dialRace struct {
	ensemble *ensemble
	// lifeCtx ends when there is a winner.
	lifeCtx context.Context
	end     context.CancelFunc
	winner  chan dialed
}

func (e *ensemble) newDialRace(ctx context.Context) *dialRace {
	r := &dialRace{ensemble: e, winner: make(chan dialed)}
	r.lifeCtx, r.end = context.WithCancel(ctx)
	return r
}

// add dials a member, and waits up to turn for this dial or an earlier one to succeed.
func (r *dialRace) add(member string, turn time.Duration) (dialed, error) {
	failed := make(chan error, 1)
	go func() {
		begun := time.Now()
		conn, err := r.ensemble.connect(r.lifeCtx, member)
		if err != nil {
			failed <- err
			return
		}
		select {
		case r.winner <- dialed{conn, member, time.Since(begun)}:
		case <-r.lifeCtx.Done():
			_ = conn.Close()
			failed <- r.lifeCtx.Err()
		}
	}()
	select {
	case conn := <-r.winner:
		r.end()
		return conn, nil
	case err := <-failed:
		return dialed{}, err
	case <-time.After(turn):
		return dialed{}, fmt.Errorf("dial %s: %w", member, context.DeadlineExceeded)
	}
}
