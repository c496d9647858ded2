package main

import (
	"bytes"
	"context"
	"encoding/xml"
	"errors"
	"io"
	"log"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"example.com/redlock/fence"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/need"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/test/internal/client"
	"example.com/redlock/test/internal/fixture"
	"example.com/redlock/test/internal/history"
	"example.com/redlock/test/internal/setup"
)

func TestMain(m *testing.M) {
	client.Main(otherLocks)
	fixture.Main(m, 8)
}

// onRealServers checks that the programs needed to play a scenario are installed, and marks the test as parallel.
func onRealServers(t *testing.T) {
	t.Helper()
	need.Installed(t, need.Redis, need.CCompiler)
	t.Parallel()
}

func scenarioOf(file string) scenario {
	return scenarios[slices.IndexFunc(scenarios, func(s scenario) bool { return s.file == file })]
}

func readFile(t *testing.T, path string) []byte {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func newPage(t *testing.T, text string) (path string) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "test", "scenarios", "README.md")
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestBothModesAreSafeAfterARestart(t *testing.T) {
	testaid.Nightly(t, "it plays a scenario in real time")
	onRealServers(t)
	s := scenarioOf("restart")
	path := newPage(t, "before\n"+beginMark+"old\n"+endMark+"after\n")
	if err := run(t.Context(), path, []scenario{s}, t.Output()); err != nil {
		t.Fatal(err)
	}
	want := "before\n" + beginMark + `
## Second holders

| what happens | servers | redsync | Redlock | Redlock, best effort | Redlock, max-ttl 4 s |
|---|---|---|---|---|---|
| [A node restarts without its data](../../docs/scenarios/restart.svg) | three nodes | **two holders and a stale write** | safe | safe | not run |

## Lost updates

| what happens | redsync | Redlock | Redlock, best effort | Redlock, best effort, with a gate |
|---|---|---|---|---|
| A node restarts without its data | … | 0 of 4 | 0 of 4 | 0 of 4 |
| Total | … | 0 of 4 | 0 of 4 | 0 of 4 |

## Running jobs

| what happens | redsync | Redlock | Redlock, best effort |
|---|---|---|---|
| A node restarts without its data | … | survives | survives |

` + endMark + "after\n"
	// With a long job, redsync's outcome depends on whether the restart is over before its first renewal.
	pattern := regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(want), "…", "[^|]+") + "$")
	if got := string(readFile(t, path)); !pattern.MatchString(got) {
		t.Errorf("the page is\n%s\nwant\n%s", got, want)
	}
	svg := readFile(t, filepath.Join(filepath.Dir(path), s.picturePath()))
	if err := xml.Unmarshal(svg, new(struct{})); err != nil || !bytes.Contains(svg, []byte("in quarantine")) {
		t.Errorf("parse error %v, want valid XML that shows a quarantine:\n%s", err, svg)
	}
}

// The short max-ttl keeps B from waiting for 45 s. A's job then outlasts both its TTL and the quarantine.
func TestACheckedJobSurvivesARestartAndAFlush(t *testing.T) {
	testaid.Nightly(t, "it plays a scenario in real time")
	onRealServers(t)
	for _, file := range []string{"single", "flush"} {
		t.Run(file, func(t *testing.T) {
			t.Parallel()
			o, err := scenarioOf(file).playUntilValid(t.Context(), shortPause.renewing(), log.New(t.Output(), "", 0))
			if err != nil {
				t.Fatal(err)
			}
			if o.jobCell() != "survives" || len(o.brokenPromises()) > 0 {
				t.Errorf("got the outcome %q and the violations %v, want a job that survives as the only holder", o.jobCell(), o.brokenPromises())
			}
			if want := (updates{accepted: 2}); o.plain != want {
				t.Errorf("%v updates were lost, want %v", o.plain, want)
			}
		})
	}
}

