package postgres

import (
	"bytes"
	"cmp"
	"context"
	"database/sql"
	sqldriver "database/sql/driver"
	"errors"
	"fmt"
	"io"
	"reflect"

	"github.com/jackc/pgx/v5"

	"example.com/redlock/internal/shared/lockerr"
)

// The drivers are identified by package path, because importing them would register them with database/sql.
const (
	pgxDriver = "github.com/jackc/pgx/v5/stdlib"
	pqDriver  = "github.com/lib/pq"
)

// noStandby fails a transaction that would wait for a standby. Only a warning reports that such a wait
// was cancelled, and lib/pq shows warnings only to the code that has opened the database.
const noStandby = `DO $$ BEGIN IF current_setting('synchronous_standby_names') <> '' THEN RAISE SQLSTATE '` +
	pqStandbyCode + `' USING MESSAGE = 'Redlock cannot use lib/pq with a synchronous standby'; END IF; END $$; `

const pqStandbyCode = "RLPQ1"

var errPQStandby = fmt.Errorf("%w: the server has a synchronous standby, and lib/pq does not report whether a commit has missed it; "+
	"use pgx's driver for database/sql, or postgres.Open", lockerr.ErrUnfit)

// guardOf returns the SQL that must come first in each transaction on db. It fails for a driver that is not
// known to be safe: such a driver may prepare statements, send cancel requests, or hide an error of the
// commit.
func guardOf(db *sql.DB) (string, error) {
	switch reflect.Indirect(reflect.ValueOf(db.Driver())).Type().PkgPath() {
	case pgxDriver:
		return "", nil
	case pqDriver:
		return noStandby, nil
	}
	return "", fmt.Errorf("redlock: %w: the driver %T is neither %s nor %s; use postgres.Open",
		lockerr.ErrUnsupported, db.Driver(), pgxDriver, pqDriver)
}

// pgxConn is a connection of pgx's driver.
type pgxConn interface{ Conn() *pgx.Conn }

// borrowFromDB returns the source for db.
func borrowFromDB(lifeCtx context.Context, db *sql.DB, h *hosts) source {
	from := &lender{callerPool: sqlPool{db}, lifeCtx: lifeCtx}
	return func(lifeCtx context.Context) (session, error) {
		conn, err := borrowConn(lifeCtx, from, func(ctx context.Context) (*sql.Conn, error) { return dbConn(ctx, db) }, releaseDBConn)
		if err != nil {
			return nil, err
		}
		s := &dbSession{loan: loan{lender: from}, conn: conn}
		if err := s.verifyHosts(lifeCtx, h); err != nil {
			s.end(false)
			return nil, err
		}
		return s, nil
	}
}

// dbConn is like db.Conn, but always returns when ctx is done. lib/pq ignores the context during a login.
func dbConn(ctx context.Context, db *sql.DB) (*sql.Conn, error) {
	return awaitConn(ctx, func() (*sql.Conn, error) { return db.Conn(ctx) }, releaseDBConn)
}

func releaseDBConn(conn *sql.Conn) { _ = conn.Close() }

// dbSession is borrowed from a *sql.DB.
type dbSession struct {
	loan
	conn   *sql.Conn
	failed bool
}

// verifyHosts checks that the hosts of the connection's configuration are one database. lib/pq does not expose its
// configuration.
func (s *dbSession) verifyHosts(lifeCtx context.Context, h *hosts) error {
	return s.conn.Raw(func(raw any) error {
		c, is := raw.(pgxConn)
		if !is {
			return nil
		}
		config := c.Conn().Config()
		if len(split(config)) == 1 {
			return nil
		}
		config.ConnectTimeout = cmp.Or(config.ConnectTimeout, connectTimeout)
		return h.verify(lifeCtx, func() (*pgx.ConnConfig, error) { return config, nil })
	})
}

func (s *dbSession) exchange(ctx context.Context, sql string) (rows [][]byte, err error) {
	s.failed = true
	err = s.conn.Raw(func(raw any) (err error) {
		if c, is := raw.(pgxConn); is {
			rows, err = countedExchange(ctx, c.Conn(), sql, &s.received)
			s.failed = c.Conn().IsClosed()
			return err
		}
		// If lib/pq got ctx, it would send a cancel request and keep waiting. Close the connection instead,
		// which lib/pq allows during a query.
		stop := context.AfterFunc(ctx, func() { _ = raw.(sqldriver.Conn).Close() })
		rows, err = s.query(raw.(sqldriver.QueryerContext), sql)
		inTime := stop()
		connectionErr := err != nil && sqlState(err) == ""
		s.failed = !inTime || connectionErr
		return err
	})
	switch {
	case s.failed:
		return nil, cmp.Or(ctx.Err(), err)
	case sqlState(err) == pqStandbyCode:
		return nil, errPQStandby
	}
	return rows, err
}

// query reads all results of sql. Without arguments lib/pq uses the simple protocol.
func (s *dbSession) query(conn sqldriver.QueryerContext, sql string) (values [][]byte, err error) {
	rows, err := conn.QueryContext(context.Background(), sql, nil)
	s.received.Add(1)
	if err != nil {
		return nil, err
	}
	results := rows.(sqldriver.RowsNextResultSet)
	row := make([]sqldriver.Value, 1)
	for {
		err := results.Next(row)
		s.received.Add(1)
		switch {
		case err == nil:
			values = append(values, textOf(row[0]))
		case !errors.Is(err, io.EOF):
			_ = rows.Close()
			return nil, err
		case results.HasNextResultSet():
			_ = results.NextResultSet() // fails only if there is no next result set
		default:
			return values, rows.Close()
		}
	}
}

// textOf undoes lib/pq's decoding of JSON, text and numbers.
func textOf(value sqldriver.Value) []byte {
	switch value := value.(type) {
	case nil:
		return nil
	case []byte:
		return bytes.Clone(value)
	}
	return fmt.Append(nil, value)
}

func (s *dbSession) broken() bool { return s.failed }

func (s *dbSession) end(discard bool) {
	if discard {
		_ = s.conn.Raw(func(any) error { return sqldriver.ErrBadConn })
	}
	_ = s.conn.Close()
}
