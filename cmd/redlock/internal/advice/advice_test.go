package advice

import (
	"io"
	"strings"
	"testing"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/config"
	"example.com/redlock/cmd/redlock/internal/exit"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// advisor returns the Advisor of a subcommand with the given flags.
func advisor(t *testing.T, args string) Advisor {
	t.Helper()
	var f config.Flags
	flags := pflag.NewFlagSet("redlock", pflag.ContinueOnError)
	flags.SortFlags = false
	f.Bind(flags)
	if err := flags.Parse(strings.Fields(args)); err != nil {
		t.Fatal(err)
	}
	c, err := config.Loader{Flags: &f}.Load(flags.Changed)
	if err != nil {
		t.Fatal(err)
	}
	a := Advisor{Config: c}
	flags.VisitAll(func(f *pflag.Flag) { a.Flags = append(a.Flags, f) })
	return a
}

type withRemedy struct{ error }

func (withRemedy) Remedy() string { return "log in" }

func TestForError(t *testing.T) {
	ofNode := &redlock.QuorumError{Votes: []redlock.Vote{{}, {Err: withRemedy{io.EOF}}}}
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
		{"run", "--nodes redis://u:secret@a --plain-keys --best-effort", redlock.ErrUndeclared,
			"If this server has never held locks, run with the password in place of PASSWORD: redlock init --nodes redis://u:PASSWORD@a --plain-keys"},
	} {
		if got := strings.Join(advisor(t, c.flags).ForError(&cobra.Command{Use: c.subcommand}, c.err), "\n"); got != c.want {
			t.Errorf("%s %s: %v: %q, want %q", c.subcommand, c.flags, c.err, got, c.want)
		}
	}
}

func TestBreakCanBePasted(t *testing.T) {
	for name, want := range map[string]string{"nightly": "nightly", "a b;c": "'a b;c'", "--now": "-- --now"} {
		if got := advisor(t, "--namespace shop").Break(name); got != "run: redlock break --namespace shop "+want {
			t.Errorf("%q: %s", name, got)
		}
	}
}

func TestAfterInitNamesTheSettingsThatClientsShare(t *testing.T) {
	got := advisor(t, "--nodes redis://:secret@a --max-ttl 1h --connect-wait 1").AfterInit()
	if !strings.HasPrefix(got, "Now set REDLOCK_NODES=redis://:PASSWORD@a REDLOCK_MAX_TTL=3600s for all clients") {
		t.Error(got)
	}
}

func TestForKeyWithoutTTL(t *testing.T) {
	for _, c := range []struct {
		flags string
		st    redlock.Status
		says  string
	}{
		{"", redlock.Status{Name: "a b"}, "redlock break --now -- 'a b'"},
		{"--namespace x", redlock.Status{Name: "n", Foreign: true}, "the key 'x:{n}'"},
		{"", redlock.Status{Name: "\x00"}, "use Locker.Break"},
		{"--nodes etcd://a", redlock.Status{Name: "n", Foreign: true}, "another client of etcd"},
	} {
		if got := advisor(t, c.flags).ForKeyWithoutTTL(c.st); !strings.Contains(got, c.says) {
			t.Errorf("%q %q: %s", c.flags, c.st.Name, got)
		}
	}
}
