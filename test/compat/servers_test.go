//go:build linux

package compat

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"example.com/redlock/testkit/etcdserver"
	"example.com/redlock/testkit/pgserver"
	"example.com/redlock/testkit/redisserver"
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

func startRedis(t *testing.T) served { return servedBy(redisserver.StartN(t, 3)) }

func servedBy(servers []*redisserver.Server) served {
	var urls []string
	for _, s := range servers {
		urls = append(urls, s.URL())
	}
	return served{strings.Join(urls, ","), servers[0].Addr()}
}

func (s served) env() []string { return []string{"REDLOCK_NODES=" + s.url} }

func (s served) isRedis() bool    { return strings.HasPrefix(s.url, "redis") }
func (s served) isPostgres() bool { return strings.HasPrefix(s.url, "postgres") }
func (s served) hasHandles() bool { return !strings.HasPrefix(s.url, "zk") }

// redisDo sends a command to a server and returns the first line of the reply,
// or the number of elements of an array.
func redisDo(t *testing.T, url string, args ...string) string {
	t.Helper()
	conn, err := net.DialTimeout("tcp", strings.TrimPrefix(url, "redis://"), time.Second)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(patience))
	var b strings.Builder
	fmt.Fprintf(&b, "*%d\r\n", len(args))
	for _, a := range args {
		fmt.Fprintf(&b, "$%d\r\n%s\r\n", len(a), a)
	}
	if _, err := io.WriteString(conn, b.String()); err != nil {
		t.Fatal(err)
	}
	line, err := bufio.NewReader(conn).ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(line)
}
