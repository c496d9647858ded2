//go:build linux

package pgserver

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"example.com/redlock/internal/testkit/internal/child"
)

// cluster is what PostgreSQL calls the files of one server.
type cluster struct {
	bin   string              // has the programs
	dir   string              // has the data directory
	owner *syscall.Credential // nil: the user of this process
}

// newCluster has fill write the files.
func newCluster(fill func(*cluster) error) (c cluster, err error) {
	server, err := find()
	if err != nil {
		return c, err
	}
	c.bin = filepath.Dir(server)
	c.dir, err = os.MkdirTemp("", "redlock-postgres-")
	if err == nil {
		err = c.create(fill)
	}
	if err != nil {
		os.RemoveAll(c.dir)
		return c, fmt.Errorf("pgserver: %w", err)
	}
	return c, nil
}

// find returns the path of the server program, which Debian does not put on PATH.
func find() (string, error) {
	if path, err := exec.LookPath("postgres"); err == nil {
		return filepath.EvalSymlinks(path)
	}
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/postgres")
	if len(found) == 0 {
		return "", ErrNotInstalled
	}
	return found[len(found)-1], nil
}

func (c *cluster) create(fill func(*cluster) error) error {
	if os.Getuid() == 0 { // the server refuses to run as root
		if err := c.giveTo("postgres"); err != nil {
			return err
		}
	}
	return fill(c)
}

func (c *cluster) run(program string, args ...string) error {
	if out, err := c.command(program, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", program, err, out)
	}
	return nil
}

// write makes a file that only the owner can read.
func (c *cluster) write(name string, data []byte) error {
	path := filepath.Join(c.dir, name)
	if err := os.WriteFile(path, data, 0o600); err != nil || c.owner == nil {
		return err
	}
	return os.Chown(path, int(c.owner.Uid), int(c.owner.Gid))
}

func (c *cluster) giveTo(name string) error {
	u, err := user.Lookup(name)
	if err != nil {
		return err
	}
	c.owner = &syscall.Credential{}
	if _, err := fmt.Sscan(u.Uid+" "+u.Gid, &c.owner.Uid, &c.owner.Gid); err != nil {
		return err
	}
	return os.Chown(c.dir, int(c.owner.Uid), int(c.owner.Gid))
}

func (c *cluster) command(program string, args ...string) *exec.Cmd {
	cmd := child.Command(filepath.Join(c.bin, program), append([]string{"-D", "data"}, args...)...)
	cmd.Dir, cmd.SysProcAttr.Credential = c.dir, c.owner
	// The user's settings for other servers must not reach this one.
	cmd.Env = append(child.EnvWithout("PG"), "LC_ALL=C", "TZ=UTC")
	return cmd
}

// ready reads the file in which the server tells its process id first and its state last.
// A killed server leaves that file behind.
func (c *cluster) ready(_ context.Context, pid int) (bool, error) {
	text, _ := os.ReadFile(filepath.Join(c.dir, "data", "postmaster.pid"))
	words := strings.Fields(string(text))
	return len(words) > 0 && words[0] == strconv.Itoa(pid) && words[len(words)-1] == "ready", nil
}
