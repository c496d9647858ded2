//go:build linux

package postgres

import (
	"context"
	"crypto/rand"
	"errors"
	"log"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"go.uber.org/goleak"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/driver"
	"example.com/redlock/fence"
	"example.com/redlock/testkit/await"
	"example.com/redlock/testkit/pgserver"
)

// server is shared by all tests, which run one after the other.
var server *pgserver.Server

const testTimeout = time.Minute

func TestMain(m *testing.M) {
	var err error
	// The store must not count on a server's defaults.
	server, err = pgserver.Start(context.Background(), "--max_connections=200", "--shared_buffers=16MB",
		"--default_transaction_isolation=repeatable read", "--synchronous_commit=off", "--bytea_output=escape",
		"--timezone=Asia/Kathmandu", "--datestyle=German")
	if err != nil {
		log.Fatal(err)
	}
	m.Run()
	if err := errors.Join(server.Stop(), goleak.Find()); err != nil {
		log.Fatal(err)
	}
}

// setup is a namespace at a URL.
type setup struct {
	*testing.T
	url     string
	options redlock.Options
}

// blankSetup has no tables yet.
func blankSetup(t *testing.T) setup {
	return setup{t, server.URL("postgres"), redlock.Options{Namespace: "a.B-" + rand.Text(), TTL: 10 * time.Minute}}
}

func newSetup(t *testing.T) setup {
	s := blankSetup(t)
	_, err := s.open().Init(t.Context(), nil)
	s.must(err)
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

// on is the setup on a server that start starts.
func (s setup) on(start func(context.Context) (*pgserver.Server, error)) setup {
	other, err := start(s.Context())
	s.must(err)
	s.Cleanup(func() { s.must(other.Stop()) })
	return s.at(other.URL("postgres"))
}

func (s setup) bounced() setup {
	url, stop, err := server.Bouncer(s.Context(), "postgres")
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
	s.Cleanup(func() { _ = lk.Close(context.Background()) }) // tests take its leases away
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
	ctx := context.Background() // also for cleanups
	conn, err := pgx.Connect(ctx, s.url+"?default_transaction_isolation=read%20committed&synchronous_commit=on")
	s.must(err)
	defer hangUp(conn)
	tag, err := conn.Exec(ctx, schemaOf(s.options.Namespace).expand(statements))
	s.must(err)
	return int(tag.RowsAffected())
}

// await waits until query finds a row.
func (s setup) await(query string) {
	s.Helper()
	await.True(s, testTimeout, query, func() bool { return s.sql(query) > 0 })
}

// take takes the name "job".
func (s setup) take(lk *redlock.Locker) *redlock.Lease {
	s.Helper()
	lease, err := lk.Acquire(s.Context(), "job", &redlock.AcquireOptions{Wait: testTimeout})
	s.must(err)
	return lease
}

func (s setup) refused(want error) {
	s.Helper()
	_, err := s.open().TryAcquire(s.Context(), "job", nil)
	s.want(err, want)
}

// cycle takes and releases "job", and demands a token above the given one.
func (s setup) cycle(above fence.Token) fence.Token {
	s.Helper()
	lease := s.take(s.open())
	s.must(lease.Release(s.Context()))
	if lease.Token() <= above {
		s.Fatalf("token %d came after %d", lease.Token(), above)
	}
	return lease.Token()
}

func (s setup) finds(check string, severity backend.Severity) {
	s.Helper()
	findings, err := s.open().Doctor(s.Context())
	found := slices.ContainsFunc(findings, func(f backend.Finding) bool { return f.Check == check && f.Severity == severity })
	if !found || (err != nil) != (severity == backend.SeverityFailure) {
		s.Fatalf("want %s: %s, and the doctor says %+v, %v", check, severity, findings, err)
	}
}
