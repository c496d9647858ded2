// Package zkserver, for Redlock's own tests, runs real ZooKeeper ensembles on loopback ports, and can
// kill, freeze and restart their members. A member dies with the process that started it. The caller
// supplies the client.
//
// A tick is 200 ms, and sessions last from 400 ms to an hour. A frozen leader is replaced after three
// seconds.
package zkserver

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"example.com/redlock/internal/testkit/internal/loopback"
)

// ErrNotInstalled is returned if ZooKeeper is not in Debian's default location.
var ErrNotInstalled = errors.New("zkserver: zookeeper is not installed: run make deps")

// Config customises an ensemble. The zero value gives the defaults that Start uses.
type Config struct {
	// FullSpeed runs the JVM with its defaults, for benchmarks. Otherwise it is set to start cheaply.
	FullSpeed bool
	// KeepContainers stops the servers from removing empty containers.
	KeepContainers bool
	// Settings are lines for zoo.cfg. They override the defaults, which include forceSync=no and
	// forceSnapshotSync=true.
	Settings []string
	// Snapshot is a snapshot file with the data that the members begin with.
	Snapshot []byte
}

// Cluster is an ensemble or a standalone server.
type Cluster struct {
	Members []*Member
}

// Start starts an empty ensemble, and waits until all members are serving or ctx ends.
func Start(ctx context.Context, members int) (*Cluster, error) { return Config{}.Start(ctx, members) }

// Start is the package's Start with this configuration.
func (cfg Config) Start(ctx context.Context, members int) (*Cluster, error) {
	if _, err := os.Stat(jar("zookeeper")); err != nil {
		return nil, ErrNotInstalled
	}
	c := &Cluster{}
	if err := c.start(ctx, cfg, members); err != nil {
		return nil, errors.Join(err, c.Stop())
	}
	return c, nil
}

func (c *Cluster) start(ctx context.Context, cfg Config, members int) (err error) {
	for i := range members {
		m := &Member{id: i + 1}
		c.Members = append(c.Members, m)
		for _, port := range m.ports() {
			*port, err = loopback.FreePort()
			if err != nil {
				return err
			}
		}
		if members > 1 {
			cfg.Settings = append(slices.Clip(cfg.Settings), fmt.Sprintf("server.%d=%s:%d", m.id, m.quorum.Addr(), m.election.Number))
		}
	}
	errs := make([]error, members)
	var starting sync.WaitGroup
	for i, m := range c.Members {
		starting.Go(func() { errs[i] = m.start(ctx, cfg) })
	}
	starting.Wait()
	if err := errors.Join(errs...); err != nil {
		return err
	}
	return c.Whole(ctx)
}

// Addrs returns host:port of each member.
func (c *Cluster) Addrs() (addrs []string) {
	for _, m := range c.Members {
		addrs = append(addrs, m.Addr())
	}
	return addrs
}

// URL names all members, and has no path.
func (c *Cluster) URL() string { return "zk://" + strings.Join(c.Addrs(), ",") }

// Leader waits until a member leads, and returns its index.
func (c *Cluster) Leader(ctx context.Context) (leader int, err error) {
	err = poll(ctx, "no member leads", func() bool {
		leader = slices.IndexFunc(c.Members, func(m *Member) bool { return m.says("Mode: leader", "Mode: standalone") })
		return leader >= 0
	})
	return leader, err
}

// Whole waits until all members serve.
func (c *Cluster) Whole(ctx context.Context) error {
	return poll(ctx, "a member does not serve", func() bool {
		followers := 0
		for _, m := range c.Members {
			if m.says("Mode: follower") {
				followers++
			} else if !m.says("Mode: ") {
				return false
			}
		}
		return followers == len(c.Members)-1 // a leader that was frozen believes for a moment that it leads
	})
}

func poll(ctx context.Context, otherwise string, done func() bool) error {
	for !done() {
		select {
		case <-time.After(50 * time.Millisecond):
		case <-ctx.Done():
			return fmt.Errorf("zkserver: %s: %w", otherwise, context.Cause(ctx))
		}
	}
	return nil
}

// Stop permanently stops all members, and removes their data.
func (c *Cluster) Stop() (err error) {
	for _, m := range c.Members {
		if m.Server != nil {
			err = errors.Join(err, m.Stop())
		}
		for _, port := range m.ports() {
			port.Release()
		}
	}
	return err
}
