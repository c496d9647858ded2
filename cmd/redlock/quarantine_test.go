//go:build linux

package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/testaid"
)

// shortQuarantine is the quarantine for the shortest max TTL, 2 s, plus 1 % for clock drift and 50 % for attempts.
const shortQuarantine = 3020 * time.Millisecond

// longQuarantine is the quarantine for a max TTL of ten minutes. It outlasts any test.
const longQuarantine = 906 * time.Second

// forgetful is a cluster of three whose servers lose their data.
type forgetful struct {
	t       *testing.T
	servers []*redisserver.Server
	env     []string
	maxTTL  string
}

// startForgetful leaves the servers uninitialised. Their quarantines are short, unless maxTTL is changed.
func startForgetful(t *testing.T) *forgetful {
	t.Helper()
	servers := startRedis(t, 3)
	return &forgetful{t, servers, []string{"REDLOCK_NODES=" + strings.Join(urlsOf(servers), ",")}, "2"}
}

// newForgetful is for tests that wait for the end of a quarantine.
func newForgetful(t *testing.T) *forgetful {
	t.Helper()
	f := startForgetful(t)
	f.run("init", "--force").want(t, 0, "")
	return f
}

// newLongForgetful is for tests that look at a quarantine while it lasts. On a busy machine a
// short one is over before a few commands have started.
func newLongForgetful(t *testing.T) *forgetful {
	t.Helper()
	f := startForgetful(t)
	f.maxTTL = "10m"
	f.run("init", "--force").want(t, 0, "")
	return f
}

// args are those of a redlock, with the flags of the cluster.
func (f *forgetful) args(args ...string) []string {
	return append([]string{"--max-ttl", f.maxTTL}, args...)
}

func (f *forgetful) run(args ...string) result {
	f.t.Helper()
	r := runEnv(f.t, f.env, f.args(args...)...)
	if args[0] == "init" {
		r.stdout = "" // what it says of the nodes
	}
	return r
}

// forget permanently kills one server and restarts another without its data, so that the quorum depends on the empty
// server. It returns the time just before that.
func (f *forgetful) forget(dead, forgets int) time.Time {
	f.t.Helper()
	if err := f.servers[dead].Kill(); err != nil {
		f.t.Fatal(err)
	}
	return f.restart(forgets)
}

func (f *forgetful) restart(which ...int) time.Time {
	f.t.Helper()
	before := time.Now()
	for _, i := range which {
		if err := f.servers[i].Kill(); err != nil {
			f.t.Fatal(err)
		}
		if err := f.servers[i].Restart(f.t.Context()); err != nil {
			f.t.Fatal(err)
		}
	}
	return before
}

// votes asks for the guard first. An empty node has no quarantine either, and may get both
// between the two questions.
func (f *forgetful) votes(i int) bool {
	url := f.servers[i].URL()
	return redisDo(f.t, url, "EXISTS", "redlock:node") == ":1" && redisDo(f.t, url, "EXISTS", "redlock:quarantine") == ":0"
}

// wantLongQuarantine checks what a report says of node i, which lost its data after began.
func (f *forgetful) wantLongQuarantine(report string, i int, began time.Time) {
	f.t.Helper()
	line := regexp.MustCompile(regexp.QuoteMeta(f.servers[i].Addr()) + `/0 quarantined: restarted empty or lost its data; votes in (\S+)\n`)
	match := line.FindStringSubmatch(report)
	if match == nil {
		f.t.Fatalf("no line %s in:\n%s", line, report)
	}
	const rounding = time.Second / 2 // a long pause is given in whole seconds
	least := longQuarantine - time.Since(began) - rounding
	left, err := time.ParseDuration(match[1])
	if err != nil || left < least || left > longQuarantine {
		f.t.Errorf("the node votes in %s, want %v to %v", match[1], least, longQuarantine)
	}
}

