//go:build linux

package main

import (
	"context"
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testutil/cliproc"
	"example.com/redlock/internal/testutil/leftover"
	"example.com/redlock/internal/testutil/testaid"
)

// bestEffortService is a running service whose settings the default configuration would not allow.
type bestEffortService struct {
	name    string
	options redlock.Options
	// key has the lease of the lock "import".
	key string
}

var bestEffortServices = []bestEffortService{
	{"long TTL", redlock.Options{TTL: 10 * time.Minute}, "redlock:{import}"},
	{"plain keys", redlock.Options{TTL: 30 * time.Second, PlainKeys: true}, "import"},
}

func (s bestEffortService) open(t *testing.T, url string) *redlock.Locker {
	t.Helper()
	o := s.options
	o.BestEffort = true
	o.NodeTimeout = 5 * time.Second
	o.Logger = slog.New(slog.DiscardHandler)
	lk, err := redlock.Open(t.Context(), []string{url}, &o)
	must(t, err)
	t.Cleanup(func() { must(t, leftover.Close(context.Background(), lk)) })
	return lk
}

// start returns the service once it holds the lock "import", and the server knows its settings.
func (s bestEffortService) start(t *testing.T, url string) (*redlock.Locker, *redlock.Lease) {
	t.Helper()
	lk := s.open(t, url)
	lease, err := lk.Acquire(t.Context(), "import", nil)
	must(t, err)
	awaitByCommand(t, "the service has announced itself", func() bool { return redisDo(t, url, "EXISTS", "redlock:needs") == ":1" })
	return lk, lease
}

// mistake is a command line that lacks the settings of the service.
type mistake struct {
	// args may have HANDLE for a handle of the service, and PORT for a free port.
	args string
	// code is its exit code, or anyCode if that depends on the service or on how far the command got.
	// A command that staysUp gets TERM first.
	code    int
	staysUp bool
}

var mistakes = []mistake{
	{args: "run -w 2 import true", code: anyCode},
	{args: "run -w 2 --slots 2 other true"},
	{args: "lead import sleep 1000", code: 143, staysUp: true},
	{args: "acquire -w 2 import", code: anyCode},
	{args: "extend --ttl 30 HANDLE", code: anyCode},
	{args: "release HANDLE", code: anyCode},
	{args: "status", code: 69},
	{args: "status import"},
	{args: "status --free --slots 2 import", code: 69},
	{args: "list"},
	{args: "break other", code: 69},
	{args: "up --nodes 1 --port PORT", staysUp: true},
	{args: "init", code: 78},
	{args: "init --reconfigure", code: 64},
	{args: "doctor", code: 69},
	{args: "monitor --listen 127.0.0.1:0", staysUp: true},
	{args: "delay-start true", code: anyCode, staysUp: true},
	{args: "completion bash"},
	{args: "version"},
	{args: "help"},
}

func TestTheMistakesCoverEverySubcommand(t *testing.T) {
	covered := make(map[string]bool)
	for _, m := range mistakes {
		covered[strings.Fields(m.args)[0]] = true
	}
	for _, cmd := range new(app).rootCommand().Commands() {
		if !covered[cmd.Name()] {
			t.Errorf("the list of mistakes lacks the subcommand %s", cmd.Name())
		}
	}
}

// The cases all run at the same time, because each waits for a whole quarantine.
func TestNoSubcommandHarmsABestEffortService(t *testing.T) {
	testaid.Nightly(t, "forty servers wait out a quarantine of 45 s")
	t.Parallel()
	var cases sync.WaitGroup
	defer cases.Wait()
	for _, s := range bestEffortServices {
		for _, m := range mistakes {
			url := ownServers(t, 1)[0]
			cases.Go(func() { t.Run(s.name+", "+m.args, func(t *testing.T) { s.survivesMistake(t, url, m) }) })
		}
	}
}

// survivesMistake makes a mistake before and after the time of a quarantine, and checks the service afterwards.
func (s bestEffortService) survivesMistake(t *testing.T, url string, m mistake) {
	const pastQuarantine = 47 * time.Second
	service, lease := s.start(t, url)
	spare, err := service.Acquire(t.Context(), "spare", nil)
	must(t, err)
	handle, err := spare.Handle()
	must(t, err)
	env := []string{"REDLOCK_NODES=" + url}
	args := strings.Fields(strings.NewReplacer("HANDLE", handle, "PORT", cliproc.FreePorts()).Replace(m.args))

	var r result
	if m.staysUp {
		p := startEnv(t, env, args...)
		<-time.After(pastQuarantine + 5*time.Second) // a monitor needs some seconds to begin
		if !p.Ended() {
			p.Signal(syscall.SIGTERM)
		}
		r = result{call: describeCall(args), code: p.Wait(), stderr: p.Stderr.String()}
	} else {
		runEnv(t, env, args...)
		<-time.After(pastQuarantine)
		runEnv(t, env, args...)     // this one could end a quarantine
		r = runEnv(t, env, args...) // and this one could shorten the lease
	}
	r.check(t, m.code)
	if m.code == anyCode && r.code == 64 {
		t.Errorf("got %+v, want no usage error", r)
	}

	deadline := lease.Deadline()
	left := time.Duration(number(t, strings.TrimPrefix(redisDo(t, url, "PTTL", s.key), ":"))) * time.Millisecond
	if left < time.Until(deadline) {
		t.Errorf("the lease has %v left, but its holder relies on %v", left, time.Until(deadline))
	}
	must(t, lease.Extend(t.Context()))
	for i, lk := range []*redlock.Locker{service, s.open(t, url)} {
		_, err := lk.TryAcquire(t.Context(), fmt.Sprint("new", i), nil)
		must(t, err)
	}
}

