//go:build linux

package main

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"example.com/redlock/internal/testutil/cliproc"
	"example.com/redlock/testkit/certs"
	"example.com/redlock/testkit/etcdserver"
	"example.com/redlock/testkit/faultproxy"
	"example.com/redlock/testkit/pgserver"
	"example.com/redlock/testkit/zkserver"
)

// served is a store of one member, and a way to it.
type served struct{ url, addr string }

var storeServers = map[string]func(*testing.T) served{
	"postgres": func(t *testing.T) served {
		s, err := pgserver.Start(t.Context())
		stopAtEnd(t, s, err)
		return served{s.URL("postgres"), s.Addr()}
	},
	"etcd": func(t *testing.T) served {
		c, err := etcdserver.Start(t.Context(), 1)
		stopAtEnd(t, c, err)
		return served{c.URL(), c.Addrs()[0]}
	},
	"zk": func(t *testing.T) served {
		c, err := zkserver.Start(t.Context(), 1)
		stopAtEnd(t, c, err)
		return served{c.URL(), c.Addrs()[0]}
	},
}

func stopAtEnd(t *testing.T, server interface{ Stop() error }, started error) {
	t.Helper()
	if started != nil {
		t.Fatal(started)
	}
	t.Cleanup(func() { server.Stop() })
}

func startProxy(t *testing.T, addr string) *faultproxy.Proxy {
	t.Helper()
	proxy, err := faultproxy.Start(addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { proxy.Close() })
	return proxy
}

// via is the same store at other addresses.
func (s served) via(addr string) served { return served{strings.Replace(s.url, s.addr, addr, 1), addr} }

// env leaves it to the store how long a request may take.
func (s served) env() []string { return []string{"REDLOCK_NODES=" + s.url, "REDLOCK_NODE_TIMEOUT=0"} }

func (s served) start(t *testing.T, args ...string) *process {
	t.Helper()
	return startEnv(t, s.env(), args...)
}

// hold returns a run that holds its lock, and the token. args end with the name.
func (s served) hold(t *testing.T, args ...string) (*process, int) {
	t.Helper()
	p := s.start(t, slices.Concat([]string{"run", "--owner", "ann"}, args, []string{"sh", "-c", "echo $REDLOCK_FENCE; exec sleep 1000"})...)
	return p, number(t, p.Line())
}

// outOfPlace are the words of Redis, and the password of the tests.
var outOfPlace = regexp.MustCompile(`no quorum|quarantine\b|vote|redlock up|of 1 nodes|secret`)

// want runs redlock, checks its exit code and what it says, and returns its output.
func (s served) want(t *testing.T, code int, says string, args ...string) string {
	t.Helper()
	r := runEnv(t, s.env(), args...)
	if said := r.stdout + r.stderr; r.code != code || !strings.Contains(said, says) || outOfPlace.MatchString(said) {
		t.Fatalf("%q: %+v, want %d and %q", args, r, code, says)
	}
	return strings.TrimSpace(r.stdout)
}

// behindTLS is the same store behind a port that shows pair, and wants a certificate of ca.
func (s served) behindTLS(t *testing.T, ca *certs.Authority, pair certs.Pair) served {
	t.Helper()
	url, addr := cliproc.BehindTLS(t, s.url, s.addr, pair.Cert, pair.Key, ca.Pool(t))
	return served{url, addr}
}