// Commands say for which node they wait, why, and how long, while they still wait. If their wait is shorter than the
// quarantine, they exit with 69.
func TestCommandsReportAQuarantine(t *testing.T) {
	t.Parallel()
	f := newLongForgetful(t)
	began := f.forget(2, 0)
	node := f.servers[0].Addr()
	told := func(what, text string) {
		t.Helper()
		for _, want := range []string{node, "quarantine", "lost its data", "locks are paused for "} {
			if !strings.Contains(text, want) {
				t.Errorf("%s does not say %q: %s", what, want, text)
			}
		}
		if strings.Contains(text, "init") {
			t.Errorf("%s should not mention init, which declares nothing while other nodes have records: %s", what, text)
		}
	}

	brief := f.run("run", "-w", "2", "n", "true")
	brief.want(t, 69, "")
	told("run -w 2", brief.stderr)
	if last := lastLine(brief.stderr); strings.Count(last, node) != 1 {
		t.Errorf("the last line is %q, want it to name %s once", last, node)
	}

	p := startEnv(t, f.env, f.args("run", "-n", "n", "true")...)
	p.AwaitStderr("waiting")
	told("run -n", p.Stderr.String())
	p.AwaitStderr("node does not vote, because it may have forgotten leases (node=" + node)
	f.wantLongQuarantine(f.run("status").stdout, 0, began)
}

// Commands wait for a quarantine, also those that do not wait for holders.
func TestRunWaitsForAQuarantine(t *testing.T) {
	testaid.Nightly(t, "it waits out a quarantine, which is short only if leases last for 2 s")
	t.Parallel()
	f := newForgetful(t)
	began := f.forget(2, 0)
	f.run("run", "-n", "n", "true").want(t, 0, "") // a wait for the default quarantine would exceed patience
	if took := time.Since(began); took < shortQuarantine {
		t.Errorf("it ran after %v, want at least %v", took, shortQuarantine)
	}

	holder := startEnv(t, f.env, f.args("run", "n", "sh", "-c", "echo; exec sleep 1000")...)
	holder.Line()
	f.run("run", "-n", "n", "true").want(t, exit.CodeHeld, "")
}

// A command that waits says for which nodes, and why.
func TestRunSaysWhichNodesItWaitsFor(t *testing.T) {
	t.Parallel()
	f := newLongForgetful(t)
	for _, s := range f.servers[1:] {
		if err := s.Kill(); err != nil {
			t.Fatal(err)
		}
	}
	r := f.run("run", "-w", "1", "n", "true")
	r.want(t, 69, "")
	line, _, _ := strings.Cut(r.stderr, "\n")
	want := fmt.Sprintf(`1 of 3 nodes answered, need 2: %s/0, %s/0: `, f.servers[1].Addr(), f.servers[2].Addr())
	if !strings.HasPrefix(line, "redlock: waiting: acquire n: ") || !strings.Contains(line, want) {
		t.Errorf("%s\nwant %s", r.stderr, want)
	}
}

// A durable node is marked in what status says, and a line still ends with ok.
func TestStatusSaysWhichNodesAreDurable(t *testing.T) {
	t.Parallel()
	always := startRedis(t, 1, "--appendonly", "yes", "--appendfsync", "always")[0]
	list := "--nodes=" + always.URL() + "," + startRedis(t, 1)[0].URL()
	run(t, "init", "--force", "--durable", list).check(t, anyCode, onStdout.has("(durable) declared\n"), onStdout.hasTimes(1, "(durable)"))
	r := run(t, "status", list)
	if want := always.Addr() + "/0 (durable) ok\n"; r.code != 0 || !strings.HasPrefix(r.stdout, want) || strings.Count(r.stdout, "durable") != 1 {
		t.Errorf("%+v, want %q", r, want)
	}
	lines := strings.SplitAfter(run(t, "status", "--json", list).stdout, "\n")
	for i, durable := range []bool{true, false} {
		if n := decode[nodeLine](t, lines[i]); n.Durable != durable {
			t.Errorf("status printed %+v, want Durable to be %t", n, durable)
		}
	}
}

// status does not suggest init for an empty node if other nodes have records.
func TestStatusOfANodeThatLostItsData(t *testing.T) {
	t.Parallel()
	f := newLongForgetful(t)
	f.restart(1)
	r := f.run("status")
	if want := f.servers[1].Addr() + "/0 new: lost its data"; !strings.Contains(r.stdout, want) || strings.Contains(r.stdout, "declare") ||
		strings.Contains(r.stdout, "initialise") {
		t.Errorf("%+v, want %q", r, want)
	}
}