// In these scenarios best effort has two holders, and both of them write.
func TestBestEffortLosesNoUpdateBehindAGate(t *testing.T) {
	testaid.Nightly(t, "it plays a scenario in real time")
	onRealServers(t)
	for _, file := range []string{"flush", "single-twice", "single-clock-days"} {
		t.Run(file, func(t *testing.T) {
			t.Parallel()
			o, err := scenarioOf(file).playUntilValid(t.Context(), bestEffort, log.New(t.Output(), "", 0))
			if err != nil {
				t.Fatal(err)
			}
			if want := (updates{accepted: 2, lost: 1}); o.plain != want {
				t.Errorf("without a gate, %v updates were lost, want %v", o.plain, want)
			}
			if want := (updates{accepted: 1}); o.gated != want {
				t.Errorf("behind the gate, %v updates were lost, want %v", o.gated, want)
			}
		})
	}
}

// B is a new process, which often reaches the new master before A does.
func TestBestEffortIsSafeAfterASentinelFailover(t *testing.T) {
	testaid.Nightly(t, "it plays a scenario in real time")
	onRealServers(t)
	o, err := scenarioOf("sentinel").playUntilValid(t.Context(), bestEffort, log.New(t.Output(), "", 0))
	if err != nil {
		t.Fatal(err)
	}
	if o.hasTwoHolders() {
		t.Errorf("got the outcome %q, want one holder at a time", o.cell())
	}
}

func TestBothModesAreSafeWhenTheOnlyClockJumps(t *testing.T) {
	testaid.Nightly(t, "it plays a scenario in real time")
	onRealServers(t)
	for _, l := range []lock{checked, bestEffort.renewing()} {
		t.Run(l.String(), func(t *testing.T) {
			t.Parallel()
			o, err := scenarioOf("single-clock").playUntilValid(t.Context(), l, log.New(t.Output(), "", 0))
			if err != nil {
				t.Fatal(err)
			}
			if o.safety() != "safe" {
				t.Errorf("got the outcome %q, want it safe", o.cell())
			}
		})
	}
}

// This is the limit that the README states for one server, and its remedy.
func TestOnlyAGateHelpsWhenTheOnlyClockJumpsWithTheTakers(t *testing.T) {
	testaid.Nightly(t, "it plays a scenario in real time")
	onRealServers(t)
	s := scenarioOf("single-clock-taker")
	s.gated = true
	o, err := s.playUntilValid(t.Context(), checked, log.New(t.Output(), "", 0))
	if err != nil {
		t.Fatal(err)
	}
	if o.cell() != "**two holders**" || len(o.brokenPromises()) > 0 {
		t.Errorf("got the outcome %q and the violations %v, want two holders but no stale write", o.cell(), o.brokenPromises())
	}
}

// Every lock in the table is safe in this scenario, so this test proves that the scenario can detect an unsafe lock.
func TestLateAnswersGiveTheNaiveLockTwoHolders(t *testing.T) {
	testaid.Nightly(t, "it plays a scenario in real time")
	onRealServers(t)
	o, err := scenarioOf("late").playUntilValid(t.Context(), lock{name: "naive", kind: client.Naive}, log.New(t.Output(), "", 0))
	if err != nil {
		t.Fatal(err)
	}
	if !o.hasTwoHolders() {
		t.Errorf("got the outcome %q, want two holders", o.cell())
	}
}

// Best effort has no quarantine, so it shows that the faster script still takes the lock away while A holds it.
func TestAScaledScriptStillHitsTheHolder(t *testing.T) {
	testaid.Nightly(t, "it plays a scenario in real time")
	onRealServers(t)
	unchecked := bestEffort
	unchecked.maxTTL = shortPause.maxTTL
	o, err := scenarioOf("flush").playUntilValid(t.Context(), unchecked, log.New(t.Output(), "", 0))
	if err != nil {
		t.Fatal(err)
	}
	if !o.hasTwoHolders() {
		t.Errorf("got the outcome %q, want two holders", o.cell())
	}
}

