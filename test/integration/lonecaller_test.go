package integration

import (
	"context"
	"crypto/tls"
	"errors"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/certs"
	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/test/internal/fixture"
)

// A caller that locks in a tight loop on one server reads its own replies. Faults that follow such
// a loop have the same outcome as at any other time.
func TestLoneCaller(t *testing.T) {
	t.Parallel()
	t.Run("plain", func(t *testing.T) { testLoneCaller(t, "redis://", nil, nil) })
	t.Run("TLS", func(t *testing.T) {
		ca := certs.New(t)
		pair := ca.Issue(t, time.Now().Add(time.Hour), "127.0.0.1")
		cert, err := tls.LoadX509KeyPair(pair.Cert, pair.Key)
		fixture.Must(t, err)
		testLoneCaller(t, "rediss://", &redisserver.TLS{Cert: pair.Cert, Key: pair.Key, CA: ca.File},
			&tls.Config{RootCAs: ca.Pool(t), Certificates: []tls.Certificate{cert}})
	})
}

func testLoneCaller(t *testing.T, scheme string, files *redisserver.TLS, config *tls.Config) {
	proxy := fixture.Proxy(t, fixture.StartServer(t, redisserver.Options{TLS: files}).Addr())
	lk := openBlank(t, []string{scheme + proxy.Addr()}, &redlock.Options{BestEffort: true, TLS: config})
	acquire := func() *redlock.Lease {
		lease, err := lk.Acquire(t.Context(), "a", nil)
		fixture.Must(t, err)
		return lease
	}
	loop := func() {
		for range 20 {
			fixture.Must(t, acquire().Release(t.Context()))
		}
	}

	loop()
	proxy.SetMode(faultproxy.ToClient, faultproxy.Hold)
	ctx, cancel := context.WithCancel(t.Context())
	time.AfterFunc(time.Millisecond, cancel)
	if _, err := lk.Acquire(ctx, "a", nil); !errors.Is(err, context.Canceled) {
		t.Fatalf("a cancelled Acquire: got %v, want context.Canceled", err)
	}
	proxy.SetMode(faultproxy.ToClient, faultproxy.Pass)

	loop()
	lease := acquire()
	proxy.Cut()
	if err := lease.Release(t.Context()); err != nil {
		t.Fatalf("a Release just after the connection was cut: %v", err)
	}

	loop()
	proxy.Cut()
	lease, err := lk.TryAcquire(t.Context(), "a", nil)
	if err != nil {
		t.Fatalf("a TryAcquire just after the connection was cut: %v", err)
	}
	fixture.Must(t, lease.Release(t.Context()))

	loop()
	lease = acquire()
	proxy.SetMode(faultproxy.ToClient, faultproxy.Hold)
	if err := lease.Release(t.Context()); !errors.Is(err, redlock.ErrNoQuorum) {
		t.Fatalf("a Release without a reply: got %v, want ErrNoQuorum", err)
	}
	proxy.SetMode(faultproxy.ToClient, faultproxy.Pass)
	loop() // Close follows at once
}
