//go:build linux

package main

import (
	"html"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/cliproc"
	"example.com/redlock/internal/testutil/need"
	"example.com/redlock/internal/testutil/testaid"
)

// electionWords matches what a user with one server should never read. The names of settings may have "node".
var electionWords = regexp.MustCompile(`(?i).*(vot(e|ing)|quorum|[^-_a-z]nodes?[^-]).*`)

// serverState is a state of the only server, and what the command says of it.
type serverState struct {
	// prepare brings a new server into the state.
	prepare func(t *testing.T, s *redisserver.Server, env []string)
	code    int
	// doctor and status are patterns for all that those subcommands print after the server's name.
	doctor, status string
	// cause ends the line on standard error with which doctor and status fail.
	cause string
	page  string
}

const bothModes = `(?i:to do): choose a mode\. If a rare second holder .*\n +Best effort .*REDLOCK_BEST_EFFORT=true.*\n +The checked .*run: redlock init .*\n`

// lastWord is the line with which a subcommand fails.
const lastWord = `redlock: .*\n`

var serverStates = map[string]serverState{
	"new": {
		prepare: func(*testing.T, *redisserver.Server, []string) {},
		code:    69,
		doctor:  `: not initialised\n  failure, set-up: no redlock data.*\n    ` + bothModes + lastWord,
		status:  ` new: not initialised .*\n` + lastWord + bothModes,
		cause:   "not initialised",
		page:    "The server is not initialised.",
	},
	"ready": {
		prepare: func(t *testing.T, _ *redisserver.Server, env []string) {
			runEnv(t, env, "init", "--force").mustSucceed(t)
		},
		doctor: `: ready\n`,
		status: ` ok\n`,
		page:   "The server is ready.",
	},
	"paused": {
		prepare: func(t *testing.T, s *redisserver.Server, env []string) {
			runEnv(t, env, "init", "--force").mustSucceed(t)
			redisDo(t, s.URL(), "SAVE")
			must(t, s.Restart(t.Context()))
		},
		code:   69,
		doctor: `: paused\n  failure, quarantine: restarted.* paused for \d+m\d+s.*\n    to do: wait .*\n` + lastWord,
		status: ` quarantined: restarted.* paused for \d+m\d+s\n` + lastWord + `Locks resume by themselves .*\n`,
		cause:  `paused( for \d+m\d+s)?`,
		page:   "The server is paused for ",
	},
	"best effort": {
		prepare: func(t *testing.T, s *redisserver.Server, _ []string) { bestEffortService{}.start(t, s.URL()) },
		code:    69,
		doctor:  `: --best-effort is missing\n  failure, set-up: .*\n    to do: add --best-effort.*\n` + lastWord,
		status:  ` new: --best-effort .* is missing: .*\n` + lastWord + `To do: .*REDLOCK_BEST_EFFORT=true.*\n`,
		cause:   "--best-effort is missing",
		page:    `start the monitor with <span class="flag">--best-effort`,
	},
	"down": {
		prepare: func(t *testing.T, s *redisserver.Server, _ []string) { must(t, s.Stop()) },
		code:    69,
		doctor:  `: unreachable\n  failure, connection: connection refused\n    to do: start the server.*\n` + lastWord,
		status:  ` unreachable: connection refused\n` + lastWord + `To do: check that Redis is running .*\n`,
		cause:   "connection refused",
		page:    "The server is unreachable.",
	},
}

// commandsOfOneServer has every subcommand that uses the server and ends by itself. Those that change its state
// come last.
var commandsOfOneServer = []string{
	"doctor", "status", "status job", "status --free job", "status --slots 2 --free job", "list", "break job",
	"run -w 0.2 job true", "run -w 0.2 --slots 2 job true", "acquire -w 0.2 --ttl 1 other", "extend --ttl 30 HANDLE", "release HANDLE",
	"doctor", "status", "list", "init --reconfigure", "init --force",
}

