//go:build linux

package main

import (
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/redlock/internal/testutil/cliproc"
	"example.com/redlock/testkit/await"
)

// Ten hosts start a job in one period while one of three nodes is down. Package every plays many
// periods under a fake clock.
func TestAPeriodRunsOnce(t *testing.T) {
	t.Parallel()
	servers, env := startDeclared(t)
	must(t, servers[0].Stop())
	var hosts []*process
	for range 10 {
		hosts = append(hosts, startEnv(t, env, "run", "--every", "24h", "nightly", "echo", "ran"))
	}
	wantOneRun(t, hosts)
}

func TestTheNextPeriodRunsAgain(t *testing.T) {
	t.Parallel()
	const period = 3 * time.Second
	job := []string{"run", "--every", period.String(), lockName(t), "echo", "ran"}
	begin := time.Now()
	run(t, job...).want(t, 0, "ran\n")
	awaitByCommand(t, "the job runs again", func() bool { return run(t, job...).stdout == "ran\n" })
	if took := time.Since(begin); took < period/3 {
		t.Errorf("it ran again after %v", took)
	}
}

// wantOneRun checks that one host has printed "ran", and that the others have left in silence.
func wantOneRun(t *testing.T, hosts []*process) {
	t.Helper()
	ran := 0
	for _, p := range hosts {
		switch r := (result{p.Wait(), p.Rest(), p.Stderr.String()}); {
		case r.code == 0 && r.stdout == "ran\n":
			ran++
		case r != result{}:
			t.Errorf("a host that skips: %+v", r)
		}
	}
	if ran != 1 {
		t.Errorf("%d runs in one period", ran)
	}
}

// The nodes do not answer at first, and then all hosts compete. Both would be worth a line without --every.
func TestHostsThatSkipAreSilentAfterAWait(t *testing.T) {
	t.Parallel()
	net := newPartition(t)
	net.cut(3)
	var hosts []*process
	for range 4 {
		hosts = append(hosts, start(t, net.victim("run", "--connect-wait", "1m", "--every", "24h", "nightly", "echo", "ran")...))
	}
	await.True(t, patience, "hosts try again", func() bool { return int(net.proxies[0].Stats().Accepted) >= 2*len(hosts) })
	net.cut(0)
	wantOneRun(t, hosts)
}

func TestAPeriodIsUsedUp(t *testing.T) {
	t.Parallel()
	name := lockName(t)
	run(t, "run", "--every", "24h", name, "sh", "-c", "echo ran; exit 3").want(t, 3, "ran\n")
	if r := run(t, "run", "-n", "--if-held", "skip", "--every", "24h", name, "echo", "ran"); r != (result{}) {
		t.Error(r)
	}
	start(t, "run", "--json", "--every", "24h", name, "true").AwaitEvent("skipped")
	run(t, "break", name).mustSucceed(t)
	run(t, "run", "--every", "24h", name, "echo", "ran").want(t, 0, "ran\n")
}

func TestWhatFreesAPeriod(t *testing.T) {
	t.Parallel()
	script := t.TempDir() + "/job"
	if err := writeProgram(script, []byte("#!/no/such/shell\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		args string
		code int
		next string
	}{
		{"NAME " + script, 127, "ran\n"},
		{"--max-hold 0.1 NAME sleep 1000", 124, ""},
		{"--retry-failed NAME true", 0, ""},
		{"--retry-failed NAME false", 1, "ran\n"},
		{"--retry-failed --max-hold 0.1 NAME sleep 1000", 124, "ran\n"},
	} {
		name := lockName(t)
		run(t, strings.Fields("run --every 24h "+strings.Replace(c.args, "NAME", name, 1))...).want(t, c.code, "")
		if r := run(t, "run", "--every", "24h", name, "echo", "ran"); r != (result{stdout: c.next}) {
			t.Errorf("after %s: %+v", c.args, r)
		}
	}

	name := lockName(t)
	p := startHolder(t, "--every", "24h", "--retry-failed", name)
	run(t, "run", "--every", "24h", name, "echo", "ran").want(t, 0, "")
	p.Signal(syscall.SIGTERM)
	p.WantExit(143)
	run(t, "run", "--every", "24h", name, "echo", "ran").want(t, 0, "ran\n")
}

func TestRetryFailedFreesThePeriodOfALostLease(t *testing.T) {
	t.Parallel()
	name := lockName(t)
	p := startHolder(t, "--every", "24h", "--retry-failed", "--ttl", shortTTL, name)
	p.Signal(syscall.SIGSTOP)
	awaitByCommand(t, "the lease is over", func() bool { return strings.Contains(run(t, "status", name).stdout, "kept until") })
	p.Signal(syscall.SIGCONT)
	p.WantExit(79)
	run(t, "run", "--every", "24h", name, "echo", "ran").want(t, 0, "ran\n")
}

func TestBadSlotsAndPeriodsAreRefusedBeforeAnyIO(t *testing.T) {
	t.Parallel()
	proxy := startProxy(t, cliproc.Serve(t, func(net.Conn) {}))
	for args, says := range map[string]string{
		"run --slots 0 n true":                      "not 1 to 256",
		"run --slots -1 n true":                     "not 1 to 256",
		"run --slots 257 n true":                    "not 1 to 256",
		"run --slots few n true":                    "not a whole number",
		"run --slots 2 LONG true":                   "not 1 to 500",
		"run --slots 2 -s n true":                   "contradict",
		"run --slots 2 --min-hold 1 n true":         "contradict",
		"run --slots 2 --every 1h n true":           "contradict",
		"status --slots 0 n":                        "not 1 to 256",
		"status --slots 2 LONG":                     "not 1 to 500",
		"status --slots 2":                          "needs a NAME",
		"run --every 0 n true":                      "at least 1s",
		"run --every 999ms n true":                  "at least 1s",
		"run --every -1h n true":                    "not a duration",
		"run --every 1d n true":                     "write 24h",
		"run --every 1h -w 1 n true":                "contradict",
		"run --every 1h -s n true":                  "contradict",
		"run --every 1h -E 1 n true":                "contradict",
		"run --every 1h --min-hold 1 n true":        "contradict",
		"run --every 1h --if-held fail n true":      "contradict",
		"run --retry-failed n true":                 "needs --every",
		"run --every 1h --plain-keys n true":        "keep no names",
		"run --every 1h --nodes zk://HOST/b n true": "keep no names",
	} {
		line := strings.NewReplacer("HOST", proxy.Addr(), "LONG", strings.Repeat("n", 501)).Replace(args)
		r := runEnv(t, []string{"REDLOCK_NODES=" + proxy.URL()}, strings.Fields(line)...)
		if r.code != 64 || !strings.Contains(r.stderr, says) {
			t.Errorf("%s: %+v", args, r)
		}
	}
	if n := proxy.Stats().Accepted; n != 0 {
		t.Errorf("%d connections", n)
	}
}
