//go:build linux

package main

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testutil/cliproc"
)

// trouble is a state in which we suggest a redlock command.
type trouble struct {
	name string
	// cause returns a scene in that state.
	cause func(*testing.T, source) *scene
	// suggests is how the command begins.
	suggests string
	// in lists where the command appears: the output of a call, or one of the readers below.
	in []string
	// curedIf are calls that all succeed only after the command. Without them and shows, the suggestion must disappear.
	curedIf []string
	// shows is for a command that cures nothing, and is part of its output.
	shows string
}

// These are the places other than a call's output in which people find a command.
const (
	inMonitor   = "the monitor's page"
	inTerminal  = "a terminal"
	inGoError   = "an error in Go"
	inGoFinding = "a finding in Go"
)

// yearlyJob is a job whose period lasts for months. The tabs keep its schedule in one word.
var yearlyJob = "run " + strings.ReplaceAll(yearly(), " ", "\t") + " job"

var (
	locksWork = []string{"run -w 1 job true"}
	allIsWell = []string{"run -w 1 job true", "doctor"}
)

var troubles = []trouble{
	{
		name: "a new server", suggests: "init --force", curedIf: locksWork,
		in:    []string{"run -w 1 job true", "run --json -w 1 job true", "status", "status job", "doctor", "doctor --json", inMonitor, inGoError, inGoFinding},
		cause: func(t *testing.T, from source) *scene { return newRedisScene(t, from, 1) },
	},
	{
		name: "three new servers", suggests: "init --force", curedIf: locksWork, in: []string{"acquire -w 1 job", "acquire --json -w 1 job", "status", "doctor"},
		cause: func(t *testing.T, from source) *scene {
			s := newRedisScene(t, from, 3)
			s.settings["quorum"], s.settings["cluster"], s.settings["plain-keys"] = "3", "a$(b)", "true"
			return s
		},
	},
	{
		name: "lost data", suggests: "init --force", curedIf: locksWork, in: []string{"doctor", inMonitor, inGoFinding}, cause: lostData,
	},
	{
		name: "lost data", suggests: "doctor", shows: "lost its data", in: []string{"run -w 1 job true", "status"}, cause: lostData,
	},
	{
		name: "lost counters", suggests: "init --force", curedIf: locksWork, in: []string{"doctor"}, cause: lostCounters,
	},
	{
		name: "lost counters", suggests: "doctor", shows: "counter-only is set", in: []string{"run -w 2 job true"}, cause: lostCounters,
	},
	{
		name: "a new server with counter-only", suggests: "init --force", curedIf: locksWork, in: []string{"init", "init --json"},
		cause: func(t *testing.T, from source) *scene {
			s := newRedisScene(t, from, 1)
			s.settings["counter-only"] = "true"
			return s
		},
	},
	{
		name: "another max-ttl", suggests: "init --reconfigure", curedIf: locksWork, in: []string{"init"},
		cause: func(t *testing.T, from source) *scene {
			s := newRedisScene(t, from, 1)
			s.settings["max-ttl"] = "4s"
			s.do("init --force")
			s.settings["max-ttl"] = "4.5s"
			return s
		},
	},
	{
		name: "best effort after a change of configuration", suggests: "doctor", shows: "another configuration", in: []string{"doctor"},
		cause: func(t *testing.T, from source) *scene {
			s := initialised(t, from)
			s.settings["max-ttl"] = "11m"
			s.do("init --reconfigure")
			s.settings["best-effort"] = "true"
			return s
		},
	},
	{
		name: "an outdated node", suggests: "init --reconfigure", curedIf: allIsWell, in: []string{"doctor"},
		cause: func(t *testing.T, from source) *scene {
			s := newRedisScene(t, from, 3)
			s.settings["max-ttl"] = "4s"
			s.do("init --force")
			last := scene{t: t, servers: s.servers[2:]}
			old := last.redis("GET", s.key("node")).(string)
			s.settings["max-ttl"] = "4.5s"
			s.do("init --reconfigure", "run job true")
			last.redis("SET", s.key("node"), old)
			return s
		},
	},
	{
		name: "the data of version 0.1 with best effort", suggests: "init", curedIf: locksWork, in: []string{"run -n job true", "doctor"},
		cause: func(t *testing.T, from source) *scene {
			s := newRedisScene(t, from, 1)
			s.settings["max-ttl"] = "4s"
			s.do("init --force")
			_, conf, _ := strings.Cut(s.redis("GET", s.key("node")).(string), "|1|2|")
			s.redis("SET", s.key("node"), "runid|1|1|"+conf) // epoch 1 of protocol 1
			s.settings["best-effort"] = "true"
			return s
		},
	},
	{
		name: "a durable server that evicts", suggests: "init --durable=false", curedIf: locksWork, in: []string{"doctor"},
		cause: func(t *testing.T, from source) *scene {
			return durable(t, from, "maxmemory", "1gb", "maxmemory-policy", "volatile-lru")
		},
	},
	{
		name: "a durable server that does not sync", suggests: "init --durable=false", curedIf: []string{"doctor"}, in: []string{"doctor"},
		cause: func(t *testing.T, from source) *scene { return durable(t, from, "appendfsync", "everysec") },
	},
	{
		name: "a long TTL", suggests: "init --force", in: []string{"run --ttl 1h job true"}, cause: initialised,
		curedIf: []string{"run -w 1 --ttl 1h --max-ttl 1h --namespace " + sceneNamespace + "-ttl3600 job true"},
	},
	{
		name: "a lock without a TTL", suggests: "break --now", curedIf: locksWork, in: []string{"list", inMonitor}, cause: withoutTTL,
	},
	{
		name: "a lock without a TTL", suggests: "list", shows: "redlock break --now", in: []string{"doctor", inGoFinding}, cause: withoutTTL,
	},
	{
		name: "a large database", suggests: "list", shows: "report", in: []string{"doctor"},
		cause: func(t *testing.T, from source) *scene {
			s := initialised(t, from)
			s.do("acquire --ttl 5m report")
			s.redis("EVAL", "for i = 1, 150000 do redis.call('SET', i, '') end return 1", "0")
			return s
		},
	},
	{
		name: "a used period", suggests: "break", curedIf: locksWork, in: []string{inTerminal, "run --every 1s job true"},
		cause: func(t *testing.T, from source) *scene {
			s := initialised(t, from)
			s.do(yearlyJob + " true")
			return s
		},
	},
	{
		name: "a failed run", suggests: "break", curedIf: []string{yearlyJob + " true"}, in: []string{yearlyJob + " true"},
		cause: func(t *testing.T, from source) *scene {
			s := initialised(t, from)
			s.run(yearlyJob+" false").want(t, 1, "")
			return s
		},
	},
	{
		name: "a server that is down", suggests: "doctor", shows: "namespace: " + sceneNamespace, in: []string{"status"},
		cause: func(t *testing.T, from source) *scene {
			s := initialised(t, from)
			dead := startRedis(t, 1)[0]
			must(t, dead.Kill())
			s.settings["nodes"] = dead.URL()
			return s
		},
	},
	{
		name: "a new database", suggests: "init", curedIf: locksWork, cause: newPostgresScene,
		in: []string{"run -n job true", "status", "status --json", "list", "doctor", inMonitor, inGoError, inGoFinding},
	},
	{
		name: "a missing index", suggests: "init", in: []string{"doctor"},
		cause: func(t *testing.T, from source) *scene {
			s := newPostgresScene(t, from)
			s.do("init --force")
			s.sql("DROP INDEX locks_shop.leases_by_place")
			return s
		},
	},
}

