//go:build linux

package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/redlock/internal/testkit/await"
)

// The demo works without any servers, and says that it is a demo.
func TestDemo(t *testing.T) {
	t.Parallel()
	p := startEnv(t, []string{"REDLOCK_NODES="}, "run", "--demo", "hello", "--", "sh", "-c", `echo "$REDLOCK_FENCE"`)
	if number(t, p.Line()) < 1 {
		t.Error("REDLOCK_FENCE is below 1, want a positive token")
	}
	p.WantExit(0)
	if !strings.Contains(p.Stderr.String(), "does not exclude other processes") {
		t.Errorf("said %q, want a warning that --demo does not exclude other processes", p.Stderr)
	}
}

// The second client waits, and then acquires the lock with a larger token.
func TestSecondWaitsForTheFirst(t *testing.T) {
	t.Parallel()
	name := lockName(t)
	file := filepath.Join(t.TempDir(), "end")
	first := startEnv(t, []string{helperEnv + "=until", "CLI_TEST_FILE=" + file}, "run", "--json", "--owner", "first", name, os.Args[0])
	first.Line()
	second := start(t, "run", name, "sh", "-c", `echo "$REDLOCK_FENCE"`)
	await.True(t, patience, "the second says that it waits, and for whom", func() bool {
		return strings.Contains(second.Stderr.String(), "waiting: "+name+` is held by "first"`)
	})
	run(t, "run", "-n", name, "true").want(t, 75, "")
	touch(t, file)
	first.WantExit(5)
	token := number(t, second.Line())
	second.WantExit(0)
	if e, _ := first.Event("acquired"); e.Token == 0 || int(e.Token) >= token {
		t.Errorf("got the tokens %d and then %d, want them positive and growing", e.Token, token)
	}
	for _, kind := range []string{"acquired", "started", "ended", "released"} {
		if _, ok := first.Event(kind); !ok {
			t.Errorf("the first run lacks the event %q", kind)
		}
	}
}

func TestWaitIsBounded(t *testing.T) {
	t.Parallel()
	name := lockName(t)
	startHolder(t, name)
	begin := time.Now()
	r := run(t, "run", "-w", "1", name, "echo", "ran")
	r.want(t, 75, "")
	if took := time.Since(begin); took < time.Second {
		t.Errorf("it gave up after %v, want at least a second", took)
	}
	r.check(t, anyCode, onStderr.has("held"))
	// With -q or a skip there is no output, because cron would mail it.
	for _, args := range [][]string{{"run", "-nq", name, "true"}, {"run", "-n", "--if-held", "skip", name, "true"}} {
		run(t, args...).check(t, anyCode, onStderr.is(""))
	}
}

// The lock is renewed: a command may run much longer than the TTL.
func TestLockOutlastsItsTTL(t *testing.T) {
	t.Parallel()
	name := lockName(t)
	file := filepath.Join(t.TempDir(), "end")
	p := startEnv(t, []string{helperEnv + "=until", "CLI_TEST_FILE=" + file}, "run", "--ttl", shortTTL, name, os.Args[0])
	p.Line()
	run(t, "run", "-w", "5", name, "true").want(t, 75, "")
	touch(t, file)
	p.WantExit(5)
}

// kill -9 of redlock takes its command along, and the next
// gets the lock when the lease has expired.
// Faults: B126.
func TestKilledWrapperTakesItsCommandAlong(t *testing.T) {
	t.Parallel()
	name := lockName(t)
	p := start(t, "run", "--ttl", shortTTL, name, "sh", "-c", "echo $$; exec sleep 1000")
	child := number(t, p.Line())
	second := start(t, "run", "--json", name, "true")
	second.AwaitStderr("waiting")
	p.Signal(syscall.SIGKILL)
	second.AwaitEvent("acquired")
	wantDead(t, child)
	second.WantExit(0)
}

// With three of five frozen there is no quorum, and what the attempt
// may have left on the other two is removed, and does not stay for its TTL.
func TestThreeOfFiveFrozen(t *testing.T) {
	t.Parallel()
	servers := startRedis(t, 5)
	urls := urlsOf(servers)
	list := "--nodes=" + strings.Join(urls, ",")
	run(t, "init", "--force", list)
	run(t, "run", list, "n", "true").want(t, 0, "")
	for _, s := range servers[:3] {
		if err := s.Freeze(); err != nil {
			t.Fatal(err)
		}
	}
	begin := time.Now()
	p := start(t, "run", "--json", list, "--connect-wait", "2", "n", "true")
	p.WantExit(69)
	if end := p.AwaitEvent("error").Time; end.Sub(begin) < 2*time.Second {
		t.Errorf("it gave up after %v, want at least the connect wait of 2 s", end.Sub(begin))
	}
	await.True(t, patience, "nothing is left on the live ones", func() bool { return heldOn(t, urls[3:], "n") == 0 })
	// -n does not turn an outage into "held".
	run(t, "run", "-n", list, "--connect-wait", "1", "m", "true").want(t, 69, "")
	if n := heldOn(t, urls[3:], "n"); n != 0 {
		t.Errorf("%d live nodes have the lock, want none", n)
	}
	for _, s := range servers[:3] {
		if err := s.Thaw(); err != nil {
			t.Fatal(err)
		}
	}
	run(t, "run", list, "n", "true").want(t, 0, "")
}