func TestOneServerIsCalledAServer(t *testing.T) {
	testaid.Nightly(t, "it runs about two hundred commands")
	t.Parallel()
	for name, state := range serverStates {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startRedis(t, 1)[0]
			// The pause must outlast the test.
			env := []string{"REDLOCK_NODES=" + s.URL(), "REDLOCK_MAX_TTL=10m", "REDLOCK_CONNECT_WAIT=0.3", "REDLOCK_NODE_TIMEOUT=2"}
			handle := runEnv(t, env, "acquire", "--best-effort", "--namespace", "other", "job")
			handle.mustSucceed(t)
			state.prepare(t, s, env)
			for subcommand, pattern := range map[string]string{"doctor": state.doctor, "status": state.status} {
				r := runEnv(t, env, subcommand)
				_, said, _ := strings.Cut(r.stdout+r.stderr, s.Addr()+"/0")
				if r.code != state.code || !regexp.MustCompile("^"+pattern+"$").MatchString(said) {
					t.Errorf("got %+v, want exit code %d, and the output after the server's address to match %q", r, state.code, pattern)
				}
			}
			m := startMonitor(t, env)
			page := m.await("", state.page, "<h2>Server</h2>", "· checked mode ·", examined)
			if text := regexp.MustCompile(`The store as a whole|not sent|dial tcp`).FindString(page); text != "" {
				t.Errorf("the page should not say %q:\n%s", text, page)
			}
			if strings.Contains(page, ">failure:") && strings.Contains(page, `data-key="fault"`) {
				t.Errorf("the server's card states the problem twice:\n%s", page)
			}
			wantNoElection(t, "the page", html.UnescapeString(regexp.MustCompile(`<[^>]*>`).ReplaceAllString(page, " "))+m.Stderr.String())
			wantNoElectionInJobs(t, env)
			for _, line := range commandsOfOneServer {
				for _, flags := range [][]string{nil, {"-v"}} {
					r := runEnv(t, env, slices.Concat(flags, strings.Fields(strings.Replace(line, "HANDLE", handle.stdout, 1)))...)
					r.check(t, anyCode, onStderr.lacks("wrong usage"))
					wantNoElection(t, line, r.stdout+r.stderr)
				}
			}
		})
	}
}

// A cron job discards standard output, and sends mail only if something is left.
func TestAFailureNamesItsCauseOnStandardError(t *testing.T) {
	t.Parallel()
	states := maps.Clone(serverStates)
	delete(states, "ready")
	states["password"] = serverState{
		prepare: func(t *testing.T, s *redisserver.Server, _ []string) {
			redisDo(t, s.URL(), "CONFIG", "SET", "requirepass", "secret")
		},
		cause: "NOAUTH .*",
	}
	for name, state := range states {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startRedis(t, 1)[0]
			env := []string{"REDLOCK_NODES=" + s.URL(), "REDLOCK_MAX_TTL=10m", "REDLOCK_CONNECT_WAIT=0.3", "REDLOCK_NODE_TIMEOUT=2"}
			state.prepare(t, s, env)
			want := regexp.MustCompile(`(?m)^redlock: .*` + regexp.QuoteMeta(s.Addr()) + `/0: .*` + state.cause + `$`)
			lines := []string{"doctor", "status", "status --free job", "status --slots 2 --free job"}
			if name != "new" && name != "paused" && name != "best effort" { // init would wait, or fail for a reason of its own
				lines = append(lines, "init")
			}
			for _, line := range lines {
				for _, flag := range []string{"--quiet=false", "--quiet"} {
					if r := runEnv(t, env, strings.Fields(flag+" "+line)...); r.code == 0 || !want.MatchString(r.stderr) {
						t.Errorf("%s %s: %+v, want a failure and %s on standard error", flag, line, r, want)
					}
				}
			}
		})
	}
}

func TestProseNamesAStateAsDoctorDoes(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 1)[0]
	env := []string{"REDLOCK_NODES=" + s.URL(), "REDLOCK_MAX_TTL=10m", "REDLOCK_NODE_TIMEOUT=2"}
	runEnv(t, env, "status", "job").want(t, 0, "job: not known: not initialised\n")

	serverStates["paused"].prepare(t, s, env)
	p := startEnv(t, env, "run", "job", "true")
	p.AwaitStderr("locks are paused")
	if said := p.Stderr.String(); strings.Contains(said, "quarantine") {
		t.Errorf("run said %q, want it to call the pause by one name", said)
	}

	redisDo(t, s.URL(), "CONFIG", "SET", "requirepass", "secret")
	if r := runEnv(t, env, "status", "job"); !strings.Contains(r.stderr, "not usable") {
		t.Errorf("%+v, want it to call the server not usable", r)
	}
}

