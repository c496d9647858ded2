//go:build linux

package main

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"syscall"
	"testing"

	"example.com/redlock/cmd/redlock/internal/config"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/store"
	"example.com/redlock/internal/testutil/cliproc"
)

// configured parses flags as any subcommand does and returns the configuration.
func configured(t *testing.T, paths, env []string, flags ...string) (config.Config, string, error) {
	t.Helper()
	var stderr bytes.Buffer
	a := &app{err: &stderr, env: env, configPaths: paths}
	cmd := a.rootCommand()
	if err := cmd.ParseFlags(flags); err != nil {
		t.Fatal(err)
	}
	cmd.PersistentPreRun(cmd, nil)
	c, err := a.configure(cmd.Flags().Changed)
	a.console.Flush()
	return c, stderr.String(), err
}

func writeConfig(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "redlock.yaml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestConfigErrors(t *testing.T) {
	t.Parallel()
	const secret = "hunter2"
	for name, c := range map[string]struct{ text, says string }{
		"unknown key":   {"nodez: [a:1]\n", "nodez"},
		"not YAML":      {"nodes: [a:1\n", "line"},
		"bad duration":  {"ttl: soon\n", "soon"},
		"bad number":    {"quorum: many\n", "line 1"},
		"empty URL":     {"nodes: 'a:1,,b:2'\n", "empty URL"},
		"nested nodes":  {"nodes: {a: 'redis://:" + secret + "@a'}\n", "nodes is not a list"},
		"nested in one": {"nodes: [[':" + secret + "@']]\n", "nodes is not a list"},
	} {
		path := writeConfig(t, c.text)
		r := run(t, "run", "--config", path, "n", "true")
		r.given(name).check(t, 78, onStderr.has(c.says), onStderr.has(path))
		if strings.Contains(r.stderr, secret) {
			t.Errorf("%s: the password is out: %s", name, r.stderr)
		}
	}
	for _, args := range [][]string{
		{"run", "--config", "/nonexistent.yaml", "n", "true"},
		{"run", "--nodes", "redis://:" + secret + "@a:1,,", "n", "true"},
		{"run", "--nodes", "redis://:" + secret + "@a:port", "n", "true"},
		{"run", "--nodes", "nonsense://:" + secret + "@a", "n", "true"},
		{"--json", "run", "--nodes", "redis://u:" + secret + "@[::1", "n", "true"},
		{"status", "-v", "--nodes", "redis://u:" + secret + "@127.0.0.1:1"},
	} {
		r := run(t, args...)
		if want := 78; r.code != want && args[0] != "status" {
			t.Errorf("%q: exit code %d, want %d; stderr:\n%s", args, r.code, want, r.stderr)
		}
		if strings.Contains(r.stderr+r.stdout, secret) {
			t.Errorf("%q: the password is out: %s", args, r.stderr)
		}
	}
}

func TestNoNodesSaysWhatToDo(t *testing.T) {
	t.Parallel()
	for _, args := range [][]string{{"run", "n", "true"}, {"acquire", "n"}, {"status"}, {"break", "n"}, {"init"}} {
		cmd := command(t, []string{"REDLOCK_NODES="}, args...)
		p := startCommand(t, cmd)
		p.WantExit(78)
		for _, way := range []string{"--nodes", "REDLOCK_NODES", "redlock.yaml", "redlock up", "--demo"} {
			if !strings.Contains(p.Stderr.String(), way) {
				t.Errorf("%q does not mention %s: %s", args, way, p.Stderr)
			}
		}
	}
}

