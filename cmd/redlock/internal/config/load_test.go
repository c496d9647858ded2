//go:build linux

package config

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/environ"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/store"
	"example.com/redlock/cmd/redlock/internal/ui"
	"example.com/redlock/internal/testkit/certs"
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
	c, err := Loader{Flags: &f, Env: env, Paths: paths, Log: console.Start()}.Load(flags.Changed)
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
		case "Logger", "Observer", "Authenticator", "Dial": // code, not data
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

func TestMisspeltVariablesAreRefused(t *testing.T) {
	t.Parallel()
	for name, key := range map[string]string{
		"REDLOCK_NAME_SPACE": "namespace", "REDLOCK_NAMESPASE": "namespace", "REDLOCK_NAMSPCE": "namespace",
		"REDLOCK_NAEMSPACE": "namespace", "REDLOK_NAMESPACE": "namespace", "REDLOCK-NAMESPACE": "namespace",
		"redlock_namespace": "namespace", "REDLOCK_NAMESPACE ": "namespace", "\ufeffREDLOCK_NAMESPACE": "namespace",
		"REDL0CK_NAMESPACE": "namespace", "REDLOCK_NODE": "nodes", "REDLOCK_MAXTTL": "max-ttl", "REDLOCK_PLAIN_KEY": "plain-keys", "REDLOCK_CLUSTRE": "cluster",
	} {
		env := []string{name + "=hunter2"}
		_, _, err := configured(t, nil, env, "-q")
		if exit.Code(err) != 78 || !strings.Contains(err.Error(), strconv.Quote(name)) ||
			!strings.Contains(err.Error(), "did you mean "+Variable(key)+"?") || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v, want exit code 78 and an error that names it and %s, but not its value", name, err, Variable(key))
		}
		if _, _, err := configured(t, nil, env, "--"+key+"="+everyKey(t)[key]); err != nil {
			t.Errorf("%s: got %v, want --%s to override it", name, err, key)
		}
		if _, _, err := configured(t, nil, append(env, name+"=")); err != nil {
			t.Errorf("%s: got %v, want it to count as unset when it is empty", name, err)
		}
	}
}

func TestVariablesOfOtherProgramsAreIgnored(t *testing.T) {
	t.Parallel()
	names := slices.Concat(environ.LeaseVariables, strings.Fields(`
		REDLOCK REDLOCK_URL REDLOCK_MODE REDLOCK_TLS REDLOCK_NAME REDLOCK_ENABLED REDLOCK_RETRY_COUNT REDLOCK_DRIFT_FACTOR
		REDLOCK_MIN_TTL REDLOCK_TIMEOUT REDLOCK_LOCK_TIMEOUT REDLOCK_NODE_1 REDLOCK_NODE2 DEADLOCK_NAMESPACE NAMESPACE`),
		// Kubernetes sets these for services named redlock and redlock-nodes.
		strings.Fields("REDLOCK_PORT REDLOCK_SERVICE_HOST REDLOCK_PORT_6379_TCP REDLOCK_NODES_PORT REDLOCK_NODES_SERVICE_PORT"))
	for _, name := range names {
		if _, said, err := configured(t, nil, []string{name + "=x"}); err != nil || said != "" {
			t.Errorf("%s: got error %v and warning %q, want neither", name, err, said)
		}
	}
}

// A namespace that is wrong still works, with other locks than the intended one.
func TestMistakenNamespacesAreRefused(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		file       string
		env, flags []string
		// says is empty if the result is the namespace want.
		says, want string
	}{
		{file: "ttl: 5\nnamespace:\n", says: "line 2: namespace is empty"},
		{file: "namespace: ''\n", says: "namespace is empty"},
		{file: "namespace: null\n", says: "namespace is empty"},
		{file: "namespace: shop-$STAGE\n", says: "does not expand variables"},
		{file: "namespace: ${STAGE}\n", says: "does not expand variables"},
		{file: "namespace: shop_$stage\n", says: "does not expand variables"},
		{file: "namespace: $(STAGE)\n", says: "does not expand variables"},
		{env: []string{"REDLOCK_NAMESPACE=$(STAGE)"}, says: "REDLOCK_NAMESPACE has quotes or a $"},
		{env: []string{"REDLOCK_CONFIG=shop.yaml"}, says: "name the file with --config"},
		{env: []string{"REDLOCK_NAMESPACE="}, says: "REDLOCK_NAMESPACE is empty"},
		{env: []string{`REDLOCK_NAMESPACE="shop"`}, says: "REDLOCK_NAMESPACE has quotes"},
		{env: []string{"REDLOCK_NAMESPACE='shop'"}, says: "REDLOCK_NAMESPACE has quotes"},
		{flags: []string{"--namespace", ""}, says: "--namespace is empty"},
		{file: "namespace: shop\n", flags: []string{"--namespace", ""}, says: "--namespace is empty"},
		{file: "namespace: shop\n", flags: []string{"--config", ""}, says: "--config is empty"},

		{file: "cluster: ''\nttl:\n"},
		{env: []string{"REDLOCK_CONFIG=shop.yaml"}, flags: []string{"--config", writeConfig(t, "namespace: shop")}, want: "shop"},
		{file: "namespace: 'null'\n", want: "null"},
		{file: "namespace: shop\n", env: []string{"REDLOCK_NAMESPACE="}, want: "shop"},
		{file: "namespace:\n", env: []string{"REDLOCK_NAMESPACE=shop"}, want: "shop"},
		{file: "namespace: ${STAGE}\n", env: []string{"REDLOCK_NAMESPACE='x'"}, flags: []string{"--namespace", "'shop'"}, want: "'shop'"},
	} {
		got, said, err := configured(t, []string{writeConfig(t, c.file)}, c.env, c.flags...)
		switch {
		case c.says != "" && (exit.Code(err) != 78 || !strings.Contains(err.Error(), c.says)):
			t.Errorf("%q: got %v, want exit code 78", c, err)
		case c.says == "" && (err != nil || said != "" || got.Namespace != c.want):
			t.Errorf("%q: got the namespace %q, error %v and warning %q", c, got.Namespace, err, said)
		}
	}
}

