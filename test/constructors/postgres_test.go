//go:build linux

package constructors

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	_ "github.com/lib/pq"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/pgserver"
	"example.com/redlock/internal/testutil/need"
	"example.com/redlock/postgres"
	"example.com/redlock/test/internal/fixture"
	"example.com/redlock/test/internal/setup"
)

// sharedPostgres serves all sites. Each has a database of its own, which the server logs with each login.
var sharedPostgres struct {
	once      sync.Once // guards server and err
	server    *pgserver.Server
	err       error
	databases atomic.Int64
}

func stopPostgres() error {
	if sharedPostgres.server == nil {
		return nil
	}
	return sharedPostgres.server.Stop()
}

func startPostgres(t *testing.T) store {
	need.Installed(t, need.Postgres)
	ctx, shared := bounded(t), &sharedPostgres
	shared.once.Do(func() {
		// With fewer connections the server would count as crowded, and waiters would log in for each try.
		shared.server, shared.err = pgserver.Start(ctx, "--log_connections=on", "--max_connections=200")
		if shared.err == nil {
			shared.err = requirePassword(ctx, shared.server)
		}
	})
	fixture.Must(t, shared.err)
	database := fmt.Sprintf("site%03d", shared.databases.Add(1))
	fixture.Must(t, administer(ctx, shared.server, "CREATE DATABASE "+database+" OWNER "+user))
	urls := []string{urlOf("postgres", shared.server.Addr()) + "/" + database + "?sslmode=disable"}
	initialize(t, setup.Postgres, urls)
	return store{address: address{URLs: urls}, logins: func() int {
		log, err := shared.server.Log()
		fixture.Must(t, err)
		return strings.Count(string(log), "connection authorized: user="+user+" database="+database)
	}}
}

// requirePassword creates the application's user. A restart makes sure that the next login follows the new rules.
func requirePassword(ctx context.Context, server *pgserver.Server) error {
	const rules = "host all " + user + " 127.0.0.1/32 scram-sha-256\nhost all all 127.0.0.1/32 trust\n"
	return errors.Join(
		administer(ctx, server, "CREATE USER "+user+" PASSWORD '"+password+"'"),
		server.WriteFile("pg_hba.conf", []byte(rules)),
		server.Restart(ctx),
	)
}

func administer(ctx context.Context, server *pgserver.Server, statement string) error {
	conn, err := pgx.Connect(ctx, server.URL("postgres"))
	if err != nil {
		return err
	}
	_, err = conn.Exec(ctx, statement)
	return errors.Join(err, conn.Close(ctx))
}

func postgresOpen(ctx context.Context, a address) (connection, error) {
	return connection{newLocker: func(o *redlock.Options) (*redlock.Locker, error) { return postgres.Open(ctx, a.URLs[0], o) }}, nil
}

func postgresNew(ctx context.Context, a address) (connection, error) {
	pool, err := pgxpool.New(ctx, a.URLs[0])
	return onPool(pool), err
}

func postgresNew2(ctx context.Context, a address) (connection, error) {
	pool, err := pgxpool.New2(ctx, a.URLs[0], pgxpool.Options{})
	return onPool(pool), err
}

func onPool(pool *pgxpool.Pool) connection {
	return connection{
		newLocker: func(o *redlock.Options) (*redlock.Locker, error) { return postgres.New(pool, o) },
		close:     func() error { pool.Close(); return nil },
	}
}

func postgresNewListening(ctx context.Context, a address) (connection, error) {
	pool, poolErr := pgxpool.New(ctx, a.URLs[0])
	direct, directErr := pgxpool.New(ctx, a.URLs[0])
	return connection{
		newLocker: func(o *redlock.Options) (*redlock.Locker, error) { return postgres.NewListening(pool, direct, o) },
		close:     func() error { pool.Close(); direct.Close(); return nil },
	}, errors.Join(poolErr, directErr)
}

func postgresNewDB(driver string) func(context.Context, address) (connection, error) {
	return func(_ context.Context, a address) (connection, error) {
		db, err := sql.Open(driver, a.URLs[0])
		return onDB(db), err
	}
}

func postgresOpenDB2(_ context.Context, a address) (connection, error) {
	return onDB(stdlib.OpenDB2(a.URLs[0], stdlib.Options2{})), nil
}

func onDB(db *sql.DB) connection {
	return connection{newLocker: func(o *redlock.Options) (*redlock.Locker, error) { return postgres.NewDB(db, o) }, close: db.Close}
}