// A node that only short-lived commands ever look at votes again, and not before its quarantine is
// over. Package quorum checks under a fake clock that it takes no longer.
func TestShortCommandsEndAQuarantine(t *testing.T) {
	testaid.Nightly(t, "it waits out a quarantine, which is short only if leases last for 2 s")
	t.Parallel()
	f := newForgetful(t)
	began := f.restart(1)
	await.True(t, patience, "the node votes", func() bool {
		f.run("run", "-n", "x", "sleep", "0.2").want(t, 0, "")
		return f.votes(1)
	})
	if took := time.Since(began); took < shortQuarantine {
		t.Errorf("the node voted after %v, want %v", took, shortQuarantine)
	}
}

// A flushed node that no client has contacted since looks new. Init does not let it vote, but succeeds at once,
// because the other nodes grant the locks.
func TestInitOfANodeThatWasFlushed(t *testing.T) {
	t.Parallel()
	f := newLongForgetful(t)
	began := time.Now()
	redisDo(t, f.servers[1].URL(), "FLUSHALL")
	r := runEnv(t, f.env, f.args("init")...)
	r.check(t, 0, onStdout.hasTimes(2, " ok\n"), onStdout.has(" quarantined: votes in 15m"))
	f.wantLongQuarantine(runEnv(t, f.env, f.args("status")...).stdout, 1, began)
	if f.votes(1) {
		t.Error("the flushed node votes, want it to stay in quarantine")
	}
	f.run("run", "-n", "x", "true").want(t, 0, "") // with the others
}