func TestAFaultThatIsNotInjectedIsAnError(t *testing.T) {
	testaid.Nightly(t, "it plays a scenario in real time")
	onRealServers(t)
	durable := servers{start: func(ctx context.Context) (*setup.Setup, error) {
		return setup.StartRedis(ctx, 3, redisserver.Options{Args: []string{"--appendonly", "yes", "--appendfsync", "always"}})
	}}
	for name, s := range map[string]scenario{
		"nothing is forgotten": {servers: durable, script: (*play).nodeRestarts},
		"nothing is done":      {servers: oneNode, script: func(*play, context.Context) error { return nil }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if _, err := s.play(t.Context(), withRedsync); !errors.Is(err, errMissed) {
				t.Errorf("got %v, want errMissed", err)
			}
		})
	}
}

// No lock can detect that its key and its trace were deleted by hand, so that is a reliable way to cause a violation.
func TestViolationOutranksMissedFault(t *testing.T) {
	testaid.Nightly(t, "it plays a scenario in real time")
	onRealServers(t)
	s := scenario{servers: oneNode, script: func(p *play, ctx context.Context) error {
		first, err := begin(ctx, p.a, job)
		if err != nil {
			return err
		}
		if _, err := p.Nodes[0].Redis.Do(ctx, "DEL", "redlock:{"+job.Name+"}", "redlock:{"+job.Name+"}:trace"); err != nil {
			return err
		}
		_, err = begin(ctx, p.b, job)
		return errors.Join(err, first.Read(), errMissed)
	}}
	_, err := s.play(t.Context(), checked)
	if err == nil || errors.Is(err, errMissed) || !strings.Contains(err.Error(), "a promise is broken") {
		t.Errorf("got %v, want a broken promise instead of errMissed", err)
	}
}

func TestAPageWithoutMarksIsRefusedBeforeAnyPlay(t *testing.T) {
	unplayable := []scenario{{}}
	for _, text := range []string{"", beginMark, endMark + beginMark} {
		if err := run(t.Context(), newPage(t, text), unplayable, io.Discard); err == nil || !strings.Contains(err.Error(), "no place") {
			t.Errorf("page %q: got %v, want an error that there is no place for the tables", text, err)
		}
	}
}

// event returns an event of call id that occurs the given number of seconds into a history.
func event(second time.Duration, id int, kind history.Kind) history.Event {
	return history.Event{At: second * time.Second, ID: id, Kind: kind, Name: job.Name}
}

// judged returns the outcome of a history that follows a fault.
func judged(t *testing.T, s scenario, l lock, h history.History) outcome {
	t.Helper()
	o, err := s.judge(l, append(history.History{event(0, 9, history.Fault)}, h...))
	if err != nil {
		t.Fatal(err)
	}
	return o
}

func TestAGateCountsOnlyForALockWithTokens(t *testing.T) {
	suspended := func(token fence.Token) history.History {
		h := history.History{
			event(0, 1, history.Asked), event(0, 1, history.Granted), event(8, 1, history.Valid),
			event(9, 2, history.Asked), event(9, 2, history.Granted), event(10, 2, history.DidWrite),
			event(11, 1, history.DidWrite), event(11, 1, history.Refused),
		}
		h[1].Token = token
		h[4].Token = 2 * token
		h[7].Gated = true
		return h
	}
	for _, tt := range []struct {
		token fence.Token
		gated bool
		want  string
	}{{1, true, "safe"}, {1, false, "**a stale write**"}, {0, true, "**a stale write**, because it has no tokens for a gate"}} {
		if got := judged(t, scenario{gated: tt.gated}, checked, suspended(tt.token)).cell(); got != tt.want {
			t.Errorf("token %d, gated %v: got %q, want %q", tt.token, tt.gated, got, tt.want)
		}
	}
}

