package zookeeper

import (
	"crypto/tls"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/testkit/certs"
	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/internal/testutil/testaid"
)

// serveTLS returns an address that passes on what it has decrypted to upstream, and the settings that trust it.
func (s *setup) serveTLS(upstream string) (string, *tls.Config) {
	ca := certs.New(s)
	pair := ca.Issue(s, time.Now().Add(time.Hour), "127.0.0.1")
	cert, err := tls.LoadX509KeyPair(pair.Cert, pair.Key)
	s.want(err, nil)
	return testaid.Serve(s, func(conn net.Conn) {
		near := tls.Server(conn, &tls.Config{Certificates: []tls.Certificate{cert}})
		if near.Handshake() != nil {
			return
		}
		far, err := net.Dial("tcp", upstream)
		if err != nil {
			return
		}
		go func() {
			_, _ = io.Copy(far, near)
			_ = far.Close()
		}()
		_, _ = io.Copy(near, far)
	}), &tls.Config{RootCAs: ca.Pool(s)}
}

// outage returns the text of the error of one attempt to lock, which must count as an outage.
func (s *setup) outage(c client) string {
	s.Helper()
	r := job(lasting)
	r.MaxAttempts = 1
	_, err := c.Acquire(s.ctx, r)
	s.want(err, lockerr.ErrNoQuorum)
	return err.Error()
}

// TestWaysIntoZooKeeper, in test/constructors, also tries a real server's TLS port.
func TestTheWrongSchemeIsPointedOut(t *testing.T) {
	s := parallelSetup(t)
	secure, trust := s.serveTLS(cluster.Addrs()[0])
	hangUp, reset := testaid.ServeText(t, ""), testaid.ServeReset(t)
	for name, addr := range map[string]string{
		"a TLS proxy": secure, "a hang-up": hangUp, "a reset": reset, "an alert": testaid.ServeText(t, "\x15\x03\x03\x00\x02\x02\x46"),
	} {
		const hint = "if the server uses TLS on this port, write zks://"
		if text := s.outage(s.open("zk://"+addr, redlock.Options{})); !strings.Contains(text, hint) {
			t.Errorf("%s: got error %q, want one with %q", name, text, hint)
		}
	}
	for name, addrs := range map[string]string{
		"ZooKeeper": strings.Join(cluster.Addrs(), ","), "a hang-up": hangUp, "a reset": reset, "text": testaid.ServeText(t, "Zookeeper version"),
	} {
		const hint = "if the server does not use TLS on this port, write zk://"
		if text := s.outage(s.open("zks://"+addrs, redlock.Options{TLS: trust})); !strings.Contains(text, hint) {
			t.Errorf("%s: got error %q, want one with %q", name, text, hint)
		}
	}
}

func TestOtherFailuresDoNotBlameTheScheme(t *testing.T) {
	s := parallelSetup(t)
	wantNoHint := func(name, text string) {
		t.Helper()
		if strings.Contains(text, "://") {
			t.Errorf("%s: got error %q, want no hint", name, text)
		}
	}
	withTLS := func(addr string, config *tls.Config) client {
		return s.open("zks://"+addr+s.base, redlock.Options{TLS: config})
	}
	secure, trust := s.serveTLS(cluster.Addrs()[0])
	hangUp := testaid.ServeText(t, "")
	refused, down := s.proxied()
	s.want(down.Refuse(true), nil)
	for name, c := range map[string]client{
		"refused":              refused,
		"refused with TLS":     withTLS(down.Addr(), trust),
		"unknown CA":           withTLS(secure, &tls.Config{RootCAs: certs.New(t).Pool(t)}),
		"an alert":             withTLS(testaid.ServeText(t, "\x15\x03\x03\x00\x02\x02\x46"), trust),
		"a hang-up within TLS": withTLS(s.serveTLS(hangUp)),
		"text within TLS":      withTLS(s.serveTLS(testaid.ServeText(t, "HTTP/1.1 400 Bad Request"))),
	} {
		wantNoHint(name, s.outage(c))
	}

	// Every member hangs up like this during an election, including one that the client has never used.
	plain, encrypted := s.proxy(cluster.Addrs()[0]), s.proxy(secure)
	unused := s.proxy(hangUp)
	s.want(unused.Refuse(true), nil)
	clients := map[string]client{
		"has worked":          s.open("zk://"+plain.Addr()+","+unused.Addr()+s.base, redlock.Options{}),
		"has worked with TLS": withTLS(encrypted.Addr(), trust),
	}
	for _, c := range clients {
		s.want(c.store.Ping(s.ctx), nil)
	}
	s.want(unused.Refuse(false), nil)
	for _, proxy := range []*faultproxy.Proxy{plain, encrypted} {
		proxy.Retarget(hangUp)
		proxy.Cut()
	}
	for name, c := range clients {
		wantNoHint(name, s.outage(c)) // this TTL needs a new session
	}
}