func TestThePageOfOneServerInBestEffortMode(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 1)[0]
	m := startMonitor(t, []string{"REDLOCK_NODES=" + s.URL()}, "--best-effort")
	const hint = "(check: best effort)"
	m.await("", "· best effort mode ·", hint)
	must(t, s.Stop())
	if page := m.await("", "failure:</strong> connection refused"); strings.Contains(page, hint) {
		t.Errorf("the failure is followed by a hint that there is nothing to do:\n%s", page)
	}
}

// wantNoElectionInJobs checks the subcommands that wait for as long as it takes.
func wantNoElectionInJobs(t *testing.T, env []string) {
	t.Helper()
	for _, args := range [][]string{{"lead", "-v", "leader", "true"}, {"run", "-v", "--schedule", farSchedule(), "nightly", "true"}} {
		p := startEnv(t, env, args...)
		awaitByCommand(t, args[0]+" waits or works", func() bool {
			return regexp.MustCompile(`redlock: (waiting|ended)`).MatchString(p.Stderr.String())
		})
		_ = p.Cmd.Process.Signal(syscall.SIGTERM) // it may have ended
		p.Wait()
		wantNoElection(t, args[0], p.Stderr.String())
	}
}

func wantNoElection(t *testing.T, where, text string) {
	t.Helper()
	if line := electionWords.FindString(text); line != "" {
		t.Errorf("%s says %q, want no talk of an election with one server", where, line)
	}
}

func TestTheServerOfUpAndDelayStartIsCalledAServer(t *testing.T) {
	t.Parallel()
	up := startEnv(t, []string{"REDLOCK_NODES="}, "up", "--nodes", "1", "--port", cliproc.FreePorts())
	delayed := startEnv(t, []string{up.Line()}, "delay-start", "-v", "true")
	delayed.AwaitStderr("delaying")
	wantNoElection(t, "up and delay-start", up.Stderr.String()+delayed.Stderr.String())
}

func TestAMasterBehindSentinelIsCalledAServer(t *testing.T) {
	t.Parallel()
	need.Installed(t, need.Redis)
	sentinel, err := redisserver.StartSentinel(t.Context(), redisserver.SentinelOptions{})
	stopAtEnd(t, sentinel, err)
	for _, line := range []string{"doctor -v", "status", "run -v -w 0.2 job true", "init --force", "doctor -v", "list"} {
		r := runEnv(t, []string{"REDLOCK_NODES=" + sentinel.URL()}, strings.Fields(line)...)
		wantNoElection(t, line, r.stdout+r.stderr)
	}
}

// Programs must not notice the number of servers.
func TestTheJSONOfOneServerKeepsItsNames(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 1)[0]
	env := []string{"REDLOCK_NODES=" + s.URL(), "REDLOCK_CONNECT_WAIT=0.3"}
	must(t, s.Stop())
	node := `"node":"` + s.Addr() + `/0"`
	for line, texts := range map[string][]string{
		"run -n job true": {`"event":"node does not answer",` + node, `"event":"error"`},
		"init":            {`"event":"waiting for a node that does not answer",` + node, node + `,"standing":"unreachable"`},
		"doctor":          {node + `,"check":"reachable"`, `"node":"","check":"votes","severity":"failure"`, `"code":69`},
		"status":          {node + `,"standing":"unreachable"`, `"code":69`},
	} {
		r := runEnv(t, env, strings.Fields("--json "+line)...)
		for _, text := range texts {
			r.check(t, 69, onEither.has(text), onStdout.lacks("address:"))
		}
	}
}

func TestDoctorBeginsWithItsSettings(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 1, "--requirepass", "secret")[0]
	file := filepath.Join(t.TempDir(), "team.yaml")
	must(t, os.WriteFile(file, []byte("nodes: redis://:secret@"+s.Addr()+"\nnamespace: billing\nbest-effort: true\n"), 0o600))
	r := runEnv(t, []string{"REDLOCK_NODES="}, "doctor", "--config", file)
	want := "address:   redis://" + s.Addr() + "\nmode:      best effort\nnamespace: billing\nconfig:    " + file + "\n\n"
	if r.code != 0 || !strings.HasPrefix(r.stdout, want) {
		t.Errorf("%+v, want it to begin with\n%s", r, want)
	}
}

