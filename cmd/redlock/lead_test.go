//go:build linux

package main

import (
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/internal/testutil/cliproc"
	"example.com/redlock/internal/testutil/testaid"
)

// electionConnectWait is the connect-wait of the candidates of an election.
const electionConnectWait = time.Second

// election is candidates for one name, each with its own route to the store.
type election struct {
	t       *testing.T
	store   testStore
	name    string
	journal journal
	// candidates has those that were not killed, by their owner label.
	candidates map[string]candidate
}

type candidate struct {
	*process
	t       *testing.T
	network faultproxy.Network
}

// join starts a candidate. Its service ignores TERM, and has a worker in a session of its own.
func (e *election) join(owner string) {
	route, network := e.store.behindProxies(e.t)
	p := startEnv(e.t, append(route.env(), e.journal.env()), "lead", "--json", "--ttl", shortTTL, "--owner", owner,
		"--connect-wait", electionConnectWait.String(), e.name, "-c", recordStart+`trap "" TERM; setsid sleep 1000 & wait`)
	e.candidates[owner] = candidate{p, e.t, network}
}

// awaitLeaderAfter returns the latest leader, once the number of terms exceeds terms and all other candidates, except
// those in absent, name that leader.
func (e *election) awaitLeaderAfter(terms int, absent ...string) (leader string) {
	e.t.Helper()
	await.True(e.t, 2*patience, "one candidate leads, and the others name it", func() bool {
		entries := e.journal.entries(e.t)
		if len(entries) <= terms {
			return false
		}
		leader = entries[len(entries)-1].owner
		for owner, c := range e.candidates {
			follows := owner != leader && !slices.Contains(absent, owner)
			if follows && lastSeenLeader(c.process) != leader {
				return false
			}
		}
		return true
	})
	return leader
}

func (e *election) terms() int { return len(e.journal.entries(e.t)) }

// lastSeenLeader returns the owner that the process has last said it waits for.
func lastSeenLeader(p *process) (owner string) {
	for _, e := range p.Events() {
		if e.Event == "waiting" || e.Event == "leading" {
			owner = e.Owner
		}
	}
	return owner
}

// countEvents returns how many events of a kind there were.
func countEvents(p *process, kind string) int {
	return len(slices.DeleteFunc(p.Events(), func(e cliproc.Event) bool { return e.Event != kind }))
}

func (c candidate) setDown(down bool) {
	c.t.Helper()
	if err := c.network.SetDown(down); err != nil {
		c.t.Fatal(err)
	}
}

func TestOneLeaderOnEveryStore(t *testing.T) {
	testaid.Nightly(t, "five candidates on each store wait out four leases and an outage")
	t.Parallel()
	for _, kind := range allStores {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			newStore(t, kind).hasOneLeader(t)
		})
	}
}

// hasOneLeader kills leaders, cuts one off, and then cuts all off. The journal finds two that overlap.
func (s testStore) hasOneLeader(t *testing.T) {
	e := &election{t, s, lockName(t), journal(t.TempDir()), map[string]candidate{}}
	for _, owner := range []string{"a", "b", "c", "d", "e"} {
		e.join(owner)
	}
	leader := e.awaitLeaderAfter(0)
	for range 2 {
		terms := e.terms()
		e.candidates[leader].Signal(syscall.SIGKILL)
		delete(e.candidates, leader)
		leader = e.awaitLeaderAfter(terms)
	}

	terms := e.terms()
	cutOff := e.candidates[leader]
	cutOff.setDown(true)
	e.awaitLeaderAfter(terms, leader)
	cutOff.setDown(false)
	e.awaitLeaderAfter(terms)

	terms = e.terms()
	e.outage()
	e.awaitLeaderAfter(terms)
	for owner, c := range e.candidates {
		if c.Ended() {
			t.Errorf("the candidate %s has exited, want it to keep running", owner)
		}
	}
}

// outage cuts all candidates off, for three times their connect-wait at least, and until each has given up a campaign.
func (e *election) outage() {
	before := map[string]int{}
	for owner, c := range e.candidates {
		before[owner] = countEvents(c.process, "retrying")
		c.setDown(true)
	}
	began := time.Now()
	for owner, c := range e.candidates {
		await.True(e.t, patience, owner+" says that it tries again", func() bool {
			return countEvents(c.process, "retrying") > before[owner] && time.Since(began) > 3*electionConnectWait
		})
	}
	for _, c := range e.candidates {
		c.setDown(false)
	}
}

// Many campaigns fail in an outage, and the log has one line about them.
func TestLeadBeginsInAnOutage(t *testing.T) {
	t.Parallel()
	net := newPartition(t)
	net.cut(3)
	p := start(t, net.victim("lead", "--json", "--connect-wait", "100ms", "n", "sh", "-c", "exit 3")...)
	first := p.AwaitEvent("retrying")
	await.True(t, patience, "several campaigns have failed", func() bool { return time.Since(first.Time) > 3*time.Second })
	if countEvents(p, "retrying") != 1 || countEvents(p, "waiting") > 1 {
		t.Errorf("got %d retrying and %d waiting events, want 1 and at most 1", countEvents(p, "retrying"), countEvents(p, "waiting"))
	}
	net.cut(0)
	p.WantExit(3)
}

