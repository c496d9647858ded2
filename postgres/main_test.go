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

// site is a namespace at a URL.
type site struct {
	*testing.T
	url     string
	options redlock.Options
}

// blankSite has no tables yet.
func blankSite(t *testing.T) site {
	return site{t, server.URL("postgres"), redlock.Options{Namespace: "a.B-" + rand.Text(), TTL: 10 * time.Minute}}
}

func newSite(t *testing.T) site {
	s := blankSite(t)
	_, err := s.open().Init(t.Context(), nil)
	s.must(err)
	return s
}

func (s site) at(url string) site {
	s.url = url
	return s
}

func (s site) in(t *testing.T) site {
	s.T = t
	return s
}

func (s site) as(login string) site { return s.at(strings.Replace(s.url, "test@", login+"@", 1)) }

// on is the site on a server that start starts.
func (s site) on(start func(context.Context) (*pgserver.Server, error)) site {
	other, err := start(s.Context())
	s.must(err)
	s.Cleanup(func() { s.must(other.Stop()) })
	return s.at(other.URL("postgres"))
}

func (s site) bounced() site {
	url, stop, err := server.Bouncer(s.Context(), "postgres")
	s.must(err)
	s.Cleanup(func() { s.must(stop()) })
	return s.at(url)
}

func (s site) must(err error) {
	s.Helper()
	s.want(err, nil)
}

func (s site) want(err, want error) {
	s.Helper()
	if !errors.Is(err, want) {
		s.Fatalf("got the error %v, want %v", err, want)
	}
}

func (s site) open() *redlock.Locker {
	s.Helper()
	lk, err := Open(s.Context(), s.url, &s.options)
	s.must(err)
	s.Cleanup(func() { _ = lk.Close(context.Background()) }) // tests take its leases away
	return lk
}

func (s site) store() (*store, driver.Config) {
	cfg, err := driver.Configure(&s.options)
	s.must(err)
	st, err := openStore(s.url, cfg)
	s.must(err)
	s.Cleanup(func() { s.must(st.Close(context.Background())) })
	return st, withStoreSettings(cfg)
}

func (s site) pool() *pgxpool.Pool {
	pool, err := pgxpool.New(s.Context(), s.url)
	s.must(err)
	s.Cleanup(pool.Close)
	return pool
}

// sql runs statements, and returns how many rows the last has touched or found.
func (s site) sql(statements string) int {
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
func (s site) await(query string) {
	s.Helper()
	await.True(s, testTimeout, query, func() bool { return s.sql(query) > 0 })
}

// take takes the name "job".
func (s site) take(lk *redlock.Locker) *redlock.Lease {
	s.Helper()
	lease, err := lk.Acquire(s.Context(), "job", &redlock.AcquireOptions{Wait: testTimeout})
	s.must(err)
	return lease
}

func (s site) refused(want error) {
	s.Helper()
	_, err := s.open().TryAcquire(s.Context(), "job", nil)
	s.want(err, want)
}

// cycle takes and releases "job", and demands a token above the given one.
func (s site) cycle(above fence.Token) fence.Token {
	s.Helper()
	lease := s.take(s.open())
	s.must(lease.Release(s.Context()))
	if lease.Token() <= above {
		s.Fatalf("token %d came after %d", lease.Token(), above)
	}
	return lease.Token()
}

func (s site) finds(check string, severity backend.Severity) {
	s.Helper()
	findings, err := s.open().Doctor(s.Context())
	found := slices.ContainsFunc(findings, func(f backend.Finding) bool { return f.Check == check && f.Severity == severity })
	if !found || (err != nil) != (severity == backend.SeverityFailure) {
		s.Fatalf("want %s: %s, and the doctor says %+v, %v", check, severity, findings, err)
	}
}
