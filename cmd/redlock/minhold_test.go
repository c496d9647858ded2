//go:build linux

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/internal/testutil/cliproc"
	"example.com/redlock/internal/testutil/testaid"
)

// minHold returns the arguments of a run whose command immediately exits with 7. more ends with the lock's name.
func minHold(d string, more ...string) []string {
	return slices.Concat([]string{"run", "--json", "--owner", "me", "--ttl", shortTTL, "--min-hold", d}, more, []string{"sh", "-c", "exit 7"})
}

// startKept returns a run that has released its lease and is waiting for its minimum hold, and the lock's name.
func startKept(t *testing.T, d string) (p *process, name string) {
	t.Helper()
	name = lockName(t)
	p = start(t, minHold(d, name)...)
	p.AwaitEvent("kept")
	awaitNoLease(t, sharedNodes(t), name)
	return p, name
}

func awaitNoLease(t *testing.T, urls []string, name string) {
	t.Helper()
	await.True(t, patience, "the lease has ended", func() bool { return heldOn(t, urls, name) == 0 })
}

func wantKept(t *testing.T, r result) {
	t.Helper()
	r.require(t, exit.CodeHeld, onStderr.has("its command has ended"))
}

func keptKey(name string) string { return "redlock:{" + name + "}:kept" }

// run waits until the hold is over, and the next waiter begins no earlier.
func TestMinHold(t *testing.T) {
	t.Parallel()
	name, begin := lockName(t), time.Now()
	p := start(t, minHold("5", name)...)
	p.AwaitEvent("ended")
	next := start(t, "run", "--json", name, "true")
	p.WantExit(7)
	next.WantExit(0)
	for _, e := range []cliproc.Event{p.AwaitEvent("released"), next.AwaitEvent("acquired")} {
		if took := e.Time.Sub(begin); took < 5*time.Second {
			t.Errorf("the event %s came after %v, want at least 5 s", e.Event, took)
		}
	}
}

// The lock is free when run exits, even on nodes whose clocks are slow.
func TestMinHoldIsOverWhenRunExits(t *testing.T) {
	t.Parallel()
	for _, command := range []string{"true", "sleep 3"} {
		t.Run(command, func(t *testing.T) {
			t.Parallel()
			name := lockName(t)
			p := start(t, "run", "--json", "--min-hold", "3", name, "sh", "-c", command)
			p.AwaitEvent("acquired")
			for _, url := range sharedNodes(t) {
				redisDo(t, url, "PEXPIRE", keptKey(name), "60000")
			}
			p.WantExit(0)
			run(t, "run", "-n", name, "true").want(t, 0, "")
		})
	}
}

// TERM ends the wait, with the command's code. It does not end the hold.
func TestMinHoldEndedByTERM(t *testing.T) {
	t.Parallel()
	p, name := startKept(t, "1000")
	p.Signal(syscall.SIGTERM)
	p.WantExit(7)
	if left := p.AwaitEvent("left"); left.RemainingMS < 900_000 {
		t.Errorf("got the event %+v, want at least 900 s left", left)
	}
	wantKept(t, run(t, "run", "-n", name, "true"))
}

// A hold of an hour outlasts its process, and then the data of each node in turn.
func TestMinHoldOutlastsProcessAndNodes(t *testing.T) {
	testaid.Nightly(t, "it waits out three quarantines, which are short only if leases last for 2 s")
	t.Parallel()
	f := newForgetful(t)
	urls, begin := urlsOf(f.servers), time.Now()
	ends := map[string]syscall.Signal{"termed": syscall.SIGTERM, "killed": syscall.SIGKILL}
	for name, sig := range ends {
		p := startEnv(t, f.env, f.args("run", "--json", "--min-hold", "1h", name, "sh", "-c", "echo; exec sleep 1000")...)
		p.Line()
		if sig == syscall.SIGTERM { // the first one is for the command
			p.Signal(sig)
			p.AwaitEvent("kept")
		}
		p.Signal(sig)
		p.Wait()
		awaitNoLease(t, urls, name)
	}
	taken := time.Now()
	for i := range f.servers {
		f.restart(i)
		rival := startEnv(t, f.env, f.args("run", "killed", "true")...) // it also watches the quarantine
		await.True(t, patience, "the node votes again", func() bool { return f.votes(i) })
		rival.Signal(syscall.SIGTERM)
		rival.WantExit(143)
		wantKept(t, f.run("run", "-n", "termed", "true"))
	}
	for name := range ends {
		wantKept(t, f.run("run", "-n", name, "true"))
		for _, url := range urls {
			most := time.Until(taken.Add(time.Hour + patience))
			left := time.Duration(number(t, redisDo(t, url, "PTTL", keptKey(name))[1:])) * time.Millisecond
			if least := time.Until(begin.Add(time.Hour)); left < least || left > most {
				t.Errorf("%s keeps %s for %v, want %v to %v", url, name, left, least, most)
			}
			redisDo(t, url, "PEXPIRE", keptKey(name), "500") // the rest of the hour
			redisDo(t, url, "DEL", "redlock:{"+name+"}:traces")
		}
		f.run("run", name, "true").want(t, 0, "")
	}
}

