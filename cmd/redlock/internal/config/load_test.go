//go:build linux

package config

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
	"example.com/redlock/cmd/redlock/internal/ui"
	"example.com/redlock/testkit/certs"
	"github.com/spf13/pflag"
)

// configured parses flags as any subcommand does. It returns the settings, and the warnings.
func configured(t *testing.T, paths, env []string, args ...string) (Config, string, error) {
	t.Helper()
	var stderr bytes.Buffer
	console := ui.NewConsole(&stderr, "")
	var f Flags
	flags := pflag.NewFlagSet("redlock", pflag.ContinueOnError)
	f.Bind(flags)
	flags.BoolVarP(&console.Quiet, "quiet", "q", false, "")
	if err := flags.Parse(args); err != nil {
		t.Fatal(err)
	}
	c, err := Loader{Flags: &f, Env: env, Paths: paths, OnIgnoredFile: console.IgnoredConfig, Log: console.Start()}.Load(flags.Changed)
	console.Flush()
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
		want  Config
	}{
		{"nothing", []string{absent}, nil, nil, Config{}},
		{"first file", []string{first, second}, nil, nil, Config{Nodes: store.List{"a:1", "b:2"}, Namespace: "filed", Quorum: 2, PlainKeys: true, TTL: Seconds(20 * time.Second), MaxTTL: Seconds(25 * time.Second)}},
		{"second file", []string{absent, second}, nil, nil, Config{Nodes: store.List{"c:3"}, Namespace: "second"}},
		{"file by flag", []string{first}, nil, []string{"--config", second}, Config{Nodes: store.List{"c:3"}, Namespace: "second"}},
		{"environment", []string{second}, env, nil, Config{Nodes: store.List{"d:4", "e:5"}, Namespace: "second"}},
		{"empty environment", []string{second}, []string{"REDLOCK_NODES="}, nil, Config{Nodes: store.List{"c:3"}, Namespace: "second"}},
		{"flags", []string{first}, env, []string{"--nodes", "f:6", "--namespace=n", "--quorum", "1", "--plain-keys=false", "--max-ttl", "9", "--cluster", "c", "--connect-wait", "1.5"},
			Config{Nodes: store.List{"f:6"}, Namespace: "n", Quorum: 1, TTL: Seconds(20 * time.Second), MaxTTL: Seconds(9 * time.Second), Cluster: "c", ConnectWait: Seconds(1500 * time.Millisecond)}},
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
		"best-effort": "true", "tls-insecure": "false", // true would contradict tls-ca
		"tls-ca": ca.File, "tls-cert": pair.Cert, "tls-key": pair.Key,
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
		env = append(env, Variable(key)+"="+value)
	}
	text.WriteString("\n")
	filed, _, err := configured(t, []string{writeConfig(t, strings.NewReplacer(`"true"`, "true", `"false"`, "false", `"3"`, "3", `"0.06"`, "0.06").Replace(text.String()))}, nil)
	if err != nil {
		t.Fatal(err)
	}
	told, said, err := configured(t, nil, env)
	if err != nil || said != "" || !reflect.DeepEqual(told, filed) {
		t.Errorf("the environment gave %+v, error %v and warning %q, want only the same as the file: %+v", told, err, said, filed)
	}
	opts, err := told.Options(nil)
	if err != nil {
		t.Fatal(err)
	}
	o := reflect.ValueOf(*opts)
	for i := range o.NumField() {
		switch name := o.Type().Field(i).Name; name {
		case "Logger", "Observer", "Authenticator": // code, not data
		case "FailFast": // the command bounds its waits with -w and --connect-wait
		case "Owner": // --owner; REDLOCK_OWNER is what a command is told, and no setting
		default:
			if o.Field(i).IsZero() {
				t.Errorf("Options.%s cannot be configured", name)
			}
		}
	}
	opts.TLS = nil
	if want := (redlock.Options{Namespace: "null", Cluster: "12", PlainKeys: true, TTL: time.Second, MaxTTL: 2 * time.Second, Quorum: 3, NodeTimeout: 4 * time.Millisecond, ConnectWait: 5 * time.Second, DriftRate: 0.06, DriftFloor: 7 * time.Millisecond, CounterOnly: true, BestEffort: true}); !reflect.DeepEqual(*opts, want) {
		t.Errorf("got the options %+v, want %+v", *opts, want)
	}
}

