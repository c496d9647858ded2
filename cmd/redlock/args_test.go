//go:build linux

package main

import (
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/config"
)

// Flags end at NAME, the -- is optional, and everything after it belongs to the command.
func TestArguments(t *testing.T) {
	t.Parallel()
	run(t, "init", "--force", "--namespace", "run") // which one of them uses
	env := []string{"REDLOCK_NAMESPACE=arguments"}  // other tests lock the name n, too
	runEnv(t, env, "init", "--force").mustSucceed(t)
	for _, c := range []struct {
		args []string
		code int
		out  string
	}{
		{[]string{"run", "n", "echo", "x"}, 0, "x\n"},
		{[]string{"run", "n", "--", "echo", "x"}, 0, "x\n"},
		{[]string{"run", "--", "-n", "echo", "x"}, 0, "x\n"},
		{[]string{"run", "-n", "--", "-n", "--", "echo", "x"}, 0, "x\n"},
		{[]string{"run", "n", "echo", "--", "-n", "--json"}, 0, "-- -n --json\n"},
		{[]string{"run", "n", "--", "echo", "--", "x"}, 0, "-- x\n"},
		{[]string{"run", "n", "printf", "%s", "--help"}, 0, "--help"},
		{[]string{"run", "n", "echo", "$HOME", "*"}, 0, "$HOME *\n"}, // no shell
		{[]string{"run", "n", "printf", "[%s]", "", "a b"}, 0, "[][a b]"},
		{[]string{"run", "run", "echo", "run"}, 0, "run\n"},
		{[]string{"--namespace", "run", "run", "run", "echo", "x"}, 0, "x\n"},
		{[]string{"run", "-w30", "--ttl=10", "n", "echo", "x"}, 0, "x\n"},
		{[]string{"run", "-qn", "n", "echo", "x"}, 0, "x\n"},
		{[]string{"run", "n"}, 64, ""},
		{[]string{"run", "n", "--"}, 64, ""},
		{[]string{"run", "--", "n"}, 64, ""},
		{[]string{"run", "n", "--", "-n"}, 127, ""}, // the name of a command
		{[]string{"run", "redis-a", "echo", "redis://a"}, 0, "redis://a\n"},
		{[]string{"run", "", "true"}, 64, ""},
		{[]string{"run", strings.Repeat("n", 513), "true"}, 64, ""},
		{[]string{"run", "arguments:x", "true"}, 64, ""}, // begins with the namespace
		{[]string{"run", "--nonsense", "n", "true"}, 64, ""},
		{[]string{"run", "-w", "n", "true"}, 64, ""}, // n is no duration
		{[]string{"run", "-w", "-1", "n", "true"}, 64, ""},
		{[]string{"run", "-n", "-w", "3", "n", "true"}, 64, ""},
		{[]string{"run", "-n", "-w", "0", "n", "echo"}, 0, "\n"},
		{[]string{"run", "--ttl", "0", "n", "true"}, 64, ""},
		{[]string{"run", "--ttl", "31", "n", "true"}, 64, ""},
		{[]string{"run", "--ttl", "0.0105", "n", "true"}, 64, ""},
		{[]string{"run", "--grace", "10.1", "n", "true"}, 64, ""}, // more than a third of 30 s
		{[]string{"run", "--grace", "10", "n", "true"}, 0, ""},
		{[]string{"run", "--grace", "0", "n", "true"}, 0, ""},
		{[]string{"run", "--max-hold", "0", "n", "true"}, 64, ""},
		{[]string{"run", "--min-hold", "3", "--max-hold", "2", "n", "true"}, 64, ""},
		{[]string{"run", "--if-held", "maybe", "n", "true"}, 64, ""},
		{[]string{"run", "--if-held", "skip", "-E", "3", "n", "true"}, 64, ""},
		{[]string{"run", "-E", "256", "n", "true"}, 64, ""},
		{[]string{"run", "--owner", "a\nb", "n", "true"}, 64, ""},
		{[]string{"run", "--quorum", "2", "n", "true"}, 78, ""}, // of five
		{[]string{"acquire"}, 64, ""},
		{[]string{"acquire", "a", "b"}, 64, ""},
		{[]string{"release"}, 64, ""},
		{[]string{"extend", "x", "y"}, 64, ""},
		{[]string{"status", "a", "b"}, 64, ""},
		{[]string{"list", "a", "b"}, 64, ""},
		{[]string{"list", "["}, 64, ""},
		{[]string{"break"}, 64, ""},
		{[]string{"init", "x"}, 64, ""},
		{[]string{"init", "--reconfigure", "--force"}, 64, ""},
		{[]string{"init", "--old", "127.0.0.1:1"}, 64, ""},
		{[]string{"init", "--reconfigure", "--old", ","}, 64, ""},
		{[]string{"init", "--reconfigure", "--old", "redis://[", "--nodes", "127.0.0.1:1"}, 64, ""},
		{[]string{"up", "--nodes", "0"}, 64, ""},
		{[]string{"up", "--engine", "steam"}, 64, ""},
		{[]string{"completion", "ksh"}, 64, ""},
		{[]string{"nonsense"}, 64, ""},
		{[]string{"--nonsense"}, 64, ""},
	} {
		t.Run(strings.Join(c.args, " "), func(t *testing.T) {
			r := runEnv(t, env, c.args...)
			if r.code != c.code || r.stdout != c.out {
				t.Errorf("exit %d with %q, want %d with %q; stderr:\n%s", r.code, r.stdout, c.code, c.out, r.stderr)
			}
			if r.code != 0 && (!strings.HasPrefix(r.stderr, "redlock: ") || strings.Contains(r.stderr, "redlock: redlock: ")) {
				t.Errorf("the error should begin with a single \"redlock: \":\n%s", r.stderr)
			}
		})
	}
}