func initialised(t *testing.T, from source) *scene {
	s := newRedisScene(t, from, 1)
	s.do("init --force")
	return s
}

func lostData(t *testing.T, from source) *scene {
	s := initialised(t, from)
	s.loseData()
	return s
}

// lostCounters returns a server whose quarantine has lasted long enough, but does not end because of counter-only.
func lostCounters(t *testing.T, from source) *scene {
	s := newRedisScene(t, from, 1)
	s.settings["max-ttl"], s.settings["counter-only"] = "4s", "true"
	s.do("init --force")
	s.redis("SETRANGE", s.key("node"), "0", "00000000") // as if another process had written it
	p := startCommand(t, s.command("run", "job", "true"))
	p.AwaitStderr("CounterOnly is set")
	return s
}

// durable returns a server that was marked as durable before it got the settings in config.
func durable(t *testing.T, from source, config ...string) *scene {
	s := newRedisScene(t, from, 1, "--appendonly", "yes", "--appendfsync", "always")
	s.do("init --force --durable")
	s.redis(append([]string{"CONFIG", "SET"}, config...)...)
	return s
}

func withoutTTL(t *testing.T, from source) *scene {
	s := initialised(t, from)
	s.do("acquire job")
	s.redis("PERSIST", s.key("{job}"))
	return s
}