// The error names the variable but never shows its value. A flag overrides the variable, which avoids the error.
func TestBadVariables(t *testing.T) {
	t.Parallel()
	for key, want := range map[string]string{
		"nodes": "an empty URL", "plain-keys": "true or false", "quorum": "a whole number", "max-ttl": "a duration", "drift-rate": "a number",
	} {
		env := []string{Variable(key) + "=redis://u:hunter2@a,,"}
		_, _, err := configured(t, nil, env)
		if exit.Code(err) != 78 || !strings.Contains(err.Error(), Variable(key)+" ") || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v, want exit code 78 and an error that names the variable and %q, but not the password", key, err, want)
		}
		if key == "drift-rate" {
			continue // it has no flag
		}
		if _, _, err := configured(t, nil, env, "--"+key+"="+everyKey(t)[key]); err != nil {
			t.Errorf("%s: got %v, want the flag to override the invalid variable", key, err)
		}
	}
}

// Mistyped settings are reported, but the variables that Kubernetes sets for services are not.
func TestUnknownVariables(t *testing.T) {
	t.Parallel()
	env := []string{
		"REDLOCK_PORT=tcp://10.0.0.1:6379", "REDLOCK_SERVICE_HOST=10.0.0.1", "REDLOCK_SERVICE_PORT=6379", "REDLOCK_SERVICE_PORT_REDIS=6379",
		"REDLOCK_PORT_6379_TCP=tcp://10.0.0.1:6379", "REDLOCK_PORT_6379_TCP_PROTO=tcp", "REDLOCK_PORT_6379_TCP_PORT=6379", "REDLOCK_PORT_6379_TCP_ADDR=10.0.0.1",
		"REDLOCK_NODES_PORT=tcp://10.0.0.1:6379", "REDLOCK_MAX_TTL_SERVICE_HOST=10.0.0.1", // of redlock-nodes, redlock-max-ttl
		"REDLOCK_KEY=x", "REDLOCK_FENCES=1", "REDLOCK=x", "REDLOCK_EMPTY=",
	}
	if _, said, err := configured(t, nil, env); err != nil || said != "" {
		t.Errorf("got error %v and warning %q, want neither", err, said)
	}
	for key := range everyKey(t) {
		if kubernetes.MatchString(Variable(key)) {
			t.Errorf("%s could be of Kubernetes", Variable(key))
		}
	}
	env = append(env, "REDLOCK_MAXTTL=hunter2", "REDLOCK_NODE=hunter2", "REDLOCK_NODE=hunter2")
	if _, said, err := configured(t, nil, env); err != nil || said != "redlock: unknown settings in the environment are ignored (variables=REDLOCK_MAXTTL,REDLOCK_NODE)\n" {
		t.Errorf("got error %v and warning %q, want only a warning that names each unknown variable once", err, said)
	}
	if _, said, err := configured(t, nil, env, "-q"); err != nil || said != "" {
		t.Errorf("with -q, got error %v and warning %q, want neither", err, said)
	}
}

func TestQuotesInANamespaceAreNamed(t *testing.T) {
	t.Parallel()
	for value, warns := range map[string]bool{`"redlock"`: true, `'ci'`: true, "ci": false} {
		_, said, err := configured(t, nil, []string{"REDLOCK_NODES=redis://env", "REDLOCK_NAMESPACE=" + value})
		if err != nil || strings.Contains(said, "the quotes in REDLOCK_NAMESPACE") != warns {
			t.Errorf("%s: got error %v and warning %q, want no error (and a warning about the quotes: %t)", value, err, said, warns)
		}
	}
}

