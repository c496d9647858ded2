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
// Each request is a single message of the simple query protocol. This avoids prepared statements, which
// a pooler would mix up, and a client that freezes halfway through sending holds no database lock.
//
// No cancel request is sent for an abandoned request. PgBouncer 1.18 crashes if the sender of a cancel
// request exits immediately, and pgx blocks for 15 s when it sends one to a frozen server.
type session interface {
	// exchange returns the first value of each row. The session is broken if the answer is incomplete.
	exchange(ctx context.Context, sql string) ([][]byte, error)
	broken() bool
	// end closes the connection. A borrowed connection is returned to its pool instead, unless discard is set.
	end(discard bool)
}

// hangUpTimeout is the timeout for closing a connection gracefully.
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
		if m.Routine == "SyncRepWaitForLSN" { // the wait for the synchronous standby was cancelled
			r.err = errors.New(m.Message)
		}
	case *pgproto3.ReadyForQuery:
		r.complete = true
	}
}

// send writes message to conn. It closes conn if ctx is done before the write completes.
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

// exchange implements session.exchange for a connection that pgx still manages.
func exchange(ctx context.Context, conn *pgx.Conn, sql string) ([][]byte, error) {
	return countedExchange(ctx, conn, sql, new(atomic.Uint64))
}

// countedExchange is like exchange, but also increments received after each read.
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

// ownSession is a connection that the store opened and uses exclusively. A goroutine reads it
// continuously, so it receives notifications between requests, and detects a disconnect without a ping.
type ownSession struct {
	conn net.Conn
	// pid is the backend process id that was reported at login. A pooler reports a fake id.
	pid     uint32
	replies chan reply
	// lifeCtx is cancelled when the connection ends, and its cause says why.
	lifeCtx context.Context
	fail    context.CancelCauseFunc
	// received counts the messages from the server.
	received atomic.Uint64
	// notified gets the payload of each notification, and must not block.
	notified atomic.Pointer[func(string)]
}

// hijack takes over the network connection from pgx, and wraps it in a session. conn must not be used
// afterwards.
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
