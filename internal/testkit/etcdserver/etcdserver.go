// Package etcdserver, for Redlock's own tests, runs real etcd clusters on loopback ports, and can kill,
// freeze and restart their members. A member dies with the process that started it. The caller supplies
// the client.
package etcdserver

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"time"

	"example.com/redlock/internal/testkit/internal/loopback"
)

// ErrNotInstalled is returned if etcd is not on PATH.
var ErrNotInstalled = errors.New("etcdserver: etcd is not installed: run make deps")

// Cluster is a set of members. Their data is kept until Stop.
type Cluster struct {
	Members []*Member
	tls     bool
}

// Start starts an empty cluster, and waits until every member is serving or ctx ends. args are
// command-line options for each member, and override the defaults. With --cert-file, clients must use
// TLS. Members do not sync files unless you pass --unsafe-no-fsync=false.
func Start(ctx context.Context, members int, args ...string) (*Cluster, error) {
	if _, err := exec.LookPath("etcd"); err != nil {
		return nil, ErrNotInstalled
	}
	c := &Cluster{tls: strings.Contains(strings.Join(args, " "), "--cert-file")}
	if err := c.start(ctx, members, args); err != nil {
		_ = c.Stop() // the first error says more
		return nil, err
	}
	return c, nil
}

func (c *Cluster) start(ctx context.Context, members int, args []string) (err error) {
	for range members {
		m := &Member{}
		c.Members = append(c.Members, m)
		for _, port := range []*loopback.Port{&m.peer, &m.metrics} {
			*port, err = loopback.FreePort()
			if err != nil {
				return err
			}
		}
	}
	args = append([]string{"--initial-cluster", c.peers()}, args...)
	for _, m := range c.Members {
		if err := m.start(ctx, c.scheme("http"), args); err != nil {
			return err
		}
	}
	return c.Healthy(ctx)
}

// peers returns the value of --initial-cluster.
func (c *Cluster) peers() string {
	var peers []string
	for _, m := range c.Members {
		peers = append(peers, m.name()+"="+m.peerURL())
	}
	return strings.Join(peers, ",")
}

func (c *Cluster) scheme(plain string) string {
	if c.tls {
		return plain + "s://"
	}
	return plain + "://"
}

// Addrs returns host:port of each member.
func (c *Cluster) Addrs() (addrs []string) {
	for _, m := range c.Members {
		addrs = append(addrs, m.Addr())
	}
	return addrs
}

// URL returns the address of the whole cluster.
func (c *Cluster) URL() string { return c.scheme("etcd") + strings.Join(c.Addrs(), ",") }

// Healthy waits until every member serves.
func (c *Cluster) Healthy(ctx context.Context) error {
	_, err := c.await(ctx, len(c.Members), "/health", `"health":"true"`)
	return err
}

// Leader waits until exactly one member reports that it is the leader, and returns its index.
func (c *Cluster) Leader(ctx context.Context) (int, error) {
	return c.await(ctx, 1, "/metrics", "\netcd_server_is_leader 1")
}

// await waits until so many members have a text on a page, and returns the last of them.
func (c *Cluster) await(ctx context.Context, want int, path, text string) (last int, err error) {
	for {
		found := 0
		for i, m := range c.Members {
			if strings.Contains(m.page(ctx, path), text) {
				found, last = found+1, i
			}
		}
		if found == want {
			return last, nil
		}
		select {
		case <-ctx.Done():
			return 0, fmt.Errorf("etcdserver: waiting for %d members with %q: %w", want, text, context.Cause(ctx))
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// Stop permanently stops all members, and removes their data. It is safe to call more than once.
func (c *Cluster) Stop() error {
	var errs []error
	for _, m := range c.Members {
		if m.Server != nil {
			errs = append(errs, m.Stop())
		}
		m.peer.Release()
		m.metrics.Release()
	}
	return errors.Join(errs...)
}
