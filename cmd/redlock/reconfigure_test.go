//go:build linux

package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"example.com/redlock/internal/testutil/testaid"
)

// Reconfiguring stops a command that runs under the old configuration. The lock can then be acquired under the new
// configuration, with a larger token, and a client with the old settings gets an error.
func TestReconfigure(t *testing.T) {
	testaid.Nightly(t, "it waits out a quarantine, which is short only if leases last for 2 s")
	t.Parallel()
	urls := ownServers(t, 4)
	on := func(urls []string, args ...string) []string {
		return append([]string{"--max-ttl", "2", "--nodes", strings.Join(urls, ",")}, args...)
	}
	before, after := urls[:3], urls[1:]
	run(t, on(before, "init", "--force")...).mustSucceed(t)
	first := decode[handleLine](t, run(t, on(before, "acquire", "--json", "n")...).stdout)
	holder := startCommand(t, command(t, nil, on(before, "run", "m", "sleep", "60")...))
	awaitByCommand(t, "the command has its lock", func() bool {
		return strings.Contains(run(t, on(before, "status", "m")...).stdout, "held by")
	})

	changed := time.Now()
	r := run(t, on(after, "init", "--reconfigure", "--old", urls[0])...)
	r.mustSucceed(t)
	r.check(t, 0, onStdout.hasTimes(3, " quarantined: was given another configuration; votes in "), onStdout.hasTimes(1, " fenced\n"))
	holder.WantExit(79)
	second := decode[handleLine](t, run(t, on(after, "acquire", "--json", "--wait", "20", "n")...).stdout)
	if waited := time.Since(changed); second.Token <= first.Token || waited < shortQuarantine {
		t.Errorf("got token %d after %v, want one above %d after at least %v", second.Token, waited, first.Token, shortQuarantine)
	}

	run(t, on(before, "run", "-n", "n", "true")...).check(t, 78, onStderr.has("list of nodes: "))
	r = run(t, on(after, "init", "--reconfigure", "--json")...)
	if r.code != 64 || !strings.Contains(r.stderr, "use init without --reconfigure") || decode[nodeLine](t, strings.SplitAfter(r.stdout, "\n")[0]).Standing != "ok" {
		t.Errorf("got %+v, want exit code 64, advice to use init without --reconfigure, and the standing ok", r)
	}
}

// Following the messages raises the longest TTL for everybody.
func TestRaisingTheLongestTTL(t *testing.T) {
	testaid.Nightly(t, "it waits out a quarantine, which is short only if leases last for 2 s")
	t.Parallel()
	env := []string{"REDLOCK_NODES=" + strings.Join(ownServers(t, 3), ","), "REDLOCK_MAX_TTL=2"}
	runEnv(t, env, "init", "--force").mustSucceed(t)
	const setting = "REDLOCK_MAX_TTL=3s"
	r := runEnv(t, env, "init", "--reconfigure", "--max-ttl", "3")
	cost, rest, _ := strings.Cut(r.stderr, "\n")
	if !strings.Contains(cost, "stops the locks of this namespace") || !strings.Contains(cost, "outage=4.53s") {
		t.Errorf("got %+v, want a first line on stderr that says that the locks stop, with outage=4.53s", r)
	}
	if r.code != 0 || !slices.Contains(advisedSettings(t, rest)[0], setting) || strings.Contains(rest, "old servers") {
		t.Errorf("got %+v, want success, advice to set %s, and no word of old servers", r, setting)
	}
	runEnv(t, env, "run", "n", "true").check(t, 78, onStderr.has("To do: set "+setting+" for all clients"))
	runEnv(t, env, "doctor").check(t, 78, onStdout.hasTimes(3, "to do: set "+setting+" for all clients"))
	runEnv(t, append(env, setting), "run", "--ttl", "3", "n", "true").want(t, 0, "")
}

// advisedSettings returns the variables that each init in the output tells the clients to set.
func advisedSettings(t *testing.T, stderr string) (settings [][]string) {
	t.Helper()
	for _, match := range regexp.MustCompile(`Now set (.*) for all clients`).FindAllStringSubmatch(stderr, -1) {
		settings = append(settings, strings.Fields(match[1]))
	}
	if settings == nil {
		t.Fatalf("got %q, want the settings for the clients", stderr)
	}
	return settings
}

