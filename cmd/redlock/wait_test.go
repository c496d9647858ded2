//go:build linux

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/faultproxy"
)

// A lease that is handed over lasts for two seconds until it is extended, which takes a while
// over a slow network. The command is not begun with less than its grace left, and the
// handle stands for the whole TTL.
func TestALockThatIsHandedOverIsExtendedFirst(t *testing.T) {
	t.Parallel()
	net := newPartition(t)
	for _, proxy := range net.proxies {
		proxy.SetDelay(faultproxy.ToServer, 50*time.Millisecond)
		proxy.SetDelay(faultproxy.ToClient, 50*time.Millisecond)
	}
	wait := func(args ...string) *process {
		t.Helper()
		end := filepath.Join(t.TempDir(), "end")
		env := []string{helperEnv + "=until", "CLI_TEST_FILE=" + end}
		holder := startEnv(t, env, net.rival("run", "n", os.Args[0])...)
		holder.Line()
		p := start(t, net.victim(args...)...)
		awaitByCommand(t, "it is queued", func() bool {
			return strings.Contains(run(t, net.rival("status", "n")...).stdout, "in line") && strings.Contains(p.Stderr.String(), "waiting")
		})
		touch(t, end)
		return p
	}
	p := wait("run", "n", "sh", "-c", "sleep 0.3; echo done")
	if line := p.Line(); line != "done" {
		t.Errorf("the command printed %q, want done", line)
	}
	p.WantExit(0)

	var got handleLine
	p = wait("acquire", "--json", "n")
	if err := json.Unmarshal([]byte(p.Line()), &got); err != nil {
		t.Fatal(err)
	}
	if got.RemainingMS < 15_000 {
		t.Errorf("%d ms remain, want at least half of the TTL of 30 s", got.RemainingMS)
	}
}

// status says who waits, in order.
func TestStatusShowsTheQueue(t *testing.T) {
	t.Parallel()
	name := lockName(t)
	startHolder(t, "--owner", "first", name)
	run(t, "status", "--json", name).check(t, anyCode, onStdout.has(`"waiting":0`))
	for i, args := range [][]string{{"--owner", "second"}, {"-s", "--owner", "third"}} {
		start(t, append(append([]string{"run"}, args...), name, "true")...)
		awaitByCommand(t, "it is queued", func() bool {
			return strings.Contains(run(t, "status", name).stdout, fmt.Sprintf("  %d. in line: ", i+1))
		})
	}
	if shown := run(t, "status", name).stdout; !regexp.MustCompile(
		`held by "first".*\n  1\. in line: "second", for \d+s\n  2\. in line: "third", shared, for \d+s\n$`).MatchString(shown) {
		t.Errorf("status printed %q, want the holder first, and then second and the reader third in the queue", shown)
	}
	if st := statusJSON(t, name); *st.Waiting != 2 || len(st.Line) != 2 || st.Line[0].Owner != "second" || st.Line[0].Shared || !st.Line[1].Shared || st.Line[1].Since == "" {
		t.Errorf("status printed %d waiters and the queue %+v, want two: second, and then a reader with its time", *st.Waiting, st.Line)
	}
}

// statusJSON is what status --json says of a name.
func statusJSON(t *testing.T, name string) (st statusLine) {
	t.Helper()
	if err := json.Unmarshal([]byte(run(t, "status", "--json", name).stdout), &st); err != nil {
		t.Fatal(err)
	}
	return st
}

// Readers share the lock, and a writer waits for them.
func TestShared(t *testing.T) {
	t.Parallel()
	name, end := lockName(t), filepath.Join(t.TempDir(), "end")
	env := []string{helperEnv + "=until", "CLI_TEST_FILE=" + end}
	reader := func() *process { return startEnv(t, env, "run", "-s", name, os.Args[0]) }
	first, second := reader(), reader()
	first.Line()
	second.Line()
	awaitByCommand(t, "all nodes have both", func() bool {
		return !slices.ContainsFunc(statusJSON(t, name).Nodes, func(v voteLine) bool { return v.Readers != 2 })
	})
	refused := run(t, "run", "-n", name, "true")
	refused.want(t, 75, "")
	refused.check(t, 75, onStderr.has("held by 2 readers"))
	run(t, "run", "-ns", name, "echo", "read").want(t, 0, "read\n")
	if shown := run(t, "list", name).stdout; !strings.Contains(shown, "  2 readers  ") {
		t.Errorf("list printed %q, want 2 readers", shown)
	}
	writer := start(t, "run", name, "echo", "wrote")
	await.True(t, patience, "the writer waits", func() bool {
		return strings.Contains(writer.Stderr.String(), "waiting") && strings.Contains(writer.Stderr.String(), "held by 2 readers")
	})
	if st := statusJSON(t, name); !st.Held || st.Readers != 2 || st.Owner != "" || st.Token != 0 {
		t.Errorf("status printed %+v, want a lock held by 2 readers, with no owner or token", st)
	}
	touch(t, end)
	first.WantExit(5)
	second.WantExit(5)
	writer.WantExit(0)
	if said := writer.Rest(); said != "wrote\n" {
		t.Errorf("the writer printed %q, want wrote", said)
	}
}