// A usage error suggests a fix as well as naming the problem.
func TestUsageErrorsSayWhatToDo(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		args []string
		says string
	}{
		{[]string{"run", "n", "--ttl", "5", "true"}, "flags go before NAME"},
		{[]string{"status", "--nodes", "redis://a:1", "redis://b:1"}, "separate URLs with commas"},
		{[]string{"run", "--nodes", "redis://a:1", "UNIX:///b", "true"}, "separate URLs with commas"},
		{[]string{"init", "redis://a:1", "rediss://b:1"}, "separate URLs with commas"},
		{[]string{"up", "--nodes", "three"}, "--nodes: must be an integer"},
		{[]string{"up", "--nodes", "-1"}, "--nodes must be greater than zero"},
		{[]string{"up", "--port", "65533"}, "the ports of 5 nodes must lie between 1 and 65535"},
		{[]string{"run", "--ttl", "soon", "n", "true"}, `--ttl: "soon" is not a duration`},
		{[]string{"extend", "--ttl", "0", "x"}, "--ttl must be greater than zero"},
		{[]string{"extend", "x"}, "extend needs --ttl"},
		{[]string{"status", "--json=perhaps"}, "--json: must be true or false"},
		{[]string{"status", "--quorum", "99999999999999999999"}, "--quorum: must be an integer"},
	} {
		r := runInProcess(t, "", c.args...)
		if r.code != 64 || !strings.Contains(r.stderr, c.says) || strings.Contains(r.stderr, "strconv") {
			t.Errorf("%q: exit %d, want 64 and %q: %s", c.args, r.code, c.says, r.stderr)
		}
	}
	if help := run(t, "up", "--help").stdout; !strings.Contains(help, "--nodes N ") {
		t.Errorf("up --help lacks \"--nodes N\":\n%s", help)
	}
}

// These are what "run $NAME -- COMMAND" becomes if the variable is empty.
func TestAForgottenNameIsRefused(t *testing.T) {
	t.Parallel()
	for _, args := range []string{"-- env echo ran", "-q -- env -- echo ran", "-- no-such-program echo ran", "-- sh -c true", "-- true"} {
		for _, subcommand := range []string{"run", "lead"} {
			r := runInProcess(t, "", strings.Fields(subcommand+" "+args)...)
			r.given(args).check(t, 64, onStderr.has("no NAME before --: write 'redlock "+subcommand+" NAME -- COMMAND'"))
		}
	}
}

func TestPlanDefaults(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		flags string
		conf  config.Config
		grace time.Duration
		o     redlock.AcquireOptions
	}{
		{"", config.Config{}, 5 * time.Second, redlock.AcquireOptions{TTL: 30 * time.Second}},
		{"--ttl 12", config.Config{}, 2 * time.Second, redlock.AcquireOptions{TTL: 12 * time.Second}},
		{"", config.Config{TTL: config.Seconds(6 * time.Second)}, time.Second, redlock.AcquireOptions{TTL: 6 * time.Second}},
		{"", config.Config{MaxTTL: config.Seconds(12 * time.Second)}, 2 * time.Second, redlock.AcquireOptions{TTL: 12 * time.Second}},
		{"", config.Config{MaxTTL: config.Seconds(time.Minute)}, 5 * time.Second, redlock.AcquireOptions{TTL: 30 * time.Second}},
		{"-n", config.Config{}, 5 * time.Second, redlock.AcquireOptions{TTL: 30 * time.Second, Wait: redlock.NoWait}},
		{"-w 0", config.Config{}, 5 * time.Second, redlock.AcquireOptions{TTL: 30 * time.Second, Wait: redlock.NoWait}},
		{"-w 2 --max-hold 1m", config.Config{}, 5 * time.Second, redlock.AcquireOptions{TTL: 30 * time.Second, Wait: 2 * time.Second}}, // the command ends then, not the lease
	} {
		var f runFlags
		flags := pflag.NewFlagSet("run", pflag.ContinueOnError)
		f.bind(flags)
		if err := flags.Parse(strings.Fields(c.flags)); err != nil {
			t.Fatal(err)
		}
		p, err := f.plan(flags.Changed, c.conf)
		if err != nil {
			t.Errorf("%q: plan returned %v, want no error", c.flags, err)
			continue
		}
		if p.Grace != c.grace || p.Acquire.TTL != c.o.TTL || p.Acquire.MaxHold != c.o.MaxHold || p.Acquire.Wait != c.o.Wait {
			t.Errorf("%q: got grace %v and %+v, want %v and the TTL, MaxHold and Wait of %+v", c.flags, p.Grace, p.Acquire, c.grace, c.o)
		}
	}
}
