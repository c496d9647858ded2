//go:build linux

package postgres

import (
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"log"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"go.uber.org/goleak"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/fence"
	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/pgserver"
	"example.com/redlock/internal/testutil/leftover"
	"example.com/redlock/internal/testutil/need"
	"example.com/redlock/internal/testutil/testaid"
)

var (
	// server is shared by all tests. Those that harm it, or look at all its sessions or locks, do not
	// run in parallel.
	server *pgserver.Server
	// scratch has the server's unix socket, and stands in for the user's home.
	scratch string
)

const testTimeout = time.Minute

func TestMain(m *testing.M) {
	testaid.ProtectBubbles()
	if err := run(m); err != nil {
		log.Fatal(err)
	}
}

func run(m *testing.M) (err error) {
	scratch, err = os.MkdirTemp("/tmp", "redlock-") // TMPDIR may be too long for a socket
	if err != nil {
		return err
	}
	defer os.RemoveAll(scratch)
	// The parallel tests mostly wait, so their number need not depend on the cores. The scratch directory is
	// world-writable because the server may run as another user.
	if err := errors.Join(flag.Set("test.parallel", "6"), os.Chmod(scratch, os.ModeSticky|0o777), forgetUserSettings()); err != nil {
		return err
	}
	if need.Missing(need.Postgres) {
		m.Run()
		return goleak.Find()
	}
	// Use unusual settings, to check that the store does not rely on the server's defaults.
	server, err = pgserver.Start(context.Background(), "--max_connections=400", "--shared_buffers=16MB",
		"--default_transaction_isolation=repeatable read", "--synchronous_commit=off", "--bytea_output=escape",
		"--timezone=Asia/Kathmandu", "--datestyle=German", "--unix_socket_directories="+scratch)
	if err != nil {
		return err
	}
	if err = dropTemplates(); err == nil {
		m.Run()
	}
	return errors.Join(err, server.Stop(), goleak.Find())
}

// dropTemplates removes two thirds of the files that each copy of the server would have to read and write.
func dropTemplates() error {
	ctx := context.Background()
	conn, err := pgx.Connect(ctx, server.URL("postgres"))
	if err != nil {
		return err
	}
	defer hangUp(conn)
	for _, statement := range []string{"UPDATE pg_database SET datistemplate = false", "DROP DATABASE template0", "DROP DATABASE template1"} {
		if _, err := conn.Exec(ctx, statement); err != nil {
			return err
		}
	}
	return nil
}

// forgetUserSettings hides the environment variables and files from which the drivers read connection defaults.
func forgetUserSettings() error {
	testaid.IgnoreStoreSettings()
	return os.Setenv("HOME", scratch)
}

// atOnce makes Init skip the pause of new tables.
var atOnce = &redlock.InitOptions{Force: true}

// expireSQL makes rows expire in a way that no client disputes.
const expireSQL = "UPDATE @.leases SET state = split_part(state, ' ', 1), expires = now()"

// setup is a test fixture: a server's URL and a unique namespace.
type setup struct {
	*testing.T
	url     string
	options redlock.Options
}

func setupAt(t *testing.T, url string) setup {
	return setup{t, url, redlock.Options{Namespace: "a.B-" + rand.Text(), TTL: 10 * time.Minute}}
}

// blankSetup returns a setup whose schema has not been created yet.
func blankSetup(t *testing.T) setup {
	need.Installed(t, need.Postgres)
	return setupAt(t, server.URL("postgres"))
}

func newSetup(t *testing.T) setup {
	s := blankSetup(t)
	s.initialize()
	return s
}

func (s setup) at(url string) setup {
	s.url = url
	return s
}

func (s setup) in(t *testing.T) setup {
	s.T = t
	return s
}

func (s setup) as(login string) setup { return s.at(strings.Replace(s.url, "test@", login+"@", 1)) }

// on starts a separate server with start, and returns a copy of s that uses it.
func (s setup) on(start func(context.Context) (*pgserver.Server, error)) setup {
	s, _ = s.onOwn(start)
	return s
}

// onOwn is like on, but also returns the server, so that the test can inject faults.
func (s setup) onOwn(start func(context.Context) (*pgserver.Server, error)) (setup, *pgserver.Server) {
	own, err := start(s.Context())
	s.must(err)
	s.Cleanup(func() { s.must(own.Stop()) })
	return s.at(own.URL("postgres")), own
}

