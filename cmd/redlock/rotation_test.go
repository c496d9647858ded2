//go:build linux

package main

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

var (
	firstAccount = account{"ann", "secret1"}
	newPassword  = account{"ann", "secret2"}
	newUser      = account{"bob", "secret3"}
)

// mountedConfig is a configuration file behind a symbolic link, as in a Kubernetes volume.
type mountedConfig struct {
	t    *testing.T
	path string
	env  []string
}

// mountConfig gives s its first account, and initialises it.
func mountConfig(t *testing.T, s securedStore, env ...string) mountedConfig {
	c := mountedConfig{t, filepath.Join(t.TempDir(), "redlock.yaml"), append(env, "REDLOCK_NODES=", "REDLOCK_NODE_TIMEOUT=2s")}
	s.replace(account{}, firstAccount)
	c.swap(s.config(firstAccount))
	c.start("init", "--force").WantExit(0)
	return c
}

func (c mountedConfig) rewrite(text string) { must(c.t, os.WriteFile(c.path, []byte(text), 0o600)) }

func (c mountedConfig) swap(text string) {
	target := filepath.Join(c.t.TempDir(), "data")
	must(c.t, os.WriteFile(target, []byte(text), 0o600))
	must(c.t, os.Symlink(target, c.path+".new"))
	must(c.t, os.Rename(c.path+".new", c.path))
}

func (c mountedConfig) start(args ...string) *process {
	return startEnv(c.t, c.env, append([]string{"--config", c.path, "--json"}, args...)...)
}

// startJob starts run or lead, and waits for an event. The command prints a line, and exits with 0 on TERM.
func (c mountedConfig) startJob(subcommand, event string) *process {
	p := c.start(subcommand, "-v", "--ttl", "9", "--grace", "0.5", "job", "sh", "-c", "trap 'exit 0' TERM; sleep 1000 & echo; wait")
	p.AwaitEvent(event)
	return p
}

func TestCredentialsRotate(t *testing.T) {
	t.Parallel()
	for name, secure := range securedStores {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			checkRotation(t, secure(t))
		})
	}
}

func checkRotation(t *testing.T, s securedStore) {
	c := mountConfig(t, s, "REDLOCK_CONNECT_WAIT=1h") // a grace at the start would exceed the test's patience
	c.rewrite(s.config(newPassword))
	c.start("lead", "job", "true").WantExit(77)
	c.rewrite(s.config(firstAccount))

	holder := c.startJob("run", "started")
	holder.Line()
	standby := c.startJob("lead", "waiting")
	clients := []*process{holder, standby}

	// The servers change first, while the file is half-written.
	c.rewrite(`nodes: ["redis://bob:secr`)
	s.replace(firstAccount, newUser)
	for _, p := range clients {
		p.AwaitEvent("credentials not reloaded")
	}
	c.rewrite(s.config(newUser) + "namespace: ignored\n")
	for _, p := range clients {
		p.AwaitEvent("credentials reloaded")
	}

	// The file changes first.
	last := account{newUser.user, "secret4"}
	c.swap(s.config(last))
	s.replace(newUser, last)
	holder.Signal(syscall.SIGTERM)
	holder.WantExit(0)
	standby.Line()
	for _, p := range clients {
		said := p.Stderr.String()
		for _, unwanted := range []string{"secr", `"lost"`, `"retrying"`, `"release"`} {
			if strings.Contains(said, unwanted) {
				t.Errorf("%s should not say %s:\n%s", p.Cmd.Args, unwanted, said)
			}
		}
	}
}

func TestUnusableFileChangesNoCredentials(t *testing.T) {
	t.Parallel()
	s := securedRedis(t, 1)
	c := mountConfig(t, s, "REDLOCK_CONNECT_WAIT=4")
	c.start("acquire", "job").WantExit(0)
	waiter := c.startJob("run", "waiting")
	standby := c.startJob("lead", "waiting")
	rotated := s.config(newPassword)

	must(t, os.Chmod(c.path, 0o666))
	c.rewrite(rotated)
	s.replace(firstAccount, newPassword)
	standby.AwaitStderr("writable by others")
	must(t, os.Remove(c.path))
	standby.AwaitStderr("no such file")
	c.swap(rotated + "ttl: secret\n")
	standby.AwaitStderr("not a valid configuration")
	c.swap(strings.TrimSpace(rotated) + "/1\n") // another database
	standby.AwaitStderr("more than its user and password")

	waiter.WantExit(77)
	standby.AwaitEvent("retrying")
	said := standby.Stderr.String()
	if strings.Count(said, "credentials not reloaded") != 4 || strings.Contains(said, "credentials reloaded") || strings.Contains(said, "secret") {
		t.Errorf("the standby should report four failed reloads, no successful one, and no password:\n%s", said)
	}
	c.swap(rotated)
	standby.AwaitEvent("credentials reloaded")
}

func TestMonitorReloadsCredentials(t *testing.T) {
	t.Parallel()
	s := securedRedis(t, 1)
	c := mountConfig(t, s)
	monitor := startMonitor(t, c.env, "--config", c.path)
	c.swap(s.config(newUser))
	s.replace(firstAccount, newUser)
	c.start("acquire", "afterwards").WantExit(0)
	monitor.await("", "<bdi>afterwards</bdi>")
}

func TestFileDoesNotOverrideRefusedNodes(t *testing.T) {
	t.Parallel()
	s := securedRedis(t, 1)
	c := mountConfig(t, s)
	wrong := strings.Fields(s.config(newPassword))[1]
	c.start("run", "--nodes", wrong, "job", "true").WantExit(77)
	c.env = append(c.env, "REDLOCK_NODES="+wrong)
	c.start("run", "job", "true").WantExit(77)
}

// The library accepts such a URL beside an Authenticator. The command would then lock as Redis's default user.
func TestFileNeedsAPasswordForAUser(t *testing.T) {
	t.Parallel()
	c := mountedConfig{t, filepath.Join(t.TempDir(), "redlock.yaml"), []string{"REDLOCK_NODES="}}
	for _, scheme := range []string{"redis", "etcd", "zk"} {
		c.rewrite("nodes: " + scheme + "://ann@127.0.0.1:1\n")
		c.start("run", "job", "true").WantExit(78)
	}
}
