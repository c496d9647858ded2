//go:build linux

package main

import (
	"strings"
	"testing"

	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testutil/testaid"
)

// suggestedCommand returns the command that a message suggests, and the condition that precedes it.
func suggestedCommand(t *testing.T, stderr string) (condition, command string) {
	t.Helper()
	const begin = "never held locks, run"
	_, advice, _ := strings.Cut(stderr, begin)
	advice, more, _ := strings.Cut(advice, "\n")
	condition, command, ok := strings.Cut(advice, ": ")
	if !ok || strings.Contains(more, begin) {
		t.Fatalf("stderr should say exactly once what to run:\n%s", stderr)
	}
	return condition, command
}

// With three empty servers, the advice appears immediately, even with -q. The waiting command starts soon after the
// user follows it.
func TestSuggestedCommandInitialisesNewServers(t *testing.T) {
	t.Parallel()
	const password = "it's:p@ss"
	urls := ownServers(t, 3)
	for i, url := range urls {
		if reply := redisDo(t, url, "CONFIG", "SET", "requirepass", password); reply != "+OK" {
			t.Fatalf("CONFIG SET replied %q, want +OK", reply)
		}
		urls[i] = strings.Replace(url, "://", "://default:"+password+"@", 1) + "/1"
	}
	p := start(t, "--nodes", strings.Join(urls, ","), "--namespace", "it's&co", "--quorum=3", "--plain-keys", "--max-ttl", "20",
		"run", "-q", "n", "echo", "ran")
	await.True(t, patience, "it says what to do", func() bool { return strings.HasSuffix(p.Stderr.String(), " --quorum 3\n") })
	said := p.Stderr.String()
	condition, line := suggestedCommand(t, said)
	if strings.Contains(said, password) || !strings.Contains(condition, " with the password in place of PASSWORD") {
		t.Errorf("run said %q, want it to hide the password and to explain PASSWORD", said)
	}
	if !strings.HasPrefix(said, "redlock: These Redis servers ") || strings.Count(said, "no redlock data") != 1 {
		t.Errorf("run said %q, want it to begin with \"These Redis servers\" and to say \"no redlock data\" once", said)
	}
	mustPaste(t, []string{"P=" + password}, strings.ReplaceAll(line, "PASSWORD", `"$P"`))
	if line := p.Line(); line != "ran" {
		t.Errorf("the command printed %q, want ran", line)
	}
	p.WantExit(0)
}

// A password in the environment stays there. The monitor's reader has to supply it.
func TestSuggestedCommandKeepsAPasswordInTheEnvironment(t *testing.T) {
	t.Parallel()
	url := strings.Replace(startRedis(t, 1, "--requirepass", "secret")[0].URL(), "://", "://:secret@", 1)
	env := []string{"REDLOCK_NODES=" + url, "REDLOCK_NAMESPACE=shop"}
	m := startMonitor(t, env)
	m.await("", "in place of PASSWORD:</p><pre><code><span>redlock init<", "--nodes "+strings.Replace(url, "secret", "PASSWORD", 1))
	m.wantNoSecrets("secret")
	p := startEnv(t, env, "run", "-n", "n", "true")
	p.AwaitStderr("--namespace shop\n")
	condition, line := suggestedCommand(t, p.Stderr.String())
	if condition != " with the same REDLOCK_NODES" || strings.Contains(line, "--nodes") {
		t.Errorf("the advice should leave the servers to the variable: %s", p.Stderr.String())
	}
	mustPaste(t, env[:1], line)
	p.WantExit(0)
}

// Where one server is not new, or does not answer, init would not help.
func TestInitIsSuggestedOnlyIfAllNodesAreNew(t *testing.T) {
	testaid.Nightly(t, "it waits out a quarantine, which is short only if leases last for 2 s")
	t.Parallel()
	f := newForgetful(t)
	for _, i := range []int{1, 2} {
		redisDo(t, f.servers[i].URL(), "FLUSHALL")
	}
	for _, args := range [][]string{{"status"}, {"doctor"}} {
		f.run(args...).check(t, 69, onStderr.lacks("redlock init"))
	}
	p := startEnv(t, f.env, f.args("run", "-n", "n", "true")...)
	p.WantExit(0) // it waits for the quarantine
	if said := p.Stderr.String(); !strings.Contains(said, "quarantine") || strings.Contains(said, "redlock init") {
		t.Errorf("run said %q, want it to name the quarantine, and not redlock init", said)
	}
}

// The flag that the message suggests gives access to the same servers under other addresses.
func TestTheSameServersUnderAnotherName(t *testing.T) {
	t.Parallel()
	list := strings.Join(ownServers(t, 3), ",")
	run(t, "init", "--force", "--nodes", list).mustSucceed(t)
	other := strings.ReplaceAll(list, "127.0.0.1", "localhost")
	var flag []string
	for _, args := range [][]string{{"run", "-n", "n", "true"}, {"status"}, {"status", "n"}, {"init"}} {
		r := run(t, append([]string{"--nodes", other}, args...)...)
		advice, ok := strings.CutPrefix(lastLine(r.stderr), "If they are the same servers, add ")
		r.require(t, 78, onEither.has("these servers were initialised under other addresses\n"))
		if !ok {
			t.Fatalf("%q said %q, want it to end with what to add if they are the same servers", args, r.stderr)
		}
		flag = strings.Fields(advice)
	}
	run(t, append(flag, "--nodes", other, "run", "-n", "n", "echo", "ran")...).want(t, 0, "ran\n")
}

func TestANewNamespaceIsNamed(t *testing.T) {
	t.Parallel()
	env := []string{"REDLOCK_NAMESPACE=redlok"}
	runEnv(t, env, "status").check(t, 69, onStderr.has(`namespace "redlok"`))
}