func TestALostUpdateFailsTheRunOnlyBehindAGate(t *testing.T) {
	for _, gated := range []bool{false, true} {
		h := history.History{
			event(0, 1, history.Asked), event(0, 1, history.Granted), event(1, 2, history.Asked), event(1, 2, history.Granted),
		}
		for _, e := range []history.Event{
			event(2, 1, history.DidRead), event(3, 2, history.DidRead), event(4, 2, history.DidWrite), event(5, 1, history.DidWrite),
		} {
			e.Gated = gated
			h = append(h, e)
		}
		r := result{outcomes: []outcome{judged(t, scenario{}, bestEffort, h)}}
		if err := r.check(); (err != nil) != gated {
			t.Errorf("behind a gate: %t: got %v, want an error: %t", gated, err, gated)
		}
	}
}

func TestOutageLengthIsReported(t *testing.T) {
	for _, tt := range []struct {
		lock lock
		end  history.Event
		want string
	}{
		{checked, event(4, 2, history.Granted), "safe"},
		{checked, event(47, 2, history.Granted), "safe, but no lock for 45 to 50 s"},
		{checked, event(56, 2, history.GaveUp), "safe, but no lock for the rest of the run"},
		{shortPause, event(4, 2, history.Granted), "safe, but no lock for 3 to 4 s"},
	} {
		h := history.History{event(0, 1, history.Asked), event(0, 1, history.Granted), event(1, 2, history.Asked), tt.end}
		if got := judged(t, scenario{}, tt.lock, h).cell(); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.lock.name, got, tt.want)
		}
	}
}

func TestALockThatTheRivalNeverGetsIsNotCalledSafe(t *testing.T) {
	h := history.History{
		event(0, 9, history.Fault),
		event(0, 1, history.Asked), event(0, 1, history.Granted),
		event(1, 2, history.Asked), event(2, 2, history.GaveUp),
	}
	h[3].Actor = "B"
	if _, err := (scenario{}).judge(withRedsync, h); err == nil || !strings.Contains(err.Error(), "B never got the lock") {
		t.Errorf("got %v, want an error that B never got the lock", err)
	}
}

var twoHolders = history.History{
	event(0, 9, history.Fault),
	event(0, 1, history.Asked), event(0, 1, history.Granted),
	event(1, 2, history.Asked), event(1, 2, history.Granted),
	event(2, 1, history.Valid), event(2, 2, history.Valid),
}

func TestAMissedFaultDoesNotHideABrokenPromise(t *testing.T) {
	for _, l := range locks {
		err := scenario{}.preferViolation(errMissed, l, twoHolders)
		if repeated := errors.Is(err, errMissed); err == nil || repeated == (l.kind == client.Checked) {
			t.Errorf("%s: got %v, want a violation for the checked lock and errMissed for the others", l.name, err)
		}
		if err := (scenario{}).preferViolation(errMissed, l, twoHolders[:1]); !errors.Is(err, errMissed) {
			t.Errorf("%s, without a holder: got %v, want errMissed", l.name, err)
		}
	}
}

func TestTwoHoldersBreakOnlyThePromiseOfTheCheckedLock(t *testing.T) {
	for _, l := range locks {
		o, err := scenario{}.judge(l, twoHolders)
		broken := len(o.brokenPromises()) > 0
		if err != nil || o.cell() != "**two holders**" || broken != (l.kind == client.Checked) {
			t.Errorf("%s: got error %v, outcome %q and violations %v, want two holders, which is a violation only for the checked lock", l.name, err, o.cell(), o.brokenPromises())
		}
	}
}

func TestAShortMaxTTLMayNotAddASecondHolder(t *testing.T) {
	s := scenario{mayOverlap: true}
	two := twoHolders[1:]
	one := two[:2]
	for name, tt := range map[string]struct {
		usual, short history.History
		wantErr      bool
	}{
		"with neither":            {one, one, false},
		"with both":               {two, two, false},
		"only with the default":   {two, one, false},
		"only with the short one": {one, two, true},
	} {
		r := result{s, []outcome{judged(t, s, checked, tt.usual), judged(t, s, shortPause, tt.short)}}
		if err := r.check(); (err != nil) != tt.wantErr {
			t.Errorf("two holders %s: got %v, want an error: %t", name, err, tt.wantErr)
		}
	}
}