// Whoever can write the file decides whom the lock excludes, so only --config extends trust to other users.
func TestConfigOfOthersIsRefused(t *testing.T) {
	t.Parallel()
	const nobody = 65534
	for name, c := range map[string]struct {
		spoil func(path string) error
		// usable is true if --config accepts the file.
		usable, needsRoot bool
	}{
		"owner":           {func(p string) error { return os.Chown(p, nobody, nobody) }, true, true},
		"group":           {func(p string) error { return errors.Join(os.Chown(p, -1, nobody), os.Chmod(p, 0o664)) }, true, true},
		"world":           {func(p string) error { return os.Chmod(p, 0o606) }, false, false},
		"owner and world": {func(p string) error { return errors.Join(os.Chown(p, nobody, nobody), os.Chmod(p, 0o666)) }, false, true},
	} {
		if c.needsRoot && os.Geteuid() != 0 {
			continue
		}
		target, path := writeConfig(t, "nodes: a:1\n"), filepath.Join(t.TempDir(), "redlock.yaml")
		must(t, c.spoil(target))
		must(t, os.Symlink(target, path)) // as in a Kubernetes volume
		good := writeConfig(t, "nodes: b:2\n")
		switch got, said, err := configured(t, []string{good}, nil, "--config", path); {
		case c.usable && (err != nil || said != "" || !reflect.DeepEqual(got.Nodes, store.List{"a:1"})),
			!c.usable && (exit.Code(err) != 78 || !strings.Contains(err.Error(), "writable by others")):
			t.Errorf("%s with --config: got nodes %q, error %v and warning %q, "+
				"want only a:1 if the file is usable (%t), or else exit code 78 and \"writable by others\"", name, got.Nodes, err, said, c.usable)
		}
		// Without --config it is an error, although the environment names the nodes.
		cmd := command(t, nil, "run", "-q", "n", "true")
		cmd.Dir = filepath.Dir(path)
		p := startCommand(t, cmd)
		p.WantExit(78)
		if said := p.Stderr.String(); !strings.Contains(said, "cannot use "+path+": it is ") || strings.Contains(said, "--config") != c.usable {
			t.Errorf("%s: said %q, want the reason why %s cannot be used (suggesting --config: %t)", name, said, path, c.usable)
		}
	}
	if os.Geteuid() == 0 {
		// A file of root is fine for everybody.
		path := writeConfig(t, "nodes: a:1\n")
		if err := os.Chmod(path, 0o644); err != nil {
			t.Fatal(err)
		}
		if c, _, err := configured(t, []string{path}, nil); err != nil || len(c.Nodes) != 1 {
			t.Errorf("got nodes %q and error %v, want the node in root's file", c.Nodes, err)
		}
	}
}

func TestConfigFileInTheDirectory(t *testing.T) {
	t.Parallel()
	cmd := command(t, []string{"REDLOCK_NODES="}, "run", lockName(t), "echo", "ran")
	text := "nodes:\n"
	for _, n := range sharedNodes(t) {
		text += "  - " + n + "\n"
	}
	if err := os.WriteFile(filepath.Join(cmd.Dir, "redlock.yaml"), []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	p := startCommand(t, cmd)
	p.WantExit(0)
	if out := p.Rest(); out != "ran\n" {
		t.Errorf("the command printed %q, want ran", out)
	}
}

// unreadable returns a folder with a redlock.yaml that redlocks in it may not read, and how
// to start them.
func unreadable(t *testing.T) (dir string, start func(env []string, args ...string) *process) {
	t.Helper()
	dir, err := os.MkdirTemp("", "redlock-unreadable-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	path := filepath.Join(dir, "redlock")
	if err := errors.Join(os.Chmod(dir, 0o755), os.Link(binary, path), os.WriteFile(filepath.Join(dir, "redlock.yaml"), nil, 0)); err != nil {
		t.Fatal(err)
	}
	return dir, func(env []string, args ...string) *process {
		cmd := command(t, env, args...)
		cmd.Path, cmd.Dir = path, dir
		if os.Geteuid() == 0 { // who may read everything
			cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: unusedID, Gid: unusedID}}
		}
		return startCommand(t, cmd)
	}
}

// An unreadable file is an error only where it could select different locks.
func TestUnreadableConfig(t *testing.T) {
	t.Parallel()
	dir, start := unreadable(t)
	demo := start(nil, "run", "--demo", "n", "echo", "ran")
	demo.WantExit(0)
	if out := demo.Rest(); out != "ran\n" || strings.Contains(demo.Stderr.String(), "yaml") {
		t.Errorf("run --demo printed %q and said %q, want ran and no mention of the file", out, demo.Stderr)
	}
	start(nil, "up", "--nodes", "1", "--port", cliproc.FreePorts(), "--engine", "embedded").WantExit(78)
	own := start(nil, "run", "n", "true") // which has REDLOCK_NODES
	own.WantExit(78)
	if said := own.Stderr.String(); !strings.Contains(said, dir+"/redlock.yaml: you may not read it") || !strings.Contains(said, "--config") {
		t.Errorf("said %q, want it to name the unreadable file and --config", said)
	}
	file := filepath.Join(dir, "own.yaml")
	if err := errors.Join(os.WriteFile(file, nil, 0o644), os.Chmod(file, 0o644)); err != nil {
		t.Fatal(err)
	}
	start(nil, "run", "--config", file, lockName(t), "true").WantExit(0)
}

// The file's TTL is not validated if a flag overrides it.
func TestTTLOfTheFileIsReplaced(t *testing.T) {
	t.Parallel()
	file := writeConfig(t, "ttl: 40\n") // above max-ttl
	run(t, "run", "--config", file, lockName(t), "true").want(t, 78, "")
	run(t, "run", "--config", file, "--ttl", shortTTL, lockName(t), "true").want(t, 0, "")
}
