package postgres

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
)

// borrowTimeout limits the wait for a connection from the caller's pool. That includes the pool's ping
// of an idle connection, which may be dead without the lender being able to detect it.
const borrowTimeout = 3 * time.Second

// source opens or borrows a session. It applies its own timeout, and also returns when lifeCtx is done.
type source func(lifeCtx context.Context) (session, error)

// dialer opens connections with the settings and hooks of a pgxpool.Config, but outside any pgx pool.
type dialer struct {
	config *pgxpool.Config
	hosts  *hosts
}

func (d dialer) connConfig(lifeCtx context.Context) (*pgx.ConnConfig, error) {
	c := d.config.ConnConfig.Copy()
	c.ConnectTimeout = cmp.Or(c.ConnectTimeout, connectTimeout)
	if d.config.BeforeConnect == nil {
		return c, nil
	}
	ctx, cancel := context.WithTimeout(lifeCtx, loginTimeout)
	defer cancel()
	if err := d.config.BeforeConnect(ctx, c); err != nil {
		return nil, beforeConnectError{err}
	}
	return c, nil
}

// beforeConnectError wraps an error from BeforeConnect, the hook that usually fetches the credentials.
type beforeConnectError struct{ error }

func (e beforeConnectError) Unwrap() error { return e.error }

// lacksCredentials reports whether a login has failed in the caller's BeforeConnect or PasswordProvider.
func lacksCredentials(err error) bool {
	if failed, is := errors.AsType[*pgconn.ConnectionError](err); is && failed.Phase == "credentials" {
		return true
	}
	return errors.As(err, new(beforeConnectError))
}

// dial opens a new session.
func (d dialer) dial(lifeCtx context.Context) (session, error) {
	c, err := d.connConfig(lifeCtx)
	if err != nil {
		return nil, err
	}
	conn, err := d.hosts.connect(lifeCtx, c)
	if err != nil {
		return nil, err
	}
	if err := d.prepare(lifeCtx, conn); err != nil {
		hangUp(conn)
		return nil, err
	}
	return hijack(conn)
}

// prepare runs the hooks of the configuration, which may set a role.
func (d dialer) prepare(lifeCtx context.Context, conn *pgx.Conn) error {
	ctx, cancel := context.WithTimeout(lifeCtx, loginTimeout)
	defer cancel()
	if d.config.AfterConnect != nil {
		if err := d.config.AfterConnect(ctx, conn); err != nil {
			return err
		}
	}
	//lint:ignore SA1019 the pool still runs it where there is no PrepareConn
	beforeAcquire := d.config.BeforeAcquire
	var err error
	fit := true
	if d.config.PrepareConn != nil {
		fit, err = d.config.PrepareConn(ctx, conn)
	} else if beforeAcquire != nil {
		fit = beforeAcquire(ctx, conn)
	}
	if err == nil && !fit {
		return errors.New("a hook of the pool refuses a new connection")
	}
	return err
}

// borrowFrom returns the source for a pool that has the configuration of d.
func (d dialer) borrowFrom(lifeCtx context.Context, pool *pgxpool.Pool) source {
	from := &lender{callerPool: pgxPool{pool, func() (session, error) { return d.dial(lifeCtx) }}, lifeCtx: lifeCtx}
	several := len(split(d.config.ConnConfig)) > 1
	return func(lifeCtx context.Context) (session, error) {
		if several {
			if err := d.hosts.verify(lifeCtx, func() (*pgx.ConnConfig, error) { return d.connConfig(lifeCtx) }); err != nil {
				return nil, err
			}
		}
		conn, err := borrowConn(lifeCtx, from, pool.Acquire, (*pgxpool.Conn).Release)
		if err != nil {
			return nil, err
		}
		return &pooledSession{loan: loan{lender: from}, conn: conn}, nil
	}
}

// or returns a source that falls back to other for fullRedial if a login through s is refused or lacks
// credentials. That happens, for example, if the server or pooler is full, the password has expired,
// or the certificate is being replaced.
func (s source) or(other source) source {
	var refusedAt atomic.Pointer[time.Time]
	return func(lifeCtx context.Context) (session, error) {
		if at := refusedAt.Load(); at == nil || time.Since(*at) > fullRedial {
			got, err := s(lifeCtx)
			if !isTurnedAway(err) && !lacksCredentials(err) {
				return got, err
			}
			refusedAt.Store(new(time.Now()))
		}
		return other(lifeCtx)
	}
}

// isTurnedAway reports whether a login has failed at a server that can be reached.
func isTurnedAway(err error) bool {
	return errors.As(err, new(serverError)) || slices.ContainsFunc(failedAttempts(err), failedAttempt.reachedServer)
}

// pooledSession is borrowed from a pgx pool.
type pooledSession struct {
	loan
	conn *pgxpool.Conn
}

func (s *pooledSession) exchange(ctx context.Context, sql string) ([][]byte, error) {
	return countedExchange(ctx, s.conn.Conn(), sql, &s.received)
}

func (s *pooledSession) broken() bool { return s.conn.Conn().IsClosed() }

func (s *pooledSession) end(discard bool) {
	if discard {
		hangUp(s.conn.Conn())
	}
	s.conn.Release()
}