// Other clients are told that the command has ended, and when the minimum hold ends.
func TestAMinHoldIsExplained(t *testing.T) {
	t.Parallel()
	end := time.Now().Add(time.Hour)
	p, name := startKept(t, "1h")
	says := func(text, pattern string) {
		t.Helper()
		m := regexp.MustCompile(strings.Replace(pattern, "TIME", `(\d[-+:.\dT]+[\dZ])`, 1)).FindStringSubmatch(text)
		if m == nil {
			t.Fatalf("got %q, want it to match %s", text, pattern)
		}
		if until, err := time.Parse(time.RFC3339, m[1]); err != nil || until.Sub(end).Abs() > time.Minute {
			t.Errorf("got %q, want a time within a minute of %v", text, end)
		}
	}
	const text, field = `kept until TIME for "me": its command has ended\n`, `"kept_until":"TIME"`
	says(p.Stderr.String(), field)
	says(run(t, "run", "-n", name, "true").stderr, `^redlock: \S+ is `+text+`$`)
	says(run(t, "acquire", "-ns", "--json", name).stderr, field)
	status := run(t, "status", "-v", "--free", name)
	says(status.stdout, `^\S+: `+text+`  no failure is recorded: `)
	says(status.stdout, ` has it, `+text)
	status.want(t, exit.CodeHeld, status.stdout)
	says(run(t, "list", name).stdout, ` me .* its command has ended, kept until TIME, no failure recorded\n`)
	for _, command := range []string{"status", "list"} {
		says(run(t, command, "--json", name).stdout, `"held":true,.*"kept":true,`+field+`,"unfinished":false,"owner":"me".*"held":true,"kept":true`)
	}
	for flag, pattern := range map[string]string{"--json": field, "--json=false": text} {
		waiter := start(t, "run", flag, name, "true")
		waiter.AwaitStderr("until")
		says(waiter.Stderr.String(), "waiting.*"+pattern)
	}
	// What the command has left in the background does not wait for itself.
	wantKept(t, runEnv(t, []string{"REDLOCK_KEYS=" + name}, "run", "-n", name, "true"))
	says(run(t, "break", name).stdout, `: freed, was `+text)
}

// Whoever waits is told when the command ends.
func TestAWaiterIsToldOfAMinHold(t *testing.T) {
	t.Parallel()
	name := lockName(t)
	holder := startHolder(t, "--min-hold", "1h", name)
	waiter := start(t, "run", name, "true")
	waiter.AwaitStderr("is held by")
	holder.Signal(syscall.SIGTERM)
	waiter.AwaitStderr("its command has ended")
	run(t, "break", name).mustSucceed(t)
	waiter.WantExit(0)
}

// break ends the hold immediately. The waiting run notices, even if another client has set a new hold by then.
func TestBreakEndsAMinHold(t *testing.T) {
	t.Parallel()
	for _, again := range []bool{false, true} {
		p, name := startKept(t, "1h")
		p.Signal(syscall.SIGSTOP)
		r := run(t, "break", "--json", fmt.Sprint("--now=", again), name)
		if !reflect.DeepEqual(decode[breakLine](t, r.stdout), breakLine{Name: name, Held: true, Owner: "me", Kept: true}) || r.stderr != "" {
			t.Errorf("got %+v, want a lock that was held by me and kept, and nothing on stderr", r)
		}
		run(t, "run", "-n", name, "true").want(t, 0, "")
		if again {
			start(t, minHold("1h", name)...).AwaitEvent("kept")
		}
		p.Signal(syscall.SIGCONT)
		p.WantExit(7)
		p.AwaitEvent("lost")
		if st := statusJSON(t, name); st.Held != again {
			t.Errorf("status printed %+v, want Held to be %t", st, again)
		}
	}
}

