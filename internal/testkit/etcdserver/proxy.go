package etcdserver

import (
	"context"
	"os"
	"os/exec"
	"strings"

	"example.com/redlock/internal/testkit/internal/child"
	"example.com/redlock/internal/testkit/internal/loopback"
)

// Proxy is an etcd grpc-proxy. It has the methods Addr, Kill, Freeze, Thaw, Restart and Stop.
type Proxy struct{ *child.Server }

// StartProxy starts a proxy in front of a cluster that does not use TLS, and waits until the proxy is
// listening or ctx ends. The caller must stop the proxy.
func (c *Cluster) StartProxy(ctx context.Context) (*Proxy, error) {
	dir, err := os.MkdirTemp("", "etcdproxy")
	if err != nil {
		return nil, err
	}
	var addr string
	server, err := child.Start(ctx, child.Program{
		Name: "etcdserver", Dir: dir, Quit: os.Kill,
		Ready: func(ctx context.Context, _ int) (bool, error) { return accepts(ctx, addr) },
		Command: func(port int) *exec.Cmd {
			addr = loopback.Port{Number: port}.Addr()
			return command("grpc-proxy", "start", "--endpoints", strings.Join(c.Addrs(), ","),
				"--listen-addr", addr, "--advertise-client-url", addr, "--data-dir", dir)
		},
	})
	if err != nil {
		return nil, err
	}
	return &Proxy{server}, nil
}