// Each command runs in a shell that has none of the client's settings. Only for a Go program does the shell name the
// servers, because the library does not know their URLs.
func TestSuggestedCommandsRunAsPrinted(t *testing.T) {
	t.Parallel()
	sources, count := []source{fromEnv, fromFlags, fromFile}, 0
	for _, c := range troubles {
		for _, place := range c.in {
			from := sources[count%len(sources)] // all combinations would take three times as long
			count++
			t.Run(c.name+"/"+place+"/"+string(from), func(t *testing.T) {
				t.Parallel()
				s := c.cause(t, from)
				line := s.findCommand(place, c.suggests)
				var env []string
				switch place {
				case inGoError, inGoFinding:
					env = []string{"REDLOCK_NODES=" + s.settings["nodes"]}
				case inMonitor:
					env = []string{"REDLOCK_NODES=unix:///nowhere", "REDLOCK_NAMESPACE=redlock", "REDLOCK_MAX_TTL=5m"}
				}
				switch {
				case c.shows != "":
					if out, _ := paste(t, env, line); !strings.Contains(out, c.shows) {
						t.Errorf("%s should show %q:\n%s", line, c.shows, out)
					}
				case c.curedIf != nil:
					s.wantCure(env, line, c.curedIf)
				default:
					mustPaste(t, env, line)
					if text := s.reader(place)(); strings.Contains(text, "redlock "+c.suggests) {
						t.Errorf("the suggestion should be gone after %s:\n%s", line, text)
					}
				}
				s.wantUndisturbed()
			})
		}
	}
}

// wantCure checks that the calls succeed once line has been pasted, and not before.
func (s *scene) wantCure(env []string, line string, calls []string) {
	s.t.Helper()
	succeed := func() bool {
		return !slices.ContainsFunc(calls, func(call string) bool { return s.run(call).code != 0 })
	}
	if succeed() {
		s.t.Fatalf("%q should fail before %s", calls, line)
	}
	mustPaste(s.t, env, line)
	awaitByCommand(s.t, "the problem is gone after "+line, succeed)
}

// findCommand returns the line to paste, from the place where people would read it.
func (s *scene) findCommand(place, begin string) (line string) {
	s.t.Helper()
	suggestion := regexp.MustCompile(`run: ((?:\w+=\S+ )*redlock ` + regexp.QuoteMeta(begin) + `[^\r\n]*)`)
	read, text := s.reader(place), ""
	defer func() {
		if line == "" {
			s.t.Logf("%s has:\n%s", place, text)
		}
	}()
	awaitByCommand(s.t, place+" suggests redlock "+begin, func() bool {
		text = read()
		return suggestion.MatchString(text)
	})
	all := suggestion.FindAllStringSubmatch(text, -1)
	if slices.ContainsFunc(all, func(other []string) bool { return other[1] != all[0][1] }) {
		s.t.Errorf("%s should repeat the command with the same settings:\n%s", place, text)
	}
	return all[0][1]
}

func (s *scene) reader(place string) func() string {
	switch place {
	case inMonitor:
		return s.monitorPage()
	case inTerminal:
		return newConsole(s.t, s.command(strings.Split(yearlyJob+" true", " ")...)).seen.String
	case inGoError:
		return func() (text string) {
			s.inGo(func(lk *redlock.Locker) {
				if _, err := lk.Acquire(s.t.Context(), "job", &redlock.AcquireOptions{Wait: time.Second}); err != nil {
					text = err.Error()
				}
			})
			return text
		}
	case inGoFinding:
		return func() (text string) {
			s.inGo(func(lk *redlock.Locker) {
				findings, _ := lk.Doctor(s.t.Context())
				for _, f := range findings {
					text += f.Remedy + "\n"
				}
			})
			return text
		}
	}
	return func() string {
		r := s.run(place)
		if strings.Contains(place, "--json") {
			return jsonAdvice(s.t, r.stdout+r.stderr)
		}
		return r.stdout + r.stderr
	}
}

// jsonAdvice returns the remedies and errors in lines of JSON.
func jsonAdvice(t *testing.T, lines string) (text string) {
	for line := range strings.Lines(lines) {
		fields := cliproc.Decode[struct{ Remedy, Error string }](t, line)
		text += fields.Remedy + "\n" + fields.Error + "\n"
	}
	return text
}

// The error of a lost lease only quotes the error of its last renewal.
func TestALostLeaseSuggestsACommandWithTheSettings(t *testing.T) {
	t.Parallel()
	s := newPostgresScene(t, fromFlags)
	s.do("init --force")
	p := startCommand(t, s.command("run", "--ttl", "4s", "job", "sh", "-c", "echo; exec sleep 1000"))
	p.Line()
	s.sql("DROP SCHEMA locks_shop CASCADE")
	resultOf(p).check(t, anyCode, onStderr.has("run: redlock init "), onStderr.has(" --nodes "+s.settings["nodes"]))
}