func TestCommandsSayThatAServerIsInUseWithBestEffort(t *testing.T) {
	t.Parallel()
	for _, s := range bestEffortServices {
		url := ownServers(t, 1)[0]
		s.start(t, url)
		for _, c := range []struct {
			args string
			code int
			says string
		}{
			{"status", 69, "--best-effort"},
			{"status import", 0, "--best-effort"},
			{"break other", 69, "--best-effort"},
			{"doctor", 69, "--best-effort"},
			{"init", 78, "--force"},
			{"run -w 1 import true", 69, "--best-effort"},
			{"status", 69, "--best-effort"}, // now in quarantine
			{"doctor", 69, "--best-effort"},
			{"init --force", 0, "from now on only with the same settings"},
		} {
			r := runEnv(t, []string{"REDLOCK_NODES=" + url}, strings.Fields(c.args)...)
			r.given(s.name).check(t, c.code, onEither.has(c.says), onEither.matches(regexp.MustCompile("in use with best effort|best-effort clients")),
				onEither.lacks("redlock init"), onEither.lacks("no lock can be acquired"))
		}
	}
}

// The job suits the service, so it only has to wait, which a scheduled job usually does in silence.
func TestAScheduledJobSaysThatItLacksBestEffort(t *testing.T) {
	t.Parallel()
	url := ownServers(t, 1)[0]
	bestEffortService{}.start(t, url)
	startEnv(t, []string{"REDLOCK_NODES=" + url}, "run", "-q", "--schedule", farSchedule(), "nightly", "true").AwaitStderr("--best-effort or Options.BestEffort is missing")
}

func TestSwitchingBackToBestEffort(t *testing.T) {
	t.Parallel()
	server := startRedis(t, 1)[0]
	c := cliproc.Client{Path: binary, Env: []string{"REDLOCK_NODES=" + server.URL(), "REDLOCK_NODE_TIMEOUT=2s"}}
	job := []string{"run", "-n", "--best-effort", "--ttl", "10m", "import", "true"}
	c.Want(t, 0, "init", "--force")
	runEnv(t, c.Env, job...).check(t, 78, onStderr.has("docs/operations.md#switching-modes"))
	command := strings.Fields(block(t, "docs/operations.md", "sh", "redis-cli DEL"))
	redisDo(t, server.URL(), command[1:]...)
	c.Want(t, 0, job...)
	c.Want(t, 78, "init")
}

// Reading a key of the application would change the order in which a cache evicts its keys.
func TestInitAndLocksLeaveOtherKeysAlone(t *testing.T) {
	t.Parallel()
	url := ownServers(t, 1)[0]
	c := cliproc.Client{Path: binary, Env: []string{"REDLOCK_NODES=" + url, "REDLOCK_NODE_TIMEOUT=2s"}}
	redisDo(t, url, "CONFIG", "SET", "maxmemory-policy", "allkeys-lfu")
	redisDo(t, url, "CONFIG", "SET", "lfu-decay-time", "0")
	redisDo(t, url, "SET", "cache", "value")
	reads := redisDo(t, url, "OBJECT", "FREQ", "cache")

	c.Want(t, 0, "run", "--best-effort", "job", "true")
	c.Want(t, 69, "run", "-w", "2", "job", "true")
	c.Want(t, 0, "init", "--force")
	c.Want(t, 0, "run", "job", "true")
	if now := redisDo(t, url, "OBJECT", "FREQ", "cache"); now != reads {
		t.Errorf("the access counter of the key has changed from %s to %s", reads, now)
	}
}

func TestALongTTLNeedsNoInitInBestEffortMode(t *testing.T) {
	t.Parallel()
	env := []string{"REDLOCK_NODES=" + startRedis(t, 1)[0].URL()}
	file := writeConfig(t, "best-effort: true\nmax-ttl: 20s\nnode-timeout: 2s\n")
	r := runEnv(t, env, "--config", file, "run", "--ttl", "1m", "job", "true")
	r.want(t, 64, "")
	if !strings.Contains(r.stderr, "raise or remove this client's max-ttl") || strings.Contains(r.stderr, "REDLOCK_NAMESPACE") {
		t.Errorf("got %q, want advice on max-ttl that needs no other namespace", r.stderr)
	}
	runEnv(t, env, "--config", file, "--max-ttl", "1m", "run", "--ttl", "1m", "job", "true").want(t, 0, "")
}

func TestBestEffortNeedNotMatchTheStoredMaxTTL(t *testing.T) {
	t.Parallel()
	env := []string{"REDLOCK_NODES=" + startRedis(t, 1)[0].URL()}
	runEnv(t, env, "init", "--force").mustSucceed(t)
	runEnv(t, env, "--best-effort", "--max-ttl", "1h", "run", "--ttl", "30s", "job", "true").want(t, 0, "")
	runEnv(t, env, "--best-effort", "--max-ttl", "1h", "run", "--ttl", "31s", "job", "true").want(t, 78, "")
	wantInHelp(t, "init", "Their max-ttl may differ")
	wantInHelp(t, "connection", "in the checked mode the same for all clients")
}