func TestLeadExitsWithItsCommand(t *testing.T) {
	t.Parallel()
	name := lockName(t)
	run(t, "lead", name, "--", "echo", "once").want(t, 0, "once\n")
	run(t, "lead", name, "-c", "echo $REDLOCK_KEY; exit 79").want(t, 79, name+"\n")
	run(t, "lead", name, "-c", "kill -9 $$").want(t, 137, "")
	run(t, "lead", "--wait-all", name, "-c", "(sleep 0.1; echo late) & exit 4").want(t, 4, "late\n")
	run(t, "status", "-q", "--free", name).want(t, 0, "")
	runEnv(t, []string{"REDLOCK_NODES="}, "lead", "--demo", name, "echo", "demo").want(t, 0, "demo\n")
}

// The worker ignores TERM, so only KILL at the end of the grace stops it. The next leader looks for it.
func TestLeadStopsWhatItsCommandLeavesBeforeTheNextLeads(t *testing.T) {
	t.Parallel()
	for code, sig := range []syscall.Signal{syscall.SIGUSR1, syscall.SIGUSR2, syscall.SIGINT} {
		t.Run(sig.String(), func(t *testing.T) {
			t.Parallel()
			name := lockName(t)
			p := start(t, "lead", "--json", "--grace", "0.2", name, "-c", `trap "exit 0" USR1; trap "exit 1" USR2; trap "exit 2" INT
				setsid sh -c 'trap "" TERM; echo $$; exec sleep 60' & wait`)
			next := start(t, "lead", "--json", name, "test", "!", "-e", "/proc/"+p.Line())
			next.AwaitEvent("waiting")
			p.Signal(sig)
			next.WantExit(0)
			p.AwaitEvent("stopping")
			p.WantExit(code)
		})
	}
}

func TestKillModeMixedKillsTheWorkersWithoutTERM(t *testing.T) {
	t.Parallel()
	for _, subcommand := range []string{"lead", "run"} {
		p := start(t, subcommand, "--kill-mode", "mixed", lockName(t), "-c",
			`trap "exit 3" INT; sh -c 'trap "echo TERM" TERM; sleep 60 & echo $$; wait' & wait`)
		worker := number(t, p.Line())
		p.Signal(syscall.SIGINT)
		p.WantExit(3)
		wantDead(t, worker)
		if out := p.Rest(); out != "" {
			t.Errorf("under %s the worker printed %q, want nothing", subcommand, out)
		}
		runInProcess(t, "", subcommand, "--kill-mode", "process", "n", "true").want(t, 64, "")
		runInProcess(t, "", subcommand, "--kill-mode", "mixed", "--wait-all", "n", "true").want(t, 64, "")
	}
}

func TestCandidatesThatHaveWorkedOutlastARefusedLogin(t *testing.T) {
	t.Parallel()
	server := ownServers(t, 1)[0]
	addUser := func() { redisDo(t, server, "ACL", "SETUSER", "app", "on", ">secret", "~*", "&*", "+@all") }
	addUser()
	env := []string{"REDLOCK_NODES=" + strings.Replace(server, "//", "//app:secret@", 1)}
	runEnv(t, env, "init", "--force").mustSucceed(t)
	leader := startEnv(t, env, "lead", "--json", "--ttl", shortTTL, "n", "sleep", "1000")
	leader.AwaitEvent("leading")
	standby := startEnv(t, env, "lead", "--json", "--ttl", shortTTL, "n", "sleep", "1000")
	standby.AwaitEvent("waiting")

	redisDo(t, server, "ACL", "DELUSER", "app")
	runEnv(t, env, "lead", "n", "true").want(t, 77, "")
	for _, p := range []*process{leader, standby} {
		p.AwaitEvent("retrying")
		p.AwaitStderr("not permitted")
	}
	addUser()
	await.True(t, patience, "one leads again", func() bool {
		return countEvents(leader, "leading")+countEvents(standby, "leading") > 1
	})
	if leader.Ended() || standby.Ended() {
		t.Error("a candidate has left")
	}
}

// The command's end cancels the campaign, which is no part of the warning.
func TestLeadWarnsOfAReleaseThatFails(t *testing.T) {
	t.Parallel()
	net := newPartition(t)
	p := start(t, net.victim("lead", "n", "-c", "echo; exec sleep 1000")...)
	p.Line()
	net.cut(3)
	p.Signal(syscall.SIGTERM)
	p.WantExit(143)
	p.AwaitStderr(`redlock: release (name=n error="release n: no quorum`)
}