// On a normal end the lock is released before the connections close, on
// all nodes.
// Faults: B127.
func TestReleasedBeforeClosed(t *testing.T) {
	t.Parallel()
	for range 5 {
		name := lockName(t)
		run(t, "run", name, "true").want(t, 0, "")
		// A node that was too busy to answer in time may still be carrying it out.
		await.True(t, patience, "no node has the lock", func() bool { return heldOn(t, sharedNodes(t), name) == 0 })
	}
}

// Common errors state each fact once. -v adds the answer of each node.
func TestEverydayErrorsAreOneLine(t *testing.T) {
	t.Parallel()
	name := lockName(t)
	run(t, "acquire", "--owner", "me", name)
	outage := []string{"run", "--nodes", "127.0.0.1:1,127.0.0.1:2,127.0.0.1:3", "--connect-wait", "0.2", "n", "true"}
	held := []string{"run", "-n", name, "true"}
	for _, c := range []struct {
		args  []string
		code  int
		wants string
	}{
		{held, 75, `^redlock: ` + regexp.QuoteMeta(name) + ` is held by "me", expires in \d+\.\d s unless renewed\n$`},
		{outage, 69, `(?m)^redlock: acquire n: no quorum: (0|at most 1) of 3 nodes answered, need 2: .*: connection refused$`},
		{[]string{"init", "--nodes", "127.0.0.1:1,127.0.0.1:2,127.0.0.1:3", "--connect-wait", "0.2"}, 69,
			`(?m)^redlock: init: all 3 nodes: connection refused\n$`},
		{[]string{"status", "--nodes", "127.0.0.1:1,127.0.0.1:2,127.0.0.1:3", "n"}, 69,
			`^redlock: inspect n: no quorum: 0 of 3 nodes answered, need 2: all 3 nodes: connection refused\n$`},
	} {
		r := run(t, c.args...)
		if r.code != c.code || !regexp.MustCompile(c.wants).MatchString(r.stderr) || strings.Count(lastLine(r.stderr), "connection refused") > 1 {
			t.Errorf("%q: exit %d, want %d and %s:\n%s", c.args, r.code, c.code, c.wants, r.stderr)
		}
	}
	for _, mode := range []string{"-v", "--json"} {
		if r := run(t, append([]string{mode}, held...)...); strings.Count(r.stderr, "127.0.0.1:") != 5 {
			t.Errorf("%s does not say what each node said: %s", mode, r.stderr)
		}
	}
}

// Failed nodes are reported even if the others form a quorum.
func TestNodesThatAreDownAreReported(t *testing.T) {
	t.Parallel()
	urls := append(ownServers(t, 2), "redis://127.0.0.1:1")
	// The one that is down may have records: then the others have lost theirs.
	run(t, "init", "--connect-wait", "0.2", "--nodes", strings.Join(urls, ",")).require(t, 69, onStdout.hasTimes(2, "not initialised"))
	run(t, "init", "--connect-wait", "0.2", "--force", "--nodes", strings.Join(urls, ",")).require(t, 69, onStdout.hasTimes(2, " ok\n"))
	r := run(t, "run", "--nodes", strings.Join(urls, ","), "n", "true")
	r.want(t, 0, "")
	r.check(t, anyCode, onStderr.has("node does not answer (node=127.0.0.1:1/0"))
	// In JSON too, under the one name that errors have.
	r = run(t, "run", "--json", "--nodes", strings.Join(urls, ","), "n", "true")
	r.check(t, anyCode, onStderr.has(`"error":"not sent`), onStderr.lacks(`"err":`))
}

func TestJSONErrors(t *testing.T) {
	t.Parallel()
	for _, args := range [][]string{{"run", "--json", "n"}, {"run", "--json", "--nodes", "redis://127.0.0.1:1", "--connect-wait", "0.1", "n", "true"}} {
		r := run(t, args...)
		lines := strings.Split(strings.TrimSpace(r.stderr), "\n")
		var e struct {
			Event string `json:"event"`
			Error string `json:"error"`
			Code  int    `json:"code"`
		}
		if err := json.Unmarshal([]byte(lines[len(lines)-1]), &e); err != nil || e.Event != "error" || e.Error == "" || e.Code != r.code {
			t.Errorf("%q: the last line is %+v (%v), want an error event with a text and the code %d:\n%s", args, e, err, r.code, r.stderr)
		}
	}
}
