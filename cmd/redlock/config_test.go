//go:build linux

package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/store"
	"example.com/redlock/testkit/certs"
)

// configured parses flags as any subcommand does and returns the configuration.
func configured(t *testing.T, paths, env []string, flags ...string) (config, string, error) {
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

func TestConfigFlagsBeatEnvironmentBeatsFile(t *testing.T) {
	t.Parallel()
	first := writeConfig(t, "nodes: [a:1, b:2]\nnamespace: filed\nquorum: 2\nplain-keys: true\nttl: 20\nmax-ttl: 25s\n")
	second := writeConfig(t, "nodes: c:3\nnamespace: second\n")
	absent := filepath.Join(t.TempDir(), "absent.yaml")
	env := []string{"REDLOCK_NODES=d:4, e:5"}
	for _, c := range []struct {
		name  string
		paths []string
		env   []string
		flags []string
		want  config
	}{
		{"nothing", []string{absent}, nil, nil, config{}},
		{"first file", []string{first, second}, nil, nil, config{Nodes: store.List{"a:1", "b:2"}, Namespace: "filed", Quorum: 2, PlainKeys: true, TTL: seconds(20 * time.Second), MaxTTL: seconds(25 * time.Second)}},
		{"second file", []string{absent, second}, nil, nil, config{Nodes: store.List{"c:3"}, Namespace: "second"}},
		{"file by flag", []string{first}, nil, []string{"--config", second}, config{Nodes: store.List{"c:3"}, Namespace: "second"}},
		{"environment", []string{second}, env, nil, config{Nodes: store.List{"d:4", "e:5"}, Namespace: "second"}},
		{"empty environment", []string{second}, []string{"REDLOCK_NODES="}, nil, config{Nodes: store.List{"c:3"}, Namespace: "second"}},
		{"flags", []string{first}, env, []string{"--nodes", "f:6", "--namespace=n", "--quorum", "1", "--plain-keys=false", "--max-ttl", "9", "--cluster", "c", "--connect-wait", "1.5"},
			config{Nodes: store.List{"f:6"}, Namespace: "n", Quorum: 1, TTL: seconds(20 * time.Second), MaxTTL: seconds(9 * time.Second), Cluster: "c", ConnectWait: seconds(1500 * time.Millisecond)}},
	} {
		got, _, err := configured(t, c.paths, c.env, c.flags...)
		if err != nil || !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: %+v, %v; want %+v", c.name, got, err, c.want)
		}
	}
}

// everyKey has a value for each key of the configuration file.
func everyKey(t *testing.T) map[string]string {
	ca := certs.New(t)
	pair := ca.Issue(t, time.Now().Add(time.Hour))
	return map[string]string{
		"nodes": "a:1,b:2", "namespace": "null", "cluster": "12", "plain-keys": "true", "ttl": "1s", "max-ttl": "2s", "quorum": "3",
		"node-timeout": "4ms", "connect-wait": "5", "drift-rate": "0.06", "drift-floor": "7ms", "counter-only": "true",
		"best-effort": "true",
		"tls-ca":      ca.File, "tls-cert": pair.Cert, "tls-key": pair.Key,
	}
}

// TestConfigHasEveryOption: what is added to the library's Options can be
// configured, by the file and by the environment, or is listed here with the reason why not.
func TestConfigHasEveryOption(t *testing.T) {
	t.Parallel()
	var text strings.Builder
	var env []string
	for key, value := range everyKey(t) {
		fmt.Fprintf(&text, "%s: %q\n", key, value)
		env = append(env, variable(key)+"="+value)
	}
	text.WriteString("\n")
	filed, _, err := configured(t, []string{writeConfig(t, strings.NewReplacer(`"true"`, "true", `"3"`, "3", `"0.06"`, "0.06").Replace(text.String()))}, nil)
	if err != nil {
		t.Fatal(err)
	}
	told, said, err := configured(t, nil, env)
	if err != nil || said != "" || !reflect.DeepEqual(told, filed) {
		t.Errorf("by the environment %+v, %v, said %q; by the file %+v", told, err, said, filed)
	}
	opts, err := told.options(nil)
	if err != nil {
		t.Fatal(err)
	}
	o := reflect.ValueOf(*opts)
	for i := range o.NumField() {
		switch name := o.Type().Field(i).Name; name {
		case "Logger", "Observer": // code, not data
		case "Owner": // --owner; REDLOCK_OWNER is what a command is told, and no setting
		default:
			if o.Field(i).IsZero() {
				t.Errorf("Options.%s cannot be configured", name)
			}
		}
	}
	opts.TLS = nil
	if want := (redlock.Options{Namespace: "null", Cluster: "12", PlainKeys: true, TTL: time.Second, MaxTTL: 2 * time.Second, Quorum: 3, NodeTimeout: 4 * time.Millisecond, ConnectWait: 5 * time.Second, DriftRate: 0.06, DriftFloor: 7 * time.Millisecond, CounterOnly: true, BestEffort: true}); !reflect.DeepEqual(*opts, want) {
		t.Errorf("%+v", *opts)
	}
}

