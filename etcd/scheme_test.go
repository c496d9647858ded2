package etcd

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"example.com/redlock"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/certs"
	"example.com/redlock/internal/testutil/testaid"
)

// anyHint is in every hint at the wrong scheme.
const anyHint = "TLS on this port"

// outage returns the text of the error of one attempt to lock, which must count as an outage.
func outage(t *testing.T, lk *redlock.Locker) string {
	t.Helper()
	_, err := lk.Acquire(testContext(t), "job", &redlock.AcquireOptions{MaxAttempts: 1})
	wantErr(t, err, lockerr.ErrNoQuorum)
	return err.Error()
}

func lockerWithTLS(t *testing.T, url string, config *tls.Config) *redlock.Locker {
	return closing(t, must(Open(t.Context(), url, &redlock.Options{TLS: config})))
}

func TestTheWrongSchemeIsPointedOut(t *testing.T) {
	inParallel(t)
	ca := certs.New(t)
	pair, trust := ca.Issue(t, time.Now().Add(time.Hour), "127.0.0.1"), &tls.Config{RootCAs: ca.Pool(t)}
	want := func(t *testing.T, lk *redlock.Locker, hint string) {
		t.Helper()
		if text := outage(t, lk); !strings.Contains(text, hint) || strings.Contains(text, "rpc error") {
			t.Errorf("got error %q, want one with %q and without gRPC's wrapping", text, hint)
		}
	}
	hangUp, reset := testaid.ServeText(t, ""), testaid.ServeReset(t)

	for name, addr := range map[string]string{
		"etcd":    startSingleMember(t, "--cert-file", pair.Cert, "--key-file", pair.Key).Addrs()[0],
		"hang-up": hangUp,
		"reset":   reset,
		"alert":   testaid.ServeText(t, "\x15\x03\x03\x00\x02\x02\x46"),
		"HTTP":    testaid.ServeText(t, "HTTP/1.1 400 Bad Request\r\n\r\n"),
	} {
		t.Run("without TLS/"+name, func(t *testing.T) {
			const hint = "if the server uses TLS on this port, "
			want(t, lockerAt(t, addr), hint+"write etcds://")
			want(t, lockerAt(t, "app:secret@"+addr), hint+"write etcds://")
			want(t, lockerAt(t, addr, proxyOf(t, addr).Addr()), hint+"write etcds://")
			want(t, lockerFrom(t, clientv3.Config{Endpoints: []string{addr}}), hint+"set TLS in the clientv3.Config")
		})
	}

	for name, addrs := range map[string][]string{
		"etcd":    shared.Addrs(),
		"hang-up": {hangUp},
		"reset":   {reset},
		"HTTP/2":  {testaid.ServeText(t, "\x00\x00\x00\x04\x00\x00\x00\x00\x00")},
	} {
		t.Run("with TLS/"+name, func(t *testing.T) {
			const hint = "if the server does not use TLS on this port, "
			want(t, lockerWithTLS(t, "etcds://"+strings.Join(addrs, ","), trust), hint+"write etcd://")
			for _, config := range []clientv3.Config{
				{Endpoints: addrs, TLS: trust},
				{Endpoints: addrs, DialOptions: []grpc.DialOption{grpc.WithTransportCredentials(credentials.NewTLS(trust))}},
			} {
				want(t, lockerFrom(t, config), hint+"remove TLS from the clientv3.Config")
			}
		})
	}
}

// gRPC writes twice before it reads, so a reset may hit either write. A real server rarely wins that race.
func TestAFailedWriteMayBeTheWrongScheme(t *testing.T) {
	for good := range 2 {
		dialer := grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) {
			near, far := net.Pipe()
			t.Cleanup(func() { _ = far.Close() })
			return &breakingConn{near, good}, nil
		})
		if text := outage(t, lockerOf(t, storeAt(t, "etcd://127.0.0.1", dialer))); !strings.Contains(text, anyHint) {
			t.Errorf("after %d writes: got error %q, want a hint", good, text)
		}
	}
}

// breakingConn discards some writes, and fails all later ones.
type breakingConn struct {
	net.Conn
	good int
}

func (c *breakingConn) Write(p []byte) (int, error) {
	if c.good--; c.good < 0 {
		return 0, &net.OpError{Op: "write", Net: "tcp", Err: errors.New("broken pipe")}
	}
	return len(p), nil
}

func TestOtherFailuresDoNotBlameTheScheme(t *testing.T) {
	inParallel(t)
	ca := certs.New(t)
	pair := ca.Issue(t, time.Now().Add(time.Hour), "127.0.0.1")
	trust := &tls.Config{RootCAs: ca.Pool(t)}
	known := &tls.Config{RootCAs: trust.RootCAs, Certificates: []tls.Certificate{must(tls.LoadX509KeyPair(pair.Cert, pair.Key))}}
	secure := startSingleMember(t, "--cert-file", pair.Cert, "--key-file", pair.Key, "--trusted-ca-file", ca.File, "--client-cert-auth").Addrs()[0]
	down := proxyOf(t, secure)
	wantErr(t, down.Refuse(true), nil)
	for name, lk := range map[string]*redlock.Locker{
		"refused":               lockerAt(t, down.Addr()),
		"refused with TLS":      lockerWithTLS(t, "etcds://"+down.Addr(), trust),
		"unknown CA":            lockerWithTLS(t, "etcds://"+secure, &tls.Config{RootCAs: certs.New(t).Pool(t)}),
		"no client certificate": lockerWithTLS(t, "etcds://"+secure, trust),
		"half a handshake":      lockerWithTLS(t, "etcds://"+testaid.ServeText(t, "\x16\x03\x03\x00\x7a\x02"), trust),
	} {
		if text := outage(t, lk); strings.Contains(text, anyHint) {
			t.Errorf("%s: got error %q, want no hint", name, text)
		}
	}

	// A load balancer hangs up like this when its server is gone.
	hangUp := testaid.ServeText(t, "")
	for scheme, server := range map[string]struct {
		addr   string
		config *tls.Config
	}{"etcd://": {shared.Addrs()[0], nil}, "etcds://": {secure, known}} {
		balancer := proxyOf(t, server.addr)
		lk := lockerWithTLS(t, scheme+balancer.Addr(), server.config)
		wantErr(t, lk.Ping(testContext(t)), nil)
		balancer.Retarget(hangUp)
		balancer.Cut()
		var text string
		await.True(t, testTimeout, "a new connection has failed", func() bool {
			text = outage(t, lk)
			return strings.Contains(text, "preface") || strings.Contains(text, "handshake")
		})
		if strings.Contains(text, anyHint) {
			t.Errorf("%s has worked before: got error %q, want no hint", scheme, text)
		}
	}
}