// One best-effort call after a loss must not make a checked team's servers look as if they needed that mode.
func TestALossOutweighsLaterBestEffortUse(t *testing.T) {
	t.Parallel()
	s := lostData(t, fromEnv)
	s.do("run --best-effort -w 5 other true")
	for _, line := range []string{"doctor", "status", "run -w 1 job true"} {
		r := s.run(line)
		if said := r.stdout + r.stderr; !strings.Contains(said, "lost its data") || strings.Contains(said, "REDLOCK_BEST_EFFORT") {
			t.Errorf("%s should report the loss, and not ask for best effort: %+v", line, r)
		}
	}
}

// The operator's shell lacks the max-ttl that is in the service's code.
func TestAForcedInitRestoresTheLostMaxTTL(t *testing.T) {
	t.Parallel()
	service := lostData(t, fromEnv)
	operator := *service
	operator.settings = maps.Clone(service.settings)
	delete(operator.settings, "max-ttl")
	service.wantCure(nil, operator.findCommand("doctor", "init --force"), locksWork)
}

// A service has switched to best effort after the loss, with a TTL that the stored configuration would refuse.
func TestAForcedInitIsNotAdvisedIfItShutsClientsOut(t *testing.T) {
	t.Parallel()
	s := lostData(t, fromEnv)
	s.do("run --best-effort --max-ttl 1h --ttl 1h -w 5 other true")
	if r := s.run("doctor"); !strings.Contains(r.stdout, "lost its data") || strings.Contains(r.stdout, "--force") {
		t.Errorf("doctor should report the loss, and not suggest --force: %+v", r)
	}
}

func TestTheMonitorsCommandOverridesTheReadersVariables(t *testing.T) {
	t.Parallel()
	s := &scene{t: t, from: fromFile, settings: map[string]string{"nodes": ownServers(t, 1)[0]}}
	reader := []string{"REDLOCK_NODES=unix:///nowhere", "REDLOCK_NAMESPACE=shop", "REDLOCK_MAX_TTL=5m", "REDLOCK_PLAIN_KEYS=1", "REDLOCK_BEST_EFFORT=1"}
	s.wantCure(reader, s.findCommand(inMonitor, "init"), locksWork)
}

func TestADemoSuggestsNoCommandForRealServers(t *testing.T) {
	t.Parallel()
	if r := run(t, "run", "--demo", "--ttl", "1h", "job", "true"); !strings.HasSuffix(r.stderr, "or raise max-ttl\n") {
		t.Errorf("the advice should be to raise max-ttl: %+v", r)
	}
}

func TestAMistypedNamespaceIsQuestionedAfterAnEviction(t *testing.T) {
	t.Parallel()
	s := &scene{t: t, from: fromFlags, servers: startRedis(t, 1, "--maxmemory", "4mb", "--maxmemory-policy", "allkeys-lru")}
	s.settings = map[string]string{"nodes": s.servers[0].URL(), "namespace": "shpo"}
	for _, page := range strings.Split("abcdefgh", "") {
		s.redis("SETRANGE", page, "1000000", "x")
	}
	s.redis("CONFIG", "SET", "maxmemory", "1gb")
	for _, line := range []string{"doctor", "status", "run -w 1 job true"} {
		r := s.run(line)
		if said := r.stdout + r.stderr; !strings.Contains(said, `namespace "shpo" is spelled`) || strings.Contains(said, "redlock init") {
			t.Errorf("%s should question the namespace, and not advise init: %+v", line, r)
		}
	}
}

func TestTheAdvisedPermissionVerifiesADurableServer(t *testing.T) {
	t.Parallel()
	s := durable(t, fromEnv, "appendfsync", "always")
	s.redis("ACL", "SETUSER", "app", "on", ">secret", "~*", "&*", "+@all", "-config")
	s.settings["nodes"] = "redis://app:secret@" + s.servers[0].Addr()
	r := s.run("doctor")
	advised := regexp.MustCompile(`run: (ACL .*)`).FindStringSubmatch(r.stdout)
	if r.code != 1 || advised == nil {
		t.Fatalf("doctor should warn, and suggest a command: %+v", r)
	}
	s.redis(strings.Fields(strings.ReplaceAll(advised[1], "'", ""))...)
	s.do("doctor")
	s.wantUndisturbed()
}

func TestDeletingTheAdvisedKeysAllowsAChange(t *testing.T) {
	t.Parallel()
	s := newRedisScene(t, fromFlags, 1)
	old := ownServers(t, 1)[0]
	s.do("run --best-effort --max-ttl 1h --ttl 1h job true", "init --force --nodes "+old)
	move := "init --reconfigure --old " + old
	r := s.run(move)
	keys := regexp.MustCompile(`delete the keys (\S+) and (\S+) on`).FindStringSubmatch(r.stdout + r.stderr)
	if keys == nil {
		t.Fatalf("the change should be refused, with keys to delete: %+v", r)
	}
	s.redis("DEL", keys[1], keys[2])
	s.do(move)
	s.wantUndisturbed()
}
