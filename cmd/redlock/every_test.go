//go:build linux

package main

import (
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testutil/testaid"
)

// Ten hosts start a job in one period while one of three nodes is down. Package every plays many
// periods under a fake clock.
func TestAPeriodRunsOnce(t *testing.T) {
	t.Parallel()
	servers, env := startInitialised(t)
	must(t, servers[0].Stop())
	var hosts []*process
	for range 10 {
		hosts = append(hosts, startEnv(t, env, "run", yearly(), "nightly", "echo", "ran"))
	}
	wantOneRun(t, hosts)
}

func TestTheNextPeriodRunsAgain(t *testing.T) {
	t.Parallel()
	job := []string{"run", "--every", "3s", lockName(t), "echo", "ran"}
	for range 2 {
		awaitByCommand(t, "the job runs", func() bool { return run(t, job...).stdout == "ran\n" })
	}
}

// wantOneRun checks that one host has printed "ran", and that the others have exited silently.
func wantOneRun(t *testing.T, hosts []*process) {
	t.Helper()
	ran := 0
	for _, p := range hosts {
		switch r := resultOf(p); {
		case r.code == 0 && r.stdout == "ran\n":
			ran++
		default:
			r.given("a host that skips").check(t, 0, onStdout.is(""), onStderr.is(""))
		}
	}
	if ran != 1 {
		t.Errorf("the job ran %d times in one period, want once", ran)
	}
}

// The nodes do not answer at first, and then all hosts compete. Both would be worth a line without --every.
func TestHostsThatSkipAreSilentAfterAWait(t *testing.T) {
	t.Parallel()
	net := newPartition(t)
	net.cut(3)
	var hosts []*process
	for range 4 {
		hosts = append(hosts, start(t, net.victim("run", "--connect-wait", "1m", yearly(), "nightly", "echo", "ran")...))
	}
	await.True(t, patience, "hosts try again", func() bool { return int(net.proxies[0].Stats().Accepted) >= 2*len(hosts) })
	net.cut(0)
	wantOneRun(t, hosts)
}

func TestAPeriodIsUsedUp(t *testing.T) {
	t.Parallel()
	name := lockName(t)
	run(t, "run", yearly(), name, "echo", "ran").want(t, 0, "ran\n")
	run(t, "run", "-n", "--if-held", "skip", yearly(), name, "echo", "ran").check(t, 0, onStdout.is(""), onStderr.is(""))
	start(t, "run", "--json", yearly(), name, "true").AwaitEvent("skipped")
	run(t, "break", name).mustSucceed(t)
	run(t, "run", yearly(), name, "echo", "ran").want(t, 0, "ran\n")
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
		// next and nextCode are the output and the exit code of the next start.
		next     string
		nextCode int
	}{
		{"NAME " + script, 127, "ran\n", 0},
		{"--max-hold 0.1 NAME sleep 1000", 124, "", 75},
		{"--retry-failed NAME true", 0, "", 0},
		{"--retry-failed NAME false", 1, "ran\n", 0},
		{"--retry-failed --max-hold 0.1 NAME sleep 1000", 124, "ran\n", 0},
	} {
		name := lockName(t)
		run(t, append([]string{"run", yearly()}, strings.Fields(strings.Replace(c.args, "NAME", name, 1))...)...).want(t, c.code, "")
		run(t, "run", yearly(), name, "echo", "ran").given("after "+c.args).check(t, c.nextCode, onStdout.is(c.next), onStderr.hasIf(c.nextCode != 0, "redlock"))
	}

	name := lockName(t)
	p := startHolder(t, yearly(), "--retry-failed", "--ttl", sessionTTL, name)
	run(t, "run", yearly(), name, "echo", "ran").want(t, 0, "")
	p.Signal(syscall.SIGTERM)
	p.WantExit(143)
	run(t, "run", yearly(), name, "echo", "ran").want(t, 0, "ran\n")
}

func TestRetryFailedFreesThePeriodOfALostLease(t *testing.T) {
	t.Parallel()
	name := lockName(t)
	p := startHolder(t, yearly(), "--retry-failed", "--ttl", shortTTL, name)
	p.Signal(syscall.SIGSTOP)
	awaitByCommand(t, "the lease is over", func() bool { return strings.Contains(run(t, "status", name).stdout, "free") })
	p.Signal(syscall.SIGCONT)
	p.WantExit(79)
	run(t, "run", yearly(), name, "echo", "ran").want(t, 0, "ran\n")
}

// farSchedule ticks once a year, in about six months, so that a test stays within one period.
func farSchedule() string {
	return fmt.Sprintf("CRON_TZ=UTC 0 0 1 %d *", time.Now().AddDate(0, 6, 0).Month())
}

// yearly is the flag for farSchedule.
func yearly() string { return "--schedule=" + farSchedule() }

func TestAKilledJobIsRetried(t *testing.T) {
	t.Parallel()
	newStore(t, "redis").retriesAKilledJob(t)
}

// retriesAKilledJob uses the flags of the recipe for Kubernetes Jobs. The retries arrive while the lease of the
// killed run still stands.
func (s testStore) retriesAKilledJob(t *testing.T) {
	recipe := regexp.MustCompile(`command: \[redlock, run, (.*), nightly, --,`).FindStringSubmatch(recipeBlocks(t, "A Kubernetes Job that is retried", "yaml"))
	name := lockName(t)
	flags := append(strings.Split(recipe[1], ", "), "--schedule", farSchedule(), "--ttl", sessionTTL, name)
	first, _ := s.hold(t, flags...)
	first.Signal(syscall.SIGKILL)
	var retries []*process
	for range 3 {
		retries = append(retries, s.start(t, slices.Concat([]string{"run"}, flags, []string{"echo", "ran"})...))
	}
	wantOneRun(t, retries)
	if st, err := s.open(t).Inspect(t.Context(), name); err != nil || !st.Kept || st.Remaining < 100*24*time.Hour {
		t.Errorf("the name is not kept until the next tick: %+v, %v", st, err)
	}
}