func TestConfigThatIsNotARegularFile(t *testing.T) {
	t.Parallel()
	pipe := filepath.Join(t.TempDir(), "redlock.yaml")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	good := writeConfig(t, "nodes: b:2\n")
	c, said, err := configured(t, []string{pipe, good}, nil)
	if err != nil || len(c.Nodes) != 1 || !strings.Contains(said, "not a regular file") {
		t.Errorf("got nodes %q, error %v and warning %q, want one node and \"not a regular file\"", c.Nodes, err, said)
	}
	two := writeConfig(t, "nodes: a:1\n---\nnodes: b:2\n")
	if _, _, err := configured(t, []string{two}, nil); exit.Code(err) != 78 {
		t.Errorf("a file with two documents gave %v, want exit code 78", err)
	}
	if _, _, err := configured(t, []string{good}, nil, "--nodes", ""); exit.Code(err) != 78 {
		t.Errorf("an empty --nodes gave %v, want exit code 78", err)
	}
}

// A file that is not read may set the namespace, so -q does not hide the warning.
func TestIgnoredFilesAreReported(t *testing.T) {
	t.Parallel()
	yml := func(path string) string { return strings.TrimSuffix(path, "yaml") + "yml" }
	for name, c := range map[string]struct {
		spoil func(path string) error
		says  string
		// usable is true if --config accepts the file.
		usable bool
	}{
		"yml":          {func(p string) error { return os.Rename(p, yml(p)) }, "redlock.yml", true},
		"writable yml": {func(p string) error { return errors.Join(os.Chmod(p, 0o666), os.Rename(p, yml(p))) }, "redlock.yml", false},
		"directory":    {func(p string) error { return errors.Join(os.Remove(p), os.Mkdir(p, 0o755)) }, "not a regular file", false},
		"broken link":  {func(p string) error { return errors.Join(os.Remove(p), os.Symlink("gone", p)) }, "broken symbolic link", false},
	} {
		path := writeConfig(t, "namespace: other\n")
		if err := c.spoil(path); err != nil {
			t.Fatal(err)
		}
		got, said, err := configured(t, []string{path}, nil, "-q")
		if err != nil || got.Namespace != "" || !strings.Contains(said, c.says) || strings.Contains(said, "--config") != c.usable {
			t.Errorf("%s: got namespace %q, error %v and warning %q, want only a warning with %q (suggesting --config: %t)",
				name, got.Namespace, err, said, c.says, c.usable)
		}
	}
	if _, said, err := configured(t, []string{filepath.Join(t.TempDir(), "redlock.yaml")}, nil); err != nil || said != "" {
		t.Errorf("without a file, got error %v and warning %q, want neither", err, said)
	}
}

// A secrets agent may replace the file with one of its own at any time.
func TestRereadingFollowsTheRuleOfTheFirstRead(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("only root can give a file away")
	}
	for _, named := range []bool{false, true} {
		path := writeConfig(t, "nodes: a:1\n")
		l := Loader{Flags: &Flags{}, Paths: []string{path}}
		if named {
			l.Flags.file = path
		}
		_, source, err := l.LoadWithSource(func(string) bool { return false })
		if err := errors.Join(err, os.Chown(path, 100, 1000), os.Chmod(path, 0o664)); err != nil {
			t.Fatal(err)
		}
		if nodes, err := source.Read(); (err == nil) != named || (len(nodes) == 1) != named {
			t.Errorf("reading another user's file returned %v, %v, want its node only if the file was named (%t)", nodes, err, named)
		}
		if err := os.Chmod(path, 0o666); err != nil {
			t.Fatal(err)
		}
		if _, err := source.Read(); err == nil {
			t.Errorf("named %v: a file that everybody may write was read", named)
		}
	}
}