func (s setup) bounced() setup {
	need.Installed(s, need.PgBouncer)
	return s.behind(server.Bouncer(s.Context(), "postgres"))
}

// bouncedWith returns a setup for database, behind a PgBouncer that is configured as in pgserver.Server.BouncerWith.
func (s setup) bouncedWith(database, databases string, settings ...string) setup {
	need.Installed(s, need.PgBouncer)
	return s.behind(server.BouncerWith(s.Context(), database, databases, settings...))
}

// behind returns a copy of s that uses a PgBouncer which has just been started.
func (s setup) behind(url string, stop func() error, err error) setup {
	s.must(err)
	s.Cleanup(func() { s.must(stop()) })
	return s.at(url)
}

func (s setup) must(err error) {
	s.Helper()
	s.want(err, nil)
}

func (s setup) want(err, want error) {
	s.Helper()
	if !errors.Is(err, want) {
		s.Fatalf("got the error %v, want %v", err, want)
	}
}

func (s setup) open() *redlock.Locker {
	s.Helper()
	lk, err := Open(s.Context(), s.url, &s.options)
	s.must(err)
	s.Cleanup(func() { _ = leftover.Close(context.Background(), lk) }) // may fail, because tests break or delete leases
	return lk
}

func (s setup) store() (*store, driver.Config) {
	cfg, err := driver.Configure(&s.options)
	s.must(err)
	st, err := openStore(s.url, cfg)
	s.must(err)
	s.Cleanup(func() { s.must(st.Close(context.Background())) })
	return st, withStoreSettings(cfg)
}

func (s setup) pool() *pgxpool.Pool {
	pool, err := pgxpool.New(s.Context(), s.url)
	s.must(err)
	s.Cleanup(pool.Close)
	return pool
}

// sql runs statements, and returns how many rows the last has touched or found.
func (s setup) sql(statements string) int {
	s.Helper()
	conn := s.connect()
	defer hangUp(conn)
	return s.exec(conn, statements)
}

// connect and exec do not use the test's context, so that they also serve cleanups.
func (s setup) connect() *pgx.Conn {
	s.Helper()
	// sslmode=allow tries plaintext first, which saves a second connection to a server without TLS.
	conn, err := pgx.Connect(context.Background(), s.url+"?default_transaction_isolation=read%20committed&synchronous_commit=on&sslmode=allow")
	s.must(err)
	return conn
}

func (s setup) exec(conn *pgx.Conn, statements string) int {
	s.Helper()
	tag, err := conn.Exec(context.Background(), schemaOf(s.options.Namespace).expand(statements))
	s.must(err)
	return int(tag.RowsAffected())
}

// await waits until query finds a row.
func (s setup) await(query string) {
	s.Helper()
	conn := s.connect()
	defer hangUp(conn)
	await.True(s, testTimeout, query, func() bool { return s.exec(conn, query) > 0 })
}

// take acquires the lock "job".
func (s setup) take(lk *redlock.Locker) *redlock.Lease {
	s.Helper()
	lease, err := lk.Acquire(s.Context(), "job", &redlock.AcquireOptions{Wait: testTimeout})
	s.must(err)
	return lease
}

func (s setup) refused(want error) {
	s.Helper()
	lk := s.open()
	_, err := lk.TryAcquire(s.Context(), "job", nil)
	s.want(err, want)
	if want != redlock.ErrHeld { // any other refusal concerns all locks, so Ping must predict it
		s.want(lk.Ping(s.Context()), want)
	}
}

// cycle acquires and releases "job", and returns the token, which must be greater than above.
func (s setup) cycle(above fence.Token) fence.Token {
	s.Helper()
	lease := s.take(s.open())
	s.must(lease.Release(s.Context()))
	if lease.Token() <= above {
		s.Fatalf("got token %d, want more than %d", lease.Token(), above)
	}
	return lease.Token()
}

func (s setup) finds(check string, severity backend.Severity) {
	s.Helper()
	findings, err := s.open().Doctor(s.Context())
	found := slices.ContainsFunc(findings, func(f backend.Finding) bool { return f.Check == check && f.Severity == severity })
	if !found || (err != nil) != (severity == backend.SeverityFailure) {
		s.Fatalf("Doctor = %+v, %v; want the check %q with severity %s", findings, err, check, severity)
	}
}