// TestBadVariables: the error names the variable, and never has what is in it. A flag
// makes it unimportant.
func TestBadVariables(t *testing.T) {
	t.Parallel()
	for key, want := range map[string]string{
		"nodes": "an empty URL", "plain-keys": "true or false", "quorum": "a whole number", "max-ttl": "a duration", "drift-rate": "a number",
	} {
		env := []string{variable(key) + "=redis://u:hunter2@a,,"}
		_, _, err := configured(t, nil, env)
		if exit.Code(err) != 78 || !strings.Contains(err.Error(), variable(key)+" ") || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v", key, err)
		}
		if key == "drift-rate" {
			continue // it has no flag
		}
		if _, _, err := configured(t, nil, env, "--"+key+"="+everyKey(t)[key]); err != nil {
			t.Errorf("%s with a flag: %v", key, err)
		}
	}
}

// TestUnknownVariables are mistyped settings, and what Kubernetes tells of services.
func TestUnknownVariables(t *testing.T) {
	t.Parallel()
	env := []string{
		"REDLOCK_PORT=tcp://10.0.0.1:6379", "REDLOCK_SERVICE_HOST=10.0.0.1", "REDLOCK_SERVICE_PORT=6379", "REDLOCK_SERVICE_PORT_REDIS=6379",
		"REDLOCK_PORT_6379_TCP=tcp://10.0.0.1:6379", "REDLOCK_PORT_6379_TCP_PROTO=tcp", "REDLOCK_PORT_6379_TCP_PORT=6379", "REDLOCK_PORT_6379_TCP_ADDR=10.0.0.1",
		"REDLOCK_NODES_PORT=tcp://10.0.0.1:6379", "REDLOCK_MAX_TTL_SERVICE_HOST=10.0.0.1", // of redlock-nodes, redlock-max-ttl
		"REDLOCK_KEY=x", "REDLOCK_FENCES=1", "REDLOCK=x", "REDLOCK_EMPTY=",
	}
	if _, said, err := configured(t, nil, env); err != nil || said != "" {
		t.Errorf("%v, said %q", err, said)
	}
	for key := range everyKey(t) {
		if kubernetes.MatchString(variable(key)) {
			t.Errorf("%s could be of Kubernetes", variable(key))
		}
	}
	env = append(env, "REDLOCK_MAXTTL=hunter2", "REDLOCK_NODE=hunter2", "REDLOCK_NODE=hunter2")
	if _, said, err := configured(t, nil, env); err != nil || said != "redlock: unknown settings in the environment are ignored (variables=REDLOCK_MAXTTL,REDLOCK_NODE)\n" {
		t.Errorf("%v, said %q", err, said)
	}
	if _, said, err := configured(t, nil, env, "-q"); err != nil || said != "" {
		t.Errorf("-q: %v, said %q", err, said)
	}
}

func TestQuotesInANamespaceAreNamed(t *testing.T) {
	t.Parallel()
	for value, warns := range map[string]bool{`"redlock"`: true, `'ci'`: true, "ci": false} {
		_, said, err := configured(t, nil, []string{"REDLOCK_NODES=redis://env", "REDLOCK_NAMESPACE=" + value})
		if err != nil || strings.Contains(said, "the quotes in REDLOCK_NAMESPACE") != warns {
			t.Errorf("%s: %v, said %q", value, err, said)
		}
	}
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
		if r.code != 78 || !strings.Contains(r.stderr, c.says) || !strings.Contains(r.stderr, path) {
			t.Errorf("%s: exit %d, %s", name, r.code, r.stderr)
		}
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
			t.Errorf("%q: exit %d, %s", args, r.code, r.stderr)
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
		p.wantExit(78)
		for _, way := range []string{"--nodes", "REDLOCK_NODES", "redlock.yaml", "redlock up", "--demo"} {
			if !strings.Contains(p.stderr.String(), way) {
				t.Errorf("%q does not mention %s: %s", args, way, p.stderr)
			}
		}
	}
}

