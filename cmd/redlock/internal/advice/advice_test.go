package advice

import (
	"io"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/cmd/redlock/internal/config"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/shared/cmdline"
	"example.com/redlock/internal/shared/option"
)

// advisor returns the Advisor of a subcommand with the given flags and variables.
func advisor(t *testing.T, args string, env ...string) Advisor {
	t.Helper()
	var f config.Flags
	flags := pflag.NewFlagSet("redlock", pflag.ContinueOnError)
	flags.SortFlags = false
	f.Bind(flags)
	if err := flags.Parse(strings.Fields(args)); err != nil {
		t.Fatal(err)
	}
	c, err := config.Loader{Flags: &f, Env: env}.Load(flags.Changed)
	if err != nil {
		t.Fatal(err)
	}
	a := Advisor{Config: c}
	flags.VisitAll(func(f *pflag.Flag) { a.Flags = append(a.Flags, f) })
	a.Commands = Call{Config: c, Flags: a.Flags, Env: env}.Commands()
	return a
}

type withRemedy struct{ error }

func (withRemedy) Remedy() string { return "log in" }

func TestForError(t *testing.T) {
	ofNode := &redlock.QuorumError{Votes: []redlock.Vote{{}, {Err: withRemedy{io.EOF}}}}
	const shorten = "To do: shorten the TTL (run renews its lock, and extend renews a handle)"
	long := option.CheckTTL(time.Hour, backend.Limits{MaxTTL: time.Minute})
	for _, c := range []struct {
		subcommand, flags string
		err               error
		want              string
	}{
		{"run", "", exit.Usagef("x"), "Try 'run --help'."},
		{"run", "", redlock.ErrHeld, ""},
		{"run", "", ofNode, "To do: log in"},
		{"doctor", "", ofNode, ""},
		{"run", "--nodes etcd://a", ofNode, "To do: log in"},
		{"run", "--nodes etcd://a", redlock.ErrUnfit, "For details, run: redlock doctor --nodes etcd://a"},
		{"run", "--nodes redis://u:secret@a --plain-keys --best-effort", membership.UndeclaredError{},
			"If this server replaces no other and has never held locks, run with the password in place of PASSWORD: " +
				"redlock init --force --nodes redis://u:PASSWORD@a --plain-keys --best-effort=false"},
		{"run", "--nodes etcd://a", long, shorten + ", or raise max-ttl"},
		{"run", "--plain-keys", long, shorten + ". If it must be longer, see docs/operations.md#a-longer-ttl"},
		{"run", "--namespace " + strings.Repeat("n", 60), long, shorten + ". If it must be longer, see docs/operations.md#a-longer-ttl"},
	} {
		if got := strings.Join(advisor(t, c.flags).ForError(&cobra.Command{Use: c.subcommand}, c.err), "\n"); got != c.want {
			t.Errorf("%s %s: %v: %q, want %q", c.subcommand, c.flags, c.err, got, c.want)
		}
	}
}

func TestBreakCanBePasted(t *testing.T) {
	for name, want := range map[string]string{"nightly": "nightly", "a b;c": "'a b;c'", "--now": "-- --now"} {
		if got := advisor(t, "--namespace shop").Commands.Break(name).String(); got != "run: redlock break --namespace shop "+want {
			t.Errorf("Break(%q) = %q, want redlock break --namespace shop %s", name, got, want)
		}
	}
}

// A new setting fails this test until it has a value here.
func TestACommandRepeatsEverySettingOfTheEnvironment(t *testing.T) {
	ca, _ := filepath.Abs("ca.pem")
	values := map[string]string{
		"nodes": "a:1,b:2,c:3", "namespace": "true", "cluster": "c", "plain-keys": "true", "ttl": "2", "max-ttl": "1h", "quorum": "3",
		"node-timeout": "0.5", "connect-wait": "3", "drift-rate": "0.02", "drift-floor": "5ms", "counter-only": "true",
		"best-effort": "true", "tls-ca": ca, "tls-cert": ca + ".crt", "tls-key": ca + ".key", "tls-insecure": "true",
	}
	var env []string
	for key := range (config.Config{}).All {
		if values[key] == "" {
			t.Fatalf("want a value for %s", key)
		}
		env = append(env, config.Variable(key)+"="+values[key])
	}
	first := advisor(t, "", env...)
	first.Config.TTL, first.Config.NodeTimeout = 0, 0 // no suggested command needs these
	line := strings.ReplaceAll(strings.TrimPrefix(first.Commands.Doctor().String(), "run: "), "'", "")
	variables, flags, _ := strings.Cut(line, "redlock doctor")
	if pasted := advisor(t, flags, strings.Fields(variables)...); !reflect.DeepEqual(pasted.Config, first.Config) {
		t.Errorf("%s has the settings %+v, want %+v", line, pasted.Config, first.Config)
	}
}

func TestACommandKeepsWhatSelectsTheLocks(t *testing.T) {
	ca, _ := filepath.Abs("ca.pem")
	for _, c := range []struct{ flags, env, want string }{
		{"--namespace=redlock --plain-keys=false", "REDLOCK_NAMESPACE=shop", "run: redlock list --namespace redlock --plain-keys=false"},
		{"--tls-ca ca.pem", "", "run: redlock list --tls-ca " + cmdline.ShellWord(ca)},
		{"--nodes postgres://db", "PGDATABASE=shop PGSSLMODE=verify-full", "run: PGDATABASE=shop PGSSLMODE=verify-full redlock list --nodes postgres://db"},
		{"--nodes postgres://db", "PGPASSWORD=secret", "run with the same PGPASSWORD: redlock list --nodes postgres://db"},
		{"--nodes redis://db", "PGDATABASE=shop", "run: redlock list --nodes redis://db"},
	} {
		if got := advisor(t, c.flags, strings.Fields(c.env)...).Commands.List().String(); got != c.want {
			t.Errorf("%s %s: got %q, want %q", c.env, c.flags, got, c.want)
		}
	}
}

func TestAfterInitNamesTheSettingsThatClientsShare(t *testing.T) {
	got := advisor(t, "--nodes redis://:secret@a --max-ttl 1h --connect-wait 1").AfterInit()
	if !strings.HasPrefix(got, "Now set REDLOCK_NODES=redis://:PASSWORD@a REDLOCK_MAX_TTL=3600s for all clients") {
		t.Errorf("AfterInit() = %q, want it to begin with the nodes, without their password, and the max-ttl", got)
	}
}

func TestForKeyWithoutTTL(t *testing.T) {
	for _, c := range []struct {
		flags string
		st    redlock.Status
		says  string
	}{
		{"", redlock.Status{Name: "a b"}, "run: redlock break --now -- 'a b'"},
		{"--namespace x", redlock.Status{Name: "n", Foreign: true}, "the key 'x:{n}'"},
		{"", redlock.Status{Name: "\x00"}, "use Locker.Break"},
		{"--nodes etcd://a", redlock.Status{Name: "n", Foreign: true}, "another client of etcd"},
	} {
		if got := advisor(t, c.flags).ForKeyWithoutTTL(c.st); !strings.Contains(got, c.says) {
			t.Errorf("with %q, ForKeyWithoutTTL(%q) = %q, want it to contain %q", c.flags, c.st.Name, got, c.says)
		}
	}
}