// On a terminal a status says what is waited for, and leaves no trace.
func TestStatusOfAWaitOnATerminal(t *testing.T) {
	t.Parallel()
	name, end := lockName(t), filepath.Join(t.TempDir(), "end")
	env := []string{helperEnv + "=until", "CLI_TEST_FILE=" + end}
	holder := startEnv(t, env, "run", "--owner", "first", name, os.Args[0])
	holder.Line()
	c := newConsole(t, command(t, nil, "run", name, "echo", "ran"))
	c.expect("redlock: waiting for " + name + ", held by first, ")
	c.expect("TTL ")
	after := start(t, "run", name, "true")
	awaitByCommand(t, "another is queued behind it", func() bool {
		return strings.Contains(run(t, "status", name).stdout, "  2. in line: ")
	})
	touch(t, end)
	c.expect("\r\x1b[K" + "ran\r\n")
	if shown := c.seen.String(); strings.Contains(shown, "\n") && strings.Index(shown, "\n") < strings.Index(shown, "ran") {
		t.Errorf("the status was not written over: %q", shown)
	}
	after.WantExit(0)
}

// A job in the background does not write into what is typed.
func TestNoStatusFromTheBackground(t *testing.T) {
	t.Parallel()
	name := lockName(t)
	startHolder(t, "--owner", "first", name)
	sh := newShell(t)
	sh.send(`"$R" run ` + name + " true &\n")
	sh.expect("redlock: waiting: " + name + ` is held by "first"`)
	if shown := sh.seen.String(); strings.Contains(shown, "waiting for") {
		t.Errorf("the terminal shows %q, want no status line from a job in the background", shown)
	}
	sh.send("kill %1\n")
}

// A job that goes into the background takes its status along.
func TestAStatusEndsInTheBackground(t *testing.T) {
	t.Parallel()
	name := lockName(t)
	startHolder(t, "--owner", "first", name)
	sh := newShell(t)
	sh.send(`"$R" run ` + name + " true\n")
	sh.expect("redlock: waiting for " + name)
	sh.send(ctrlZ)
	sh.expect("Stopped")
	sh.send("bg\n")
	sh.expect("redlock: waiting: " + name)
	before := sh.from
	sh.send("kill %1\n")
	sh.promptUntil("Exit 143")
	if shown := sh.seen.String()[before:]; strings.Contains(shown, "waiting for") {
		t.Errorf("the terminal shows %q, want no status line after bg", shown)
	}
}

// The status names both the holder and the nodes that do not vote: either may be the cause
// of a long wait.
func TestStatusOfAWaitBesideAQuarantine(t *testing.T) {
	t.Parallel()
	servers := startRedis(t, 3)
	env := []string{"REDLOCK_NODES=" + servers[0].URL() + "," + servers[1].URL() + "," + servers[2].URL()}
	runEnv(t, env, "init", "--force").mustSucceed(t)
	holder := startEnv(t, env, "run", "--owner", "first", "n", "sh", "-c", "echo; exec sleep 1000")
	holder.Line()
	if err := errors.Join(servers[0].Kill(), servers[0].Restart(t.Context())); err != nil {
		t.Fatal(err)
	}
	c := newConsole(t, command(t, env, "run", "n", "true"))
	c.expect("held by first, TTL ")
	c.expect("s, in quarantine: " + servers[0].Addr())
}

// With -q a wait prints nothing, because cron would mail the output.
func TestQuietWait(t *testing.T) {
	t.Parallel()
	name, end := lockName(t), filepath.Join(t.TempDir(), "end")
	env := []string{helperEnv + "=until", "CLI_TEST_FILE=" + end}
	holder := startEnv(t, env, "run", name, os.Args[0])
	holder.Line()
	piped := start(t, "run", "-q", name, "echo", "ran")
	c := newConsole(t, command(t, nil, "run", "-q", name, "echo", "ran"))
	awaitByCommand(t, "both are queued", func() bool { return *statusJSON(t, name).Waiting == 2 })
	touch(t, end)
	piped.WantExit(0)
	if said := piped.Stderr.String(); said != "" {
		t.Errorf("said %q into a pipe, want nothing", said)
	}
	c.expect("ran\r\n")
	if shown := c.seen.String(); shown != "ran\r\n" {
		t.Errorf("the terminal shows %q, want only ran", shown)
	}
}