// The operator's shell lacks the settings that a service has in its code.
func TestAMoveKeepsTheSettingsThatAreNotPassed(t *testing.T) {
	t.Parallel()
	urls := ownServers(t, 6)
	before, after := strings.Join(urls[:3], ","), strings.Join(urls[3:], ",")
	run(t, "init", "--force", "--nodes", before, "--cluster", "blue", "--max-ttl", "5m", "--plain-keys", "--quorum", "3").mustSucceed(t)
	wantSettings := func(r result, settings string) {
		t.Helper()
		r.mustSucceed(t)
		want := strings.Fields("REDLOCK_NODES=" + after + " REDLOCK_NAMESPACE=redlock " + settings)
		if got := advisedSettings(t, r.stderr)[0]; !slices.Equal(got, want) {
			t.Errorf("the clients are told to set %q, want %q", got, want)
		}
		if r := runEnv(t, want, "status"); strings.Count(r.stdout, " quarantined") != 3 {
			t.Errorf("got %+v, want three nodes that accept %q", r, want)
		}
	}

	move := []string{"init", "--reconfigure", "--nodes", after, "--old", before}
	run(t, move...).check(t, 64, onStderr.has(`the cluster name is "blue", and a new list needs a new name`))
	run(t, "init", "--reconfigure", "--nodes", urls[3], "--old", before, "--cluster", "green").
		check(t, 64, onStderr.has("the stored quorum of 3 does not fit"))
	wantSettings(run(t, append(move, "--cluster", "green")...), "REDLOCK_CLUSTER=green REDLOCK_QUORUM=3 REDLOCK_MAX_TTL=300s REDLOCK_PLAIN_KEYS=true")

	// A flag, a variable and a file can each set a default.
	change := []string{"init", "--reconfigure", "--nodes", after}
	run(t, change...).check(t, 64, onStderr.has("this configuration is already stored"))
	r := run(t, append(change, "--quorum", "0")...)
	r.check(t, 0, onStderr.has(`changes="quorum from 3 to 2"`))
	wantSettings(r, "REDLOCK_CLUSTER=green REDLOCK_QUORUM=0 REDLOCK_MAX_TTL=300s REDLOCK_PLAIN_KEYS=true")
	wantSettings(runEnv(t, []string{"REDLOCK_PLAIN_KEYS=false"}, change...),
		"REDLOCK_CLUSTER=green REDLOCK_QUORUM=0 REDLOCK_MAX_TTL=300s REDLOCK_PLAIN_KEYS=false")
	file := filepath.Join(t.TempDir(), "redlock.yaml")
	must(t, os.WriteFile(file, []byte("cluster: ''\nmax-ttl:\n"), 0o600))
	wantSettings(run(t, append(change, "--config", file)...), "REDLOCK_CLUSTER= REDLOCK_QUORUM=0 REDLOCK_MAX_TTL=300s REDLOCK_PLAIN_KEYS=false")

	// The suggested command must name the defaults that it is to store.
	run(t, "init", "--nodes", after).check(t, 78, onStderr.has("redlock init --reconfigure "), onStderr.has(" --max-ttl 30s"))
}

// The new server was tried out with other settings, so it is not known which to keep.
func TestAMoveDoesNotGuessBetweenStoredSettings(t *testing.T) {
	t.Parallel()
	urls := ownServers(t, 2)
	run(t, "init", "--force", "--nodes", urls[0], "--max-ttl", "5m").mustSucceed(t)
	run(t, "init", "--force", "--nodes", urls[1]).mustSucceed(t)
	move := []string{"init", "--reconfigure", "--nodes", urls[1], "--old", urls[0]}
	run(t, move...).check(t, 64, onStderr.has("have different settings (max-ttl from 30s to 5m0s): pass the ones that you want"))
	run(t, append(move, "--max-ttl", "5m")...).mustSucceed(t)
}

// A snapshot from before a change has the old settings, so no running client ends its quarantine.
func TestReconfiguringARestartedServerSaysWhatEndsItsQuarantine(t *testing.T) {
	testaid.Nightly(t, "it waits out a quarantine, which is short only if leases last for 2 s")
	t.Parallel()
	server := startRedis(t, 1)[0]
	stored := []string{"REDLOCK_NODES=" + server.URL(), "REDLOCK_MAX_TTL=2"}
	runEnv(t, stored, "init", "--force").mustSucceed(t)
	redisDo(t, server.URL(), "SAVE")
	must(t, server.Restart(t.Context()))

	change := []string{"init", "--reconfigure", "--max-ttl", "3"}
	if r := runEnv(t, stored, change...); r.code != 69 || !strings.Contains(r.stderr, "a client with the settings that it has stored") {
		t.Errorf("got %+v, want exit code 69 and advice to run a client with the stored settings", r)
	}
	runEnv(t, stored, "run", "test", "true").mustSucceed(t)
	runEnv(t, stored, change...).mustSucceed(t)
}
