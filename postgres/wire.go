package postgres

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"net"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

// session is one connection, for one request at a time.
//
// A request is one message of the simple protocol. So nothing is prepared, which a pooler would mix
// up, and a client that freezes halfway holds no lock.
//
// A request that is given up is not cancelled. PgBouncer 1.18 crashes if the sender of a cancel
// request exits at once, and pgx waits 15 s for one to a frozen server.
type session interface {
	// exchange returns the first value of each row. The session is broken if the answer is incomplete.
	exchange(ctx context.Context, sql string) ([][]byte, error)
	broken() bool
	// end closes the connection. One that is borrowed goes back instead, unless discard is set.
	end(discard bool)
}

// hangUpTimeout is how long a connection gets to end in good order.
const hangUpTimeout = 200 * time.Millisecond

// reply gathers the answer to one request.
type reply struct {
	rows     [][]byte
	err      error
	complete bool
}

func (r *reply) add(message pgproto3.BackendMessage) {
	switch m := message.(type) {
	case *pgproto3.DataRow:
		if len(m.Values) > 0 {
			r.rows = append(r.rows, bytes.Clone(m.Values[0]))
		}
	case *pgproto3.ErrorResponse:
		r.err = pgconn.ErrorResponseToPgError(m)
	case *pgproto3.NoticeResponse:
		if m.Routine == "SyncRepWaitForLSN" { // somebody has cancelled the wait for the standby
			r.err = errors.New(m.Message)
		}
	case *pgproto3.ReadyForQuery:
		r.complete = true
	}
}

// send closes conn if ctx ends first.
func send(ctx context.Context, conn net.Conn, message pgproto3.FrontendMessage) error {
	encoded, err := message.Encode(nil)
	if err != nil {
		return err
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	_, err = conn.Write(encoded)
	inTime := stop()
	if !inTime {
		return ctx.Err()
	}
	return err
}

// exchange is session.exchange on a connection that pgx goes on to use.
func exchange(ctx context.Context, conn *pgx.Conn, sql string) ([][]byte, error) {
	return countedExchange(ctx, conn, sql, new(atomic.Uint64))
}

// countedExchange is exchange, and adds one to received for each read.
func countedExchange(ctx context.Context, conn *pgx.Conn, sql string, received *atomic.Uint64) ([][]byte, error) {
	var r reply
	err := send(ctx, conn.PgConn().Conn(), &pgproto3.Query{String: sql})
	for err == nil {
		var message pgproto3.BackendMessage
		message, err = conn.PgConn().ReceiveMessage(ctx)
		received.Add(1)
		r.add(message)
		if r.complete {
			return r.rows, r.err
		}
	}
	hangUp(conn)
	return nil, cmp.Or(r.err, ctx.Err(), err)
}

func hangUp(conn *pgx.Conn) {
	ctx, cancel := context.WithTimeout(context.Background(), hangUpTimeout)
	defer cancel()
	_ = conn.Close(ctx)
}

// ownSession is a connection that nobody else uses. It is always read, so it receives notifications
// between requests, and knows without a ping that the server has hung up.
type ownSession struct {
	conn net.Conn
	// pid is the process id that the server gave at login. A pooler makes one up.
	pid     uint32
	replies chan reply
	// lifeCtx ends when the connection does, with the reason.
	lifeCtx context.Context
	fail    context.CancelCauseFunc
	// received counts the messages from the server.
	received atomic.Uint64
	// notified gets the payload of each notification, and must not block.
	notified atomic.Pointer[func(string)]
}

// hijack takes the network connection away from pgx, and makes a session of it. conn is of no other use
// then.
func hijack(conn *pgx.Conn) (*ownSession, error) {
	raw, err := conn.PgConn().Hijack()
	if err != nil {
		hangUp(conn)
		return nil, err
	}
	s := &ownSession{conn: raw.Conn, pid: raw.PID, replies: make(chan reply, 1)}
	s.lifeCtx, s.fail = context.WithCancelCause(context.Background())
	go s.read(raw.Frontend)
	return s, nil
}

func (s *ownSession) read(from *pgproto3.Frontend) {
	var r reply
	for {
		message, err := from.Receive()
		if err != nil {
			s.fail(cmp.Or(r.err, err))
			return
		}
		s.received.Add(1)
		if n, is := message.(*pgproto3.NotificationResponse); is {
			if notified := s.notified.Load(); notified != nil {
				(*notified)(n.Payload)
			}
		}
		r.add(message)
		if !r.complete {
			continue
		}
		select {
		case s.replies <- r:
			r = reply{}
		case <-s.lifeCtx.Done():
			return
		}
	}
}

func (s *ownSession) exchange(ctx context.Context, sql string) ([][]byte, error) {
	err := send(ctx, s.conn, &pgproto3.Query{String: sql})
	if err == nil {
		select {
		case r := <-s.replies:
			return r.rows, r.err
		case <-s.lifeCtx.Done():
			return nil, context.Cause(s.lifeCtx)
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	s.fail(err)
	return nil, err
}

func (s *ownSession) broken() bool { return s.lifeCtx.Err() != nil }

func (s *ownSession) end(bool) {
	s.fail(net.ErrClosed)
	ctx, cancel := context.WithTimeout(context.Background(), hangUpTimeout)
	defer cancel()
	_ = send(ctx, s.conn, &pgproto3.Terminate{})
	_ = s.conn.Close()
}