func TestAWaitWithoutAnOutcomeFails(t *testing.T) {
	t.Parallel()
	name := lockName(t)
	startHolder(t, yearly(), "--retry-failed", name)
	run(t, "run", yearly(), "--retry-failed", "-w", "0.1", name, "true").check(t, 75, onStderr.has("still running"))
}

func TestAnOverdueRunIsReported(t *testing.T) {
	t.Parallel()
	name := lockName(t)
	startHolder(t, "--every", "1s", "--ttl", "30", "--owner", "ann", name)
	schedule := "--schedule=* * * * * *"
	for _, c := range []struct {
		flags []string
		code  int
	}{
		{[]string{schedule}, 75},
		{[]string{schedule, "-E9"}, 9},
		{[]string{schedule, "-E0"}, 75},
		{[]string{schedule, "--if-held=skip"}, 75},
		{[]string{"--every=1s", "-q"}, 75},
		{[]string{"--every=1s", "-E9"}, 9},
	} {
		var r result
		awaitByCommand(t, "the run is overdue", func() bool {
			r = run(t, slices.Concat([]string{"run"}, c.flags, []string{name, "echo", "ran"})...)
			return strings.Contains(r.stderr, "is overdue")
		})
		r.check(t, c.code, onStdout.is(""), onStderr.matches(regexp.MustCompile(`"ann" took the lock \w+s ago`)))
	}
	event := regexp.MustCompile(`"event":"overdue",.*"owner":"ann","since":".+","age_ms":\d+`)
	awaitByCommand(t, "the event", func() bool { return event.MatchString(run(t, "run", "--json", schedule, name, "true").stderr) })
}

func TestTheDefaultTTLStaysBelowThePeriod(t *testing.T) {
	t.Parallel()
	for flags, ttl := range map[string]string{"--every 20s": "10000", "--every 1h": "30000", "--every 20s --ttl 25": "25000", "--every 20s --grace 5": "15000"} {
		run(t, strings.Fields("run --json "+flags+" "+lockName(t)+" true")...).check(t, anyCode, onStderr.has(`"ttl_ms":`+ttl+","))
	}
}

func TestASmallPeriodWithoutAUnitGetsAWarning(t *testing.T) {
	t.Parallel()
	for period, warns := range map[string]bool{"24": true, "24s": false, "3600": false} {
		run(t, "run", "--every", period, lockName(t), "true").check(t, 0, onStderr.hasIf(warns, "means seconds"))
	}
}

func TestBadSlotsAndPeriodsAreRefusedBeforeAnyIO(t *testing.T) {
	t.Parallel()
	proxy := startProxy(t, testaid.Serve(t, func(net.Conn) {}))
	for args, says := range map[string]string{
		"run --slots 0 n true":                              "must be from 1 to 256",
		"run --slots -1 n true":                             "must be from 1 to 256",
		"run --slots 257 n true":                            "must be from 1 to 256",
		"run --slots few n true":                            "must be an integer",
		"run --slots 2 LONG true":                           "must have 1 to 500",
		"run --slots 2 -s n true":                           "contradict",
		"run --slots 2 --min-hold 1 n true":                 "contradict",
		"run --slots 2 --every 1h n true":                   "contradict",
		"status --slots 0 n":                                "must be from 1 to 256",
		"status --slots 2 LONG":                             "must have 1 to 500",
		"status --slots 2":                                  "needs a NAME",
		"run --every 0 n true":                              "at least 1s",
		"run --every 999ms n true":                          "at least 1s",
		"run --every 24h n true":                            "--schedule 'CRON_TZ=Local 0 3 * * *'",
		"run --schedule @daily n true":                      "write 'CRON_TZ=Local @daily'",
		"run --every 1h LONG true":                          "must have 1 to 500",
		"run --every -1h n true":                            "not a duration",
		"run --every 1d n true":                             "--schedule 'CRON_TZ=Local 0 3 * * *'",
		"run --every 1h -w 1 n true":                        "contradict",
		"run --every 1h -s n true":                          "contradict",
		"run --every 1h --schedule TZ=UTC\t@daily n true":   "contradict",
		"run --schedule TZ=UTC\t@daily -w 1 n true":         "without --retry-failed",
		"run --schedule TZ=UTC\t@daily --slots 2 n true":    "contradict",
		"run --schedule TZ=UTC\t@daily --plain-keys n true": "need minimum holds",
		"run --schedule= n true":                            "5 fields",
		"run --schedule 0\t24\t*\t*\t* n true":              "the hour field",
		"run --every 1h --min-hold 1 n true":                "contradict",
		"run --every 1h --if-held fail n true":              "contradict",
		"run --retry-failed n true":                         "needs --every",
		"run --every 1h --plain-keys n true":                "need minimum holds",
		"run --every 1h --nodes zk://HOST/b n true":         "need minimum holds",
	} {
		line := strings.NewReplacer("HOST", proxy.Addr(), "LONG", strings.Repeat("n", 501)).Replace(args)
		runEnv(t, []string{"REDLOCK_NODES=" + proxy.URL()}, strings.Split(line, " ")...).check(t, 64, onStderr.has(says))
	}
	if n := proxy.Stats().Accepted; n != 0 {
		t.Errorf("the server got %d connections, want none", n)
	}
}
