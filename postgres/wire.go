package postgres

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

// exchange runs sql as one transaction, and returns the first value of the first row. It closes
// the connection if that gives no complete answer.
//
// All is one message of the simple protocol. So nothing is prepared, which a pooler would mix up,
// and a client that freezes halfway holds no lock.
//
// Conn.Exec would send a cancel request when ctx ends. PgBouncer 1.18 crashes if the sender of one
// exits at once, and the pool's Close waits 15 s for one to a frozen server.
func exchange(ctx context.Context, conn *pgx.Conn, sql string) (value []byte, refusal error) {
	err := send(ctx, conn.PgConn(), sql)
	for first := true; err == nil; {
		var message pgproto3.BackendMessage
		message, err = conn.PgConn().ReceiveMessage(ctx)
		switch m := message.(type) {
		case *pgproto3.DataRow:
			if first && len(m.Values) > 0 {
				value, first = bytes.Clone(m.Values[0]), false
			}
		case *pgproto3.ErrorResponse:
			refusal = pgconn.ErrorResponseToPgError(m)
		case *pgproto3.NoticeResponse:
			if m.Routine == "SyncRepWaitForLSN" { // somebody has cancelled the wait for the standby
				refusal = errors.New(m.Message)
			}
		case *pgproto3.ReadyForQuery:
			return value, refusal
		}
	}
	hangUp(conn)
	return nil, cmp.Or(refusal, ctx.Err(), err)
}

func send(ctx context.Context, conn *pgconn.PgConn, sql string) error {
	stop := context.AfterFunc(ctx, func() { _ = conn.Conn().Close() })
	conn.Frontend().SendQuery(&pgproto3.Query{String: sql})
	if err := conn.Frontend().Flush(); stop() {
		return err
	}
	return ctx.Err()
}

// farewell is how long a connection gets to end in good order.
const farewell = 200 * time.Millisecond

func hangUp(conn *pgx.Conn) {
	ctx, cancel := context.WithTimeout(context.Background(), farewell)
	defer cancel()
	_ = conn.Close(ctx)
}
