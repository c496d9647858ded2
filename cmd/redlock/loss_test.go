//go:build linux

package main

import (
	"bufio"
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/internal/testutil/testaid"
)

// partition is three servers, and a route to them that can be cut for one client.
type partition struct {
	t       *testing.T
	direct  []string
	proxies []*faultproxy.Proxy
}

func newPartition(t *testing.T) *partition {
	t.Helper()
	p := &partition{t: t}
	for _, s := range startRedis(t, 3) {
		p.direct = append(p.direct, s.URL())
		p.proxies = append(p.proxies, startProxy(t, s.Addr()))
	}
	run(t, p.rival("init", "--force")...).mustSucceed(t)
	return p
}

// The two routes lead to the same nodes, which is what --cluster is for.

func (p *partition) victim(args ...string) []string {
	var urls []string
	for _, proxy := range p.proxies {
		urls = append(urls, proxy.URL())
	}
	return append([]string{"--cluster", "c", "--nodes", strings.Join(urls, ",")}, args...)
}

func (p *partition) rival(args ...string) []string {
	return append([]string{"--cluster", "c", "--nodes", strings.Join(p.direct, ",")}, args...)
}

// cut makes n nodes unreachable for the victim. cut(0) restores them all.
func (p *partition) cut(n int) {
	for i, proxy := range p.proxies {
		mode := faultproxy.Pass
		if i < n {
			mode = faultproxy.Swallow
		}
		proxy.SetMode(faultproxy.ToServer, mode)
		proxy.SetMode(faultproxy.ToClient, mode)
	}
}

// beats is what the beat helper has written.
type beats struct {
	last, term time.Time
}

func readBeats(t *testing.T, path string) (b beats) {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for s := bufio.NewScanner(bytes.NewReader(text)); s.Scan(); {
		var kind string
		var ns int64
		if n, _ := fmt.Sscan(s.Text(), &kind, &ns); n != 2 {
			continue // killed while writing
		}
		if b.last = time.Unix(0, ns); kind == "term" {
			b.term = b.last
		}
	}
	return b
}

// Cut off from a majority, the command gets TERM and then KILL, and is gone before a rival has the
// lock. Package supervise checks the times of both signals under a fake clock.
// Faults: B123.
func TestPartitionStopsTheCommandInTime(t *testing.T) {
	t.Parallel()
	net := newPartition(t)
	file := filepath.Join(t.TempDir(), "beats")
	p := startEnv(t, []string{helperEnv + "=beat", "CLI_TEST_FILE=" + file, stallDrift},
		net.victim("run", "--json", "--ttl", "8", "--grace", "2", "n", os.Args[0])...)
	child := number(t, p.Line())
	rival := start(t, net.rival("run", "n", "date", "+%s%N")...)
	rival.AwaitStderr("waiting")

	net.cut(2)
	p.WantExit(79)
	wantDead(t, child)
	p.AwaitEvent("stopping")
	p.AwaitEvent("killed")
	rivalBegan := time.Unix(0, int64(number(t, rival.Line())))
	rival.WantExit(0)
	b := readBeats(t, file)
	if b.term.IsZero() {
		t.Error("the command got no TERM, want one before it is killed")
	}
	if !b.last.Before(rivalBegan) {
		t.Errorf("the command worked until %v, want it to stop before the rival began at %v", b.last, rivalBegan)
	}
}

// An outage that the lease survives must not disturb the command.
// Faults: B123.
func TestBriefOutagesDoNotDisturb(t *testing.T) {
	testaid.Nightly(t, "the outage must end in the two seconds before the command is stopped")
	t.Parallel()
	net := newPartition(t)
	file := filepath.Join(t.TempDir(), "end")
	p := startEnv(t, []string{helperEnv + "=until", "CLI_TEST_FILE=" + file, "REDLOCK_NODE_TIMEOUT=500ms"},
		net.victim("run", "--json", "--ttl", "6", "n", os.Args[0])...)
	p.Line()
	said := func(what string) int { return strings.Count(p.Stderr.String(), `"event":"`+what+`"`) }
	const down, up = "node does not answer", "node answers again"
	for _, silent := range []int{1, 3} { // a minority, for as long as it likes; then all, for as long as it takes to notice
		wasDown, wasUp := said(down), said(up)
		net.cut(silent)
		await.True(t, patience, "it notices", func() bool { return said(down) >= wasDown+silent })
		net.cut(0)
		await.True(t, patience, "it recovers", func() bool { return said(up) >= wasUp+silent })
	}
	touch(t, file)
	p.WantExit(5)
	if e, bad := p.Event("stopping"); bad {
		t.Errorf("got the event %+v, want the command to run undisturbed", e)
	}
}

// The command's subprocesses are stopped too. A normal break leaves time for TERM, and a group that exits on TERM
// gets no KILL. break --now leaves time only for KILL.
// Faults: B120.
func TestGrandchildrenAreKilledOnLoss(t *testing.T) {
	t.Parallel()
	const heeding = "sleep 1000 & echo $!; wait"
	const ignoring = `sh -c 'trap "" TERM; echo $$; exec sleep 1000' & wait`
	for _, c := range []struct {
		name, script string
		flags        []string
		killed       bool
	}{
		{"heeding TERM", heeding, nil, false},
		{"ignoring TERM", ignoring, nil, true},
		{"orphaned", "trap 'exit 0' TERM; " + ignoring, nil, true},
		{"without TERM", heeding, []string{"--now"}, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			lock := lockName(t)
			p := start(t, "run", "--json", "--ttl", "6", "--grace", "2", lock, "sh", "-c", c.script)
			grandchild := number(t, p.Line())
			run(t, append([]string{"break", lock}, c.flags...)...).mustSucceed(t)
			p.WantExit(79)
			wantDead(t, grandchild)
			if _, killed := p.Event("killed"); killed != c.killed {
				t.Errorf("killed: %v, want %v", killed, c.killed)
			}
		})
	}
}