func TestAnEmptyNodesFlagIsRefused(t *testing.T) {
	t.Parallel()
	if _, _, err := configured(t, []string{writeConfig(t, "nodes: b:2\n")}, nil, "--nodes", ""); exit.Code(err) != 78 {
		t.Errorf("an empty --nodes gave %v, want exit code 78", err)
	}
}

// A file that is not read may set the namespace, so the next file is no substitute.
func TestUnusableFilesAreRefused(t *testing.T) {
	t.Parallel()
	yml := func(path string) string { return strings.TrimSuffix(path, "yaml") + "yml" }
	// The result of setfacl -m u:65534:rw: a version, then each entry's permissions, tag and id.
	acl, _ := binary.Append(nil, binary.LittleEndian,
		[]uint32{2, 6<<16 | 0x01, 0, 6<<16 | 0x02, 65534, 4<<16 | 0x04, 0, 6<<16 | 0x10, 0, 4<<16 | 0x20, 0})
	for name, c := range map[string]struct {
		spoil func(path string) error
		says  string
		// usable is true if --config accepts the file.
		usable bool
	}{
		"group":        {func(p string) error { return os.Chmod(p, 0o664) }, "chmod g-w", true},
		"ACL":          {func(p string) error { return syscall.Setxattr(p, "system.posix_acl_access", acl, 0) }, "chmod g-w", true},
		"world":        {func(p string) error { return os.Chmod(p, 0o666) }, "chmod go-w", false},
		"yml":          {func(p string) error { return os.Rename(p, yml(p)) }, "redlock.yml", true},
		"writable yml": {func(p string) error { return errors.Join(os.Chmod(p, 0o666), os.Rename(p, yml(p))) }, "redlock.yml", false},
		"directory":    {func(p string) error { return errors.Join(os.Remove(p), os.Mkdir(p, 0o755)) }, "not a regular file", false},
		"pipe":         {func(p string) error { return errors.Join(os.Remove(p), syscall.Mkfifo(p, 0o600)) }, "not a regular file", false},
		"broken link":  {func(p string) error { return errors.Join(os.Remove(p), os.Symlink("gone", p)) }, "broken symbolic link", false},
	} {
		t.Run(name, func(t *testing.T) {
			path := writeConfig(t, "namespace: other\n")
			switch err := c.spoil(path); {
			case errors.Is(err, syscall.ENOTSUP):
				t.Skip("this case needs a file system with ACLs:", err)
			case err != nil:
				t.Fatal(err)
			}
			_, _, err := configured(t, []string{path, writeConfig(t, "namespace: next\n")}, nil)
			if exit.Code(err) != 78 || !strings.Contains(err.Error(), c.says) || strings.Contains(err.Error(), "--config") != c.usable {
				t.Errorf("got %v, want exit code 78 and %q (suggesting --config: %t)", err, c.says, c.usable)
			}
		})
	}
}

func TestAYMLFileBesideTheFileIsIgnored(t *testing.T) {
	t.Parallel()
	path := writeConfig(t, "namespace: shop\n")
	if err := os.WriteFile(filepath.Join(filepath.Dir(path), "redlock.yml"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if c, said, err := configured(t, []string{path}, nil); err != nil || said != "" || c.Namespace != "shop" {
		t.Errorf("got the namespace %q, error %v and warning %q, want only shop", c.Namespace, err, said)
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