// Nodes that cannot tell do not end the wait.
func TestMinHoldWaitsThroughAnOutage(t *testing.T) {
	testaid.Nightly(t, "it waits out a quarantine, which is short only if leases last for 2 s")
	t.Parallel()
	f := newForgetful(t)
	p := startEnv(t, f.env, f.args(minHold("5", "--ttl", f.maxTTL, "n")...)...)
	p.AwaitEvent("kept")
	f.forget(2, 0)
	p.WantExit(7)
	if e, lost := p.Event("lost"); lost {
		t.Errorf("got the event %+v, want no report of a loss", e)
	}
}

func TestNoMinHoldForACommandThatNeverStarted(t *testing.T) {
	t.Parallel()
	name, path := lockName(t), filepath.Join(t.TempDir(), "script")
	if err := writeProgram(path, []byte("#!/nonexistent\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	run(t, "run", "--min-hold", "1h", name, path).want(t, 127, "")
	run(t, "run", "-n", name, "true").want(t, 0, "")

	// The signal arrives after the nodes have stored the hold, but before their answers arrive.
	net := newPartition(t)
	for _, proxy := range net.proxies {
		proxy.SetDelay(faultproxy.ToClient, 200*time.Millisecond)
	}
	p := start(t, net.victim("run", "--json", "--min-hold", "1h", name, "true")...)
	await.True(t, patience, "a node keeps it", func() bool { return redisDo(t, net.direct[0], "EXISTS", keptKey(name)) == ":1" })
	p.Signal(syscall.SIGTERM)
	started := false
	await.True(t, patience, "it ends or goes on", func() bool { _, started = p.Event("acquired"); return started || p.Ended() })
	if r := run(t, net.rival("run", "-n", name, "true")...); (r.code == 0) == started {
		t.Errorf("the rival got %+v, want it to succeed exactly if the first command has not started (started: %t)", r, started)
	}
}

// Where the nodes cannot keep all of a hold, the process renews its lease.
func TestMinHoldOfTheProcess(t *testing.T) {
	t.Parallel()
	for flag, afterTERM := range map[string]int{"--plain-keys": 0, "--shared": 0, "--min-hold=200h": exit.CodeHeld} {
		t.Run(flag, func(t *testing.T) {
			t.Parallel()
			env := []string{"REDLOCK_NODES=" + ownServers(t, 1)[0], fmt.Sprint("REDLOCK_PLAIN_KEYS=", flag == "--plain-keys")}
			runEnv(t, env, "init", "--force").mustSucceed(t)
			p := startEnv(t, env, minHold("1h", flag, "n")...)
			p.AwaitEvent("ended")
			if r := runEnv(t, env, "run", "-w", "4.5", "n", "true"); r.code != exit.CodeHeld || !strings.Contains(lastLine(r.stderr), "is held by") {
				t.Errorf("after more than a TTL, got %+v, want exit code %d and a last line with \"is held by\"", r, exit.CodeHeld)
			}
			p.Signal(syscall.SIGTERM)
			p.WantExit(7)
			left := p.AwaitEvent("left")
			free := left.Time.Add(time.Duration(left.RemainingMS) * time.Millisecond)
			runEnv(t, env, "run", "-w", "5", "n", "true").want(t, afterTERM, "")
			want := map[int]time.Duration{exit.CodeHeld: 7 * 24 * time.Hour}[afterTERM]
			if got := time.Until(free); got > want || got < want-time.Minute {
				t.Errorf("said to be free in %v, want %v", got, want)
			}
		})
	}
}

func TestShortMinHolds(t *testing.T) {
	t.Parallel()
	for _, args := range [][]string{{"0.0001"}, {"0.3", "--demo"}, {"0.3", "--shared"}} {
		run(t, slices.Concat([]string{"run", "--min-hold"}, args, []string{lockName(t), "true"})...).want(t, 0, "")
	}
}

// Both the lease and the command ended while redlock was suspended. With --min-hold, the loss must still be reported.
func TestMinHoldDoesNotHideALoss(t *testing.T) {
	t.Parallel()
	lock := lockName(t)
	end := filepath.Join(t.TempDir(), "end")
	p := startEnv(t, []string{helperEnv + "=until", "CLI_TEST_FILE=" + end},
		"run", "--ttl", shortTTL, "--min-hold", "60", lock, os.Args[0])
	child := number(t, p.Line())
	p.Signal(syscall.SIGSTOP)
	awaitNoLease(t, sharedNodes(t), lock)
	touch(t, end)
	await.True(t, patience, "the command has ended", func() bool { return !alive(child) })
	p.Signal(syscall.SIGCONT)
	p.WantExit(79)
	wantKept(t, run(t, "run", "-n", lock, "true"))
}