func TestBreakStopsTheCommand(t *testing.T) {
	t.Parallel()
	lock := lockName(t)
	p := start(t, "run", "--json", "--ttl", "6", "--grace", "2", lock, "sh", "-c", "trap 'echo told; exit 0' TERM; echo; while :; do sleep 0.05; done")
	p.Line()
	run(t, "break", lock).mustSucceed(t)
	if got := p.Line(); got != "told" {
		t.Errorf("the command printed %q, want told, which it prints on TERM", got)
	}
	p.WantExit(79) // whatever the command returned
	if _, killed := p.Event("killed"); killed {
		t.Error("killed, although it had ended at TERM")
	}
	run(t, "run", "-w", "15", lock, "true").want(t, 0, "")
}

func TestMaxHold(t *testing.T) {
	t.Parallel()
	lock := lockName(t)
	begin := time.Now()
	p := start(t, "run", "--json", "--ttl", shortTTL, "--max-hold", "2", lock, "sh", "-c", "trap '' TERM; exec sleep 1000")
	p.WantExit(124)
	// TERM at 2 s, KILL after a sixth of the TTL.
	if took := p.AwaitEvent("killed").Time.Sub(begin); took < 2600*time.Millisecond {
		t.Errorf("the command was killed after %v, want at least 2.6 s", took)
	}
	run(t, "run", "-n", lock, "true").want(t, 0, "")
}

// A redlock that slept past the end of its lease kills at once.
func TestWrapperStoppedPastItsLease(t *testing.T) {
	t.Parallel()
	lock := lockName(t)
	p := start(t, "run", "--json", "--ttl", shortTTL, lock, "sh", "-c", "trap '' TERM; echo $$; while :; do sleep 0.05; done")
	child := number(t, p.Line())
	p.Signal(syscall.SIGSTOP)
	run(t, "run", lock, "true").want(t, 0, "")
	p.Signal(syscall.SIGCONT)
	p.WantExit(79)
	wantDead(t, child)
	if said := p.Stderr.String(); !strings.Contains(said, "the process was suspended for at least ") {
		t.Errorf("the error does not name the suspension:\n%s", said)
	}
	if e, _ := p.Event("stopping"); e.GraceMS != 0 || e.RemainingMS != 0 {
		t.Errorf("got a grace of %d ms and %d ms left, want 0 for both, because the lease has expired", e.GraceMS, e.RemainingMS)
	}
}

// The command was never disturbed, so a loss that only the release finds must not invite a retry.
func TestLossFoundByTheReleaseIsAWarning(t *testing.T) {
	t.Parallel()
	for _, line := range []string{
		"run", "run --slots 2", "run --min-hold 20s", "run --min-hold 0.001", "run --every 1h", "lead",
		"run -s --min-hold 2", // redlock enforces this hold itself
	} {
		t.Run(line, func(t *testing.T) {
			t.Parallel()
			for _, code := range []int{0, 3} {
				script := fmt.Sprintf(`%s break -q --now "$REDLOCK_KEY" >/dev/null; exit %d`, binary, code)
				run(t, append(strings.Fields(line), "-q", lockName(t), "-c", script)...).check(t, code, onStderr.hasTimes(1, "redlock: lost"))
			}
		})
	}
}

// Both a renewal and the release find the loss of a hold that redlock enforces itself.
func TestLossDuringAMinHoldIsLoggedOnce(t *testing.T) {
	t.Parallel()
	lock := lockName(t)
	p := start(t, "run", "--json", "-s", "--min-hold", "1h", "--ttl", shortTTL, lock, "true")
	p.AwaitEvent("ended")
	run(t, "break", "--now", lock).mustSucceed(t)
	resultOf(p).check(t, 0, onStderr.hasTimes(1, `"event":"lost"`))
}

// The work ends in time, but redlock hears of that only when the lease has expired.
func TestLossAfterTheCommandIsAWarning(t *testing.T) {
	t.Parallel()
	for name, script := range map[string]string{
		"alone":                          "exec WORKER",
		"beside a daemon":                "setsid -f sleep 60 >&- 2>&-; exec WORKER",
		"background job beside a daemon": "setsid -f sleep 60 >&- 2>&-; WORKER & exit 5",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			lock := lockName(t)
			p, _, end := startWorker(t, script, "run", "--json", "--ttl", shortTTL, lock)
			p.AwaitEvent("started")
			p.Signal(syscall.SIGSTOP)
			touch(t, end)
			run(t, "run", lock, "true").want(t, 0, "")
			p.Signal(syscall.SIGCONT)
			p.WantExit(5)
			p.AwaitEvent("lost")
		})
	}
}

// Only daemons are left once the guardian has killed the work, which must not make that work look finished.
func TestKilledWorkBesideADaemonIsALoss(t *testing.T) {
	t.Parallel()
	lock := lockName(t)
	p, worker, _ := startWorker(t, "setsid -f sleep 60 >&- 2>&-; WORKER &", "run", "--json", "--ttl", shortTTL, lock)
	p.AwaitEvent("background")
	p.Signal(syscall.SIGSTOP)
	run(t, "run", lock, "true").want(t, 0, "")
	p.Signal(syscall.SIGCONT)
	p.WantExit(79)
	wantDead(t, worker)
}