// With counter-only, a node whose counters cannot be restored stays in quarantine until init --force.
func TestInitForce(t *testing.T) {
	testaid.Nightly(t, "it waits out a quarantine, which is short only if leases last for 2 s")
	t.Parallel()
	f := newForgetful(t)
	config := filepath.Join(t.TempDir(), "redlock.yaml")
	if err := os.WriteFile(config, []byte("counter-only: true\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	f.run("run", "n", "true").want(t, 0, "")
	f.forget(2, 0)
	var r result
	await.True(t, patience, "the quarantine's time is over, and the node stays out", func() bool {
		r = f.run("run", "--config", config, "-w", "2", "n", "true")
		r.want(t, 69, "")
		return strings.Contains(r.stderr, "see what doctor suggests")
	})
	if doctor := f.run("doctor", "--config", config); !strings.Contains(doctor.stdout, "init --force") {
		t.Errorf("doctor names no way out: %+v", doctor)
	}
	for _, want := range []string{f.servers[0].Addr(), "too few", "CounterOnly"} {
		if !strings.Contains(r.stderr, want) {
			t.Errorf("not said %q: %s", want, r.stderr)
		}
	}
	f.run("init", "--config", config, "--connect-wait", "0.2").want(t, 69, "") // one node is dead, and one stays out
	if f.votes(0) {
		t.Error("init without --force ended the quarantine")
	}
	f.run("init", "--config", config, "--connect-wait", "0.2", "--force").want(t, 69, "") // one is dead
	if !f.votes(0) {
		t.Error("init --force did not end the quarantine")
	}
	f.run("run", "--config", config, "-n", "n", "true").want(t, 0, "")
}

func lastLine(s string) string {
	lines := strings.Split(strings.TrimSpace(s), "\n")
	return lines[len(lines)-1]
}

func TestFirstLockOnOneServerWithoutInit(t *testing.T) {
	t.Parallel()
	env := []string{"REDLOCK_NODES=" + startRedis(t, 1)[0].URL(), "REDLOCK_MAX_TTL=10m"}
	person := startEnv(t, env, "run", "n", "true")
	person.AwaitStderr("redlock init")
	script := startEnv(t, env, "--json", "run", "n", "true")
	script.AwaitStderr(`"event":"node does not vote, because it may have forgotten leases","node":`)

	bothWaysOut := regexp.MustCompile(`^redlock: This Redis server has no redlock data \(new, or restarted empty\), so locks are paused for \d+m\d+s. ` +
		`If a rare second holder only wastes work, use --best-effort.\n` +
		`If this server replaces no other and has never held locks, run: redlock init .* --max-ttl 10m0s\n$`)
	if said := person.Stderr.String(); !bothWaysOut.MatchString(said) {
		t.Errorf("said %q, want it to match %q", said, bothWaysOut)
	}
}

func TestTheWaitAfterARestartSaysSoAndKeepsItsEventName(t *testing.T) {
	t.Parallel()
	server := startRedis(t, 1)[0]
	env := []string{"REDLOCK_NODES=" + server.URL(), "REDLOCK_MAX_TTL=10m", "REDLOCK_NODE_TIMEOUT=2s"}
	startEnv(t, env, "init", "--force").WantExit(0)
	redisDo(t, server.URL(), "SAVE")
	if err := server.Restart(t.Context()); err != nil {
		t.Fatal(err)
	}
	startEnv(t, env, "run", "n", "true").AwaitStderr("(restarted, or its data was replaced); locks are paused for ")
	startEnv(t, env, "--json", "run", "n", "true").AwaitStderr(`"event":"node does not vote, because it may have forgotten leases","node":`)
}

func TestTheLastLineOfAJobNamesTheRestartThatEndedIt(t *testing.T) {
	t.Parallel()
	server := startRedis(t, 1)[0]
	env := []string{"REDLOCK_NODES=" + server.URL(), "REDLOCK_PLAIN_KEYS=true"} // these are never reclaimed
	runEnv(t, env, "init", "--force").mustSucceed(t)
	job := startEnv(t, env, "run", "--ttl", "6s", "n", "sh", "-c", "echo; exec sleep 1000")
	job.Line()
	must(t, errors.Join(server.Kill(), server.Restart(t.Context())))
	job.WantExit(79)
	if last := lastLine(job.Stderr.String()); !strings.Contains(last, "lease lost") || !strings.Contains(last, "restarted empty") {
		t.Errorf("the last line is %q, want the loss of the lease, and the restart as its cause", last)
	}
}

func TestAWaiterThatStartedBeforeInitLogsALaterQuarantine(t *testing.T) {
	t.Parallel()
	servers := startRedis(t, 3)
	env := []string{"REDLOCK_NODES=" + strings.Join(urlsOf(servers), ","), "REDLOCK_MAX_TTL=10m", "REDLOCK_NODE_TIMEOUT=2s"}
	waiters := []*process{startEnv(t, env, "lead", "n", "true"), startEnv(t, env, "run", "n", "true"), startEnv(t, env, "acquire", "n")}
	for _, p := range waiters {
		p.AwaitStderr("redlock init")
		p.Signal(syscall.SIGSTOP) // so that another client gets the lock
	}
	runEnv(t, env, "init", "--force").mustSucceed(t)
	runEnv(t, env, "acquire", "--ttl", "10m", "n").mustSucceed(t)
	for _, p := range waiters {
		p.Signal(syscall.SIGCONT)
		p.AwaitStderr("is held by")
	}
	must(t, errors.Join(servers[0].Kill(), servers[0].Restart(t.Context())))
	for _, p := range waiters {
		p.AwaitStderr("may have forgotten leases (node=" + servers[0].Addr() + `/0 reason="restarted empty`)
	}
}

func TestTheAdviceToRunInitIsGivenOnce(t *testing.T) {
	t.Parallel()
	env := []string{"REDLOCK_NODES=" + startRedis(t, 1)[0].URL()}
	p := startEnv(t, env, "run", "--namespace", "it's", "--cluster", "a;b", "--wait", "1s", "n", "true")
	p.WantExit(69)
	if said := p.Stderr.String(); strings.Count(said, "redlock init") > 1 || strings.Count(said, "a;b") > 1 {
		t.Errorf("said %q, want redlock init and the cluster's name at most once each", said)
	}
}

func TestBestEffortPauseHasItsOwnMessage(t *testing.T) {
	t.Parallel()
	proxy := startProxy(t, startRedis(t, 1)[0].Addr())
	setDown := func(down bool) {
		if err := (faultproxy.Network{proxy}).SetDown(down); err != nil {
			t.Fatal(err)
		}
	}
	setDown(true)
	p := startEnv(t, []string{"REDLOCK_NODES=redis://" + proxy.Addr()}, "run", "--best-effort", "n", "true")
	p.AwaitStderr("Redis is unavailable")
	setDown(false)
	p.WantExit(0)
	if said := p.Stderr.String(); !strings.Contains(lastLine(said), "reclaim theirs") || strings.Contains(said, "quarantine") {
		t.Errorf("said %q, want it to end with the delay for reclaims, and not to mention a quarantine", said)
	}
}