// TestConfigOfOthersIsIgnored: whoever can write the file decides whom the lock
// excludes.
func TestConfigOfOthersIsIgnored(t *testing.T) {
	t.Parallel()
	const nobody = 65534
	for name, spoil := range map[string]func(string) error{
		"owner": func(p string) error { return os.Chown(p, nobody, nobody) },
		"group": func(p string) error { return os.Chmod(p, 0o664) },
		"world": func(p string) error { return os.Chmod(p, 0o606) },
	} {
		if name == "owner" && os.Geteuid() != 0 {
			continue // only root can give a file away
		}
		path := writeConfig(t, "nodes: a:1\n")
		if err := spoil(path); err != nil {
			t.Fatal(err)
		}
		good := writeConfig(t, "nodes: b:2\n")
		c, said, err := configured(t, []string{path, good}, nil)
		if err != nil || !reflect.DeepEqual(c.Nodes, store.List{"b:2"}) || !strings.Contains(said, path) {
			t.Errorf("%s: %v, %v, said %q", name, c.Nodes, err, said)
		}
		// One that was asked for is not passed over.
		if _, _, err := configured(t, nil, nil, "--config", path); exit.Code(err) != 78 {
			t.Errorf("%s by flag: %v", name, err)
		}
		// The same by the binary, in its directory.
		cmd := command(t, []string{"REDLOCK_NODES="}, "run", "n", "true")
		cmd.Dir = filepath.Dir(path)
		p := startCommand(t, cmd)
		p.wantExit(78)
		if !strings.Contains(p.stderr.String(), "redlock.yaml") || !strings.Contains(p.stderr.String(), "ignored") {
			t.Errorf("%s: not said: %s", name, p.stderr)
		}
	}
	if os.Geteuid() == 0 {
		// A file of root is fine for everybody.
		path := writeConfig(t, "nodes: a:1\n")
		if err := os.Chmod(path, 0o644); err != nil {
			t.Fatal(err)
		}
		if c, _, err := configured(t, []string{path}, nil); err != nil || len(c.Nodes) != 1 {
			t.Errorf("%v, %v", c.Nodes, err)
		}
	}
}

func TestConfigFileInTheDirectory(t *testing.T) {
	t.Parallel()
	cmd := command(t, []string{"REDLOCK_NODES="}, "run", lockName(t), "echo", "ran")
	text := "nodes:\n"
	for _, n := range nodes {
		text += "  - " + n + "\n"
	}
	if err := os.WriteFile(filepath.Join(cmd.Dir, "redlock.yaml"), []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	p := startCommand(t, cmd)
	p.wantExit(0)
	if out := p.rest(); out != "ran\n" {
		t.Error(out)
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
			cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: strangers, Gid: strangers}}
		}
		return startCommand(t, cmd)
	}
}

// A file that may not be read is in the way only where it could say where to lock.
func TestUnreadableConfig(t *testing.T) {
	t.Parallel()
	dir, start := unreadable(t)
	demo := start(nil, "run", "--demo", "n", "echo", "ran")
	demo.wantExit(0)
	if out := demo.rest(); out != "ran\n" || strings.Contains(demo.stderr.String(), "yaml") {
		t.Errorf("%q, %s", out, demo.stderr)
	}
	up := start(nil, "up", "--nodes", "1", "--port", freePorts(t), "--engine", "embedded")
	if line := up.line(); !strings.HasPrefix(line, "REDLOCK_NODES=") {
		t.Errorf("%q, %s", line, up.stderr)
	}
	up.awaitSaid("ignored (file=" + dir + "/redlock.yaml ")
	own := start(nil, "run", "n", "true") // which has REDLOCK_NODES
	own.wantExit(78)
	if said := own.stderr.String(); !strings.Contains(said, "you may not read "+dir+"/redlock.yaml") || !strings.Contains(said, "--config") {
		t.Error(said)
	}
	file := filepath.Join(dir, "own.yaml")
	if err := errors.Join(os.WriteFile(file, nil, 0o644), os.Chmod(file, 0o644)); err != nil {
		t.Fatal(err)
	}
	start(nil, "run", "--config", file, lockName(t), "true").wantExit(0)
}

// A TTL that nobody uses, because a flag replaces it, is no error.
func TestTTLOfTheFileIsReplaced(t *testing.T) {
	t.Parallel()
	file := writeConfig(t, "ttl: 40\n") // above max-ttl
	run(t, "run", "--config", file, lockName(t), "true").want(t, 78, "")
	run(t, "run", "--config", file, "--ttl", "2", lockName(t), "true").want(t, 0, "")
}

func TestConfigThatIsNoFile(t *testing.T) {
	t.Parallel()
	pipe := filepath.Join(t.TempDir(), "redlock.yaml")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	good := writeConfig(t, "nodes: b:2\n")
	c, said, err := configured(t, []string{pipe, good}, nil)
	if err != nil || len(c.Nodes) != 1 || !strings.Contains(said, "no regular file") {
		t.Errorf("%v, %v, said %q", c.Nodes, err, said)
	}
	two := writeConfig(t, "nodes: a:1\n---\nnodes: b:2\n")
	if _, _, err := configured(t, []string{two}, nil); exit.Code(err) != 78 {
		t.Errorf("two documents: %v", err)
	}
	if _, _, err := configured(t, []string{good}, nil, "--nodes", ""); exit.Code(err) != 78 {
		t.Errorf("--nodes of an unset variable: %v", err)
	}
}