func TestLeadExitsIfNoRetryHelps(t *testing.T) {
	t.Parallel()
	name := lockName(t)
	script := t.TempDir() + "/job"
	if err := writeProgram(script, []byte("#!/no/such/shell\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	run(t, "lead", name, "no-such-command").want(t, 127, "")
	run(t, "lead", name, script).want(t, 127, "")
	run(t, "lead", "--quorum", "5", name, "true").want(t, 78, "")
	run(t, "lead", "--ttl", "1h", name, "true").want(t, 64, "")
	run(t, "run", name, binary, "lead", name, "true").want(t, 64, "")
	for _, flag := range []string{"-n", "-w1", "-s", "-E1", "--min-hold=1", "--max-hold=1", "--if-held=skip", "--grace=1m"} {
		run(t, "lead", flag, name, "true").want(t, 64, "")
	}
}

func TestBreakChangesTheLeader(t *testing.T) {
	t.Parallel()
	name := lockName(t)
	ann := start(t, "lead", "--ttl", shortTTL, "--owner", "ann", name, "-c", "echo $$; exec sleep 1000")
	service := number(t, ann.Line())
	bob := start(t, "lead", "--owner", "bob", name, "-c", "echo; exec sleep 1000")
	bob.AwaitStderr(`is held by "ann"`)
	awaitByCommand(t, "bob is queued", func() bool { return strings.Contains(run(t, "status", name).stdout, "in line") })
	run(t, "break", name).mustSucceed(t)
	bob.Line()
	wantDead(t, service)
	for _, text := range []string{"redlock: leading", "redlock: lost", `is held by "bob"`} {
		ann.AwaitStderr(text)
	}
	bob.Signal(syscall.SIGTERM)
	bob.WantExit(143)
	ann.Line()
}

// Package supervise tests that no descriptor and no goroutine is left either.
func TestATermLeavesNoProcessAndTheNextHasANewToken(t *testing.T) {
	t.Parallel()
	name := lockName(t)
	p := start(t, "lead", "--ttl", shortTTL, name, "-c", `setsid sleep 1000 & echo $! $PPID $REDLOCK_FENCE; wait`)
	var last []string
	for range 4 {
		now := strings.Fields(p.Line())
		if last != nil {
			wantDead(t, number(t, last[0]))
			await.True(t, patience, "the last guardian is reaped", func() bool { return procStat(number(t, last[1])) == "" })
			if number(t, now[2]) <= number(t, last[2]) {
				t.Errorf("token %s follows %s, want a higher one", now[2], last[2])
			}
		}
		last = now
		run(t, "break", name).mustSucceed(t)
	}
}

func TestLeadPassesReloadsToTheCommandAlone(t *testing.T) {
	t.Parallel()
	name := lockName(t)
	holder := startHolder(t, name)
	p := start(t, "lead", "--json", name, "sh", "-c", reloadingDaemon)
	p.AwaitEvent("waiting")
	// These neither end the standby, nor are they saved up for its command.
	for _, sig := range reloads {
		p.Signal(sig)
	}
	awaitByCommand(t, "it is queued", func() bool { return strings.Contains(run(t, "status", name).stdout, "in line") })
	holder.Signal(syscall.SIGTERM)
	wantReloadsToSpareTheWorker(t, p)
}

func TestASignalEndsAStandby(t *testing.T) {
	t.Parallel()
	name := lockName(t)
	startHolder(t, name)
	for _, sig := range []syscall.Signal{syscall.SIGTERM, syscall.SIGINT} {
		p := start(t, "lead", "--json", name, "true")
		p.AwaitEvent("waiting")
		p.Signal(sig)
		p.WantExit(128 + int(sig))
	}
	if out := run(t, "status", name).stdout; strings.Contains(out, "in line") {
		t.Errorf("status printed %q, want an empty queue", out)
	}
}

func TestTermEndsTheCampaignThoughTheLeaseIsLost(t *testing.T) {
	t.Parallel()
	name := lockName(t)
	p := start(t, "lead", "--json", "--ttl", shortTTL, name, "-c", `trap "" TERM; echo; exec sleep 1000`)
	p.Line()
	p.Signal(syscall.SIGTERM)
	p.AwaitEvent("ending")
	run(t, "break", name).mustSucceed(t)
	p.WantExit(143)
	if out := p.Rest(); out != "" {
		t.Errorf("it has led again: %q", out)
	}
}

func TestLeadStartsNothingBesideASurvivor(t *testing.T) {
	testaid.Nightly(t, "it waits out the time that KILL may take")
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("only root can give redlock another user than its command")
	}
	name := lockName(t)
	p, _, _ := startRootWorker(t, "lead", "--json", "--ttl", shortTTL, name)
	run(t, "break", name).mustSucceed(t)
	p.WantExit(79)
	if n := countEvents(p, "leading"); n != 1 {
		t.Errorf("it led for %d terms, want 1", n)
	}
}

func TestEachTermHasTheTerminal(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	name := lockName(t)
	sh.send(`"$R" lead --ttl ` + shortTTL + " " + name + " " + echoed + "\n")
	sh.expect("pid<$$>")
	sh.send("one\n")
	sh.expect("[one]")
	run(t, "break", name).mustSucceed(t)
	sh.expect("redlock: leading")
	sh.send("two\n")
	sh.expect("[two]")
	sh.send(ctrlC)
	sh.expect("ready> ")
	sh.send("echo code=$?\n")
	sh.expect("code=130\r\n")
}