func TestDoctorWarnsOfEviction(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 1, "--maxmemory", "100mb", "--maxmemory-policy", "allkeys-lru")[0]
	env := []string{"REDLOCK_NODES=" + s.URL()}
	runEnv(t, env, "init", "--force").mustSucceed(t)
	const hint = "  hint, eviction: the server evicts keys when it is full (maxmemory-policy is allkeys-lru), and "
	for flag, consequence := range map[string]string{"--best-effort=false": "each eviction causes", "--best-effort": "an evicted lock can"} {
		runEnv(t, env, "doctor", flag).check(t, 0, onStdout.has(hint+consequence))
	}

	evictKeys(t, s) // now the server looks new
	for _, when := range []string{"before the pause", "during the pause"} {
		for _, line := range []string{"doctor", "status", "status -v", "status --free job", "run -w 1 job true", "run -v -w 1 job true"} {
			r := runEnv(t, env, strings.Fields(line)...)
			r.given(when).check(t, 69, onEither.has("evicted"), onEither.lacks("init"))
		}
	}
}

// Only the pause itself may be left out of the library's log.
func TestAPauseHidesNoOtherWarning(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 1, "--appendonly", "yes", "--appendfsync", "always")[0]
	env := []string{"REDLOCK_NODES=" + s.URL(), "REDLOCK_MAX_TTL=10m"}
	runEnv(t, env, "init", "--force", "--durable").mustSucceed(t)
	must(t, s.Restart(t.Context()))
	redisDo(t, s.URL(), "CONFIG", "SET", "appendfsync", "everysec")
	p := startEnv(t, env, "run", "job", "true")
	p.AwaitStderr("the server is marked as durable, but is not")
	p.AwaitStderr("waiting: ")
	if said := p.Stderr.String(); strings.Count(said, "locks are paused") != 1 {
		t.Errorf("said %q, want the pause once", said)
	}
}

func TestAWaitReportsAnEvictionDuringThePause(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 1, "--maxmemory-policy", "volatile-lru")[0]
	env := []string{"REDLOCK_NODES=" + s.URL(), "REDLOCK_MAX_TTL=10m"}
	serverStates["paused"].prepare(t, s, env)
	p := startEnv(t, env, "run", "job", "true")
	p.AwaitStderr("restarted")
	redisDo(t, s.URL(), "SET", "cached", "x", "EX", "3600")
	evictKeys(t, s)
	p.AwaitStderr("evicted keys")
}

// Only the status shows the outage in between, but the pause has begun again.
func TestAWaitOnATerminalLogsASecondPauseWithTheSameCause(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 1)[0]
	env := []string{"REDLOCK_NODES=" + s.URL(), "REDLOCK_MAX_TTL=10m", "REDLOCK_CONNECT_WAIT=10m"}
	serverStates["paused"].prepare(t, s, env)
	c := newConsole(t, command(t, env, "run", "job", "true"))
	c.expect("redlock: waiting: ")
	must(t, s.Kill())
	c.expect("waiting for job: Redis is unavailable")
	must(t, s.Restart(t.Context()))
	c.expect("redlock: waiting: ")
}

// evictKeys makes the server evict every key that its policy allows.
func evictKeys(t *testing.T, s *redisserver.Server) {
	t.Helper()
	for _, limit := range []int{1, 100 << 20} {
		redisDo(t, s.URL(), "CONFIG", "SET", "maxmemory", strconv.Itoa(limit))
		redisDo(t, s.URL(), "PING")
	}
}

func TestAnUnfitServerIsExplainedOnce(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 1)[0]
	redisDo(t, s.URL(), "ACL", "SETUSER", "default", "-info")
	for _, line := range []string{"status", "status job", "status --free job", "status --slots 2 --free job", "break job", "list", "init", "run -n job true"} {
		r := runEnv(t, []string{"REDLOCK_NODES=" + s.URL()}, strings.Fields(line)...)
		if strings.Count(r.stderr, "not permitted") != 1 || !strings.Contains(lastLine(r.stderr), "run: redlock doctor ") {
			t.Errorf("%s: %+v, want the cause once on standard error, and then the advice", line, r)
		}
	}
}

func TestAWaitThatFailsNamesTheOutageOnce(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 1)[0]
	must(t, s.Stop())
	for _, flag := range []string{"--quiet=false", "--quiet"} {
		r := runEnv(t, []string{"REDLOCK_NODES=" + s.URL(), "REDLOCK_CONNECT_WAIT=2"}, "run", flag, "-n", "job", "true")
		r.check(t, 69, onStderr.hasTimes(1, "connection refused"))
	}
}
