package etcdserver

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"

	"example.com/redlock/internal/testkit/internal/child"
)

// Restore kills all members, replaces their data with the snapshot in the file at path, and waits until they serve
// again at the same addresses. It needs etcdutl, or an etcdctl before 3.6.
func (c *Cluster) Restore(ctx context.Context, path string) error {
	tool, err := exec.LookPath("etcdutl")
	if err != nil {
		tool = "etcdctl"
	}
	for _, m := range c.Members {
		if err := errors.Join(m.Kill(), os.RemoveAll(m.dataDir)); err != nil {
			return err
		}
		cmd := child.Command(tool, "snapshot", "restore", path, "--name", m.name(), "--data-dir", m.dataDir,
			"--initial-cluster", c.peers(), "--initial-advertise-peer-urls", m.peerURL())
		cmd.Env = child.EnvWithout("ETCD")
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("etcdserver: restore a snapshot: %w: %s", err, out)
		}
	}
	for _, m := range c.Members {
		if err := m.Restart(ctx); err != nil {
			return err
		}
	}
	return c.Healthy(ctx)
}
