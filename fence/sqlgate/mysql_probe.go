package sqlgate

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
)

// The gate has to detect the kind of server, because MySQL and SQLite have the same Options. Only MySQL and
// its relatives execute a comment that begins with "!". If they fail the statement, for example after KILL
// QUERY, their error identifies them. Any other error means either another database or that the connection's
// next statement fails too.
const selectIsMySQL = "SELECT 0 /*! + 1 */"

const waitTimeoutColumn = "0 /*! + @@wait_timeout */"

// rowQuerier is a transaction or a connection.
type rowQuerier interface {
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
}

func isMySQL(ctx context.Context, q rowQuerier) bool {
	var executed bool
	err := q.QueryRowContext(ctx, selectIsMySQL).Scan(&executed)
	return executed || errorNumber(err) != 0
}

// probeResult is what Do learns before it begins a transaction.
type probeResult struct {
	mysql       bool
	opened      int64 // as in mysqlRow; -1 if it could not be read
	waitTimeout int64 // the session's limit on MySQL, in seconds
}

// probe identifies the server and, on MySQL, reads the rest in the same round trip. It fails
// only if the connection is broken or ctx has ended.
func probe(ctx context.Context, conn *sql.Conn, resource string) (probeResult, error) {
	var sum, waitTimeout int64
	err := conn.QueryRowContext(ctx, selectIsMySQL+" /*! + COALESCE(("+selectOpened([]byte(resource))+"), 0) */, "+waitTimeoutColumn).
		Scan(&sum, &waitTimeout)
	switch {
	case errors.Is(err, driver.ErrBadConn):
		return probeResult{}, err
	case err == nil:
		return probeResult{mysql: sum != 0, opened: sum - 1, waitTimeout: waitTimeout}, nil
	case !isMySQL(ctx, conn):
		return probeResult{}, ctx.Err()
	}
	err = conn.QueryRowContext(ctx, "SELECT "+waitTimeoutColumn).Scan(&waitTimeout)
	return probeResult{mysql: true, opened: -1, waitTimeout: waitTimeout}, err
}

// connect takes a connection from db and probes it. Like db.BeginTx, it skips connections that broke while
// they were idle, and gives up when a new connection fails too.
func connect(ctx context.Context, db *sql.DB, resource string) (*sql.Conn, probeResult, error) {
	for old := db.Stats().OpenConnections; ; old-- {
		conn, err := db.Conn(ctx)
		if err != nil {
			return nil, probeResult{}, err
		}
		found, err := probe(ctx, conn, resource)
		if err == nil {
			return conn, found, nil
		}
		(&session{conn: conn}).close(ctx)
		if old == 0 {
			return nil, probeResult{}, err
		}
	}
}
