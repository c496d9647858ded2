package goredis

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"flag"
	"log"
	"log/slog"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"go.uber.org/goleak"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/certs"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/leftover"
	"example.com/redlock/internal/testutil/testaid"
)

const (
	// patience is how long a test waits for what must happen.
	patience = 60 * time.Second
	// generous is a node timeout that a busy machine keeps.
	generous = 2 * time.Second
)

func TestMain(m *testing.M) {
	testaid.ProtectBubbles()
	slog.SetDefault(slog.New(slog.DiscardHandler))
	redis.SetLogger(silentLogger{})
	// The tests mostly wait, so the number of cores is no measure.
	if err := flag.Set("test.parallel", "8"); err != nil {
		log.Fatal(err)
	}
	goleak.VerifyTestMain(m)
}

type silentLogger struct{}

func (silentLogger) Printf(context.Context, string, ...any) {}

// must is for the steps that set a test up.
func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func wantErr(t *testing.T, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("got error %v, want %v", got, want)
	}
}

func bounded(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	t.Cleanup(cancel)
	return ctx
}

func checked() *redlock.Options {
	return &redlock.Options{NodeTimeout: generous, ConnectWait: patience, TTL: 30 * time.Second}
}

func bestEffort() *redlock.Options {
	o := checked()
	o.BestEffort = true
	return o
}

// own closes a client after the test.
func own[C redis.UniversalClient](t *testing.T, client C) C {
	t.Cleanup(func() { _ = client.Close() })
	return client
}

func closing(t *testing.T, lk *redlock.Locker) *redlock.Locker {
	t.Cleanup(func() { _ = leftover.Close(bounded(t), lk) })
	return lk
}

func lockerOf(t *testing.T, o *redlock.Options, client *redis.Options) *redlock.Locker {
	return closing(t, must(New(o, own(t, redis.NewClient(client)))))
}

func lockerAt(t *testing.T, config *tls.Config, urls ...string) *redlock.Locker {
	o := checked()
	o.TLS = config
	return closing(t, must(redlock.Open(t.Context(), urls, o)))
}

// declared tries again, because a busy machine may need longer for a connection than it may take.
// Without Force, a node that timed out in an earlier Init would stay in quarantine.
func declared(t *testing.T, lk *redlock.Locker) *redlock.Locker {
	t.Helper()
	await.Success(t, patience, redlock.ErrNoQuorum, func() error {
		_, err := lk.Init(bounded(t), &redlock.InitOptions{Force: true})
		return err
	})
	return lk
}

func take(t *testing.T, lk *redlock.Locker) *redlock.Lease {
	t.Helper()
	lease, err := lk.Acquire(bounded(t), rand.Text(), nil)
	wantErr(t, err, nil)
	return lease
}

// wantShared checks that each Locker sees the other's lock.
func wantShared(t *testing.T, a, b *redlock.Locker) {
	t.Helper()
	for holder, rival := range map[*redlock.Locker]*redlock.Locker{a: b, b: a} {
		lease := take(t, holder)
		_, err := rival.Acquire(bounded(t), lease.Name(), &redlock.AcquireOptions{Wait: redlock.NoWait})
		wantErr(t, err, redlock.ErrHeld)
		wantErr(t, lease.Release(bounded(t)), nil)
	}
}

// secrets returns the files of servers that speak TLS, and what their clients need.
func secrets(t *testing.T) (*redisserver.TLS, *tls.Config) {
	ca := certs.New(t)
	pair := ca.Issue(t, time.Now().Add(time.Hour), "127.0.0.1")
	client := &tls.Config{RootCAs: ca.Pool(t), Certificates: []tls.Certificate{must(tls.LoadX509KeyPair(pair.Cert, pair.Key))}}
	return &redisserver.TLS{Cert: pair.Cert, Key: pair.Key, CA: ca.File}, client
}

func addrs(servers []*redisserver.Server) (all []string) {
	for _, s := range servers {
		all = append(all, s.Addr())
	}
	return all
}
