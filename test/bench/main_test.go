package main

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/need"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/test/bench/internal/load"
	"example.com/redlock/test/bench/internal/peers"
	"example.com/redlock/test/bench/internal/stores"
	"example.com/redlock/test/internal/fixture"
)

func TestMain(m *testing.M) {
	if load.IsWorker() { // load.Run starts this test binary again
		os.Exit(load.Work())
	}
	// The race detector would keep each worker for a second after its end.
	if err := os.Setenv("GORACE", os.Getenv("GORACE")+" atexit_sleep_ms=0"); err != nil {
		panic(err)
	}
	fixture.Main(m, 4)
}

// durations are tried in turn: a busy machine may get nothing done in a short run.
var durations = []time.Duration{100 * time.Millisecond, 500 * time.Millisecond, 2 * time.Second, 10 * time.Second}

func someCycled(r load.Result) bool { return r.WorkerMax > 0 }
func overlapped(r load.Result) bool { return r.Overlaps > 0 }
func allCycled(r load.Result) bool  { return r.WorkerMin > 0 }

// timedOut matches the errors that a busy machine causes in a lock that has timeouts.
var timedOut = regexp.MustCompile(`timeout|timed out|deadline exceeded`)

// measure runs the command for longer and longer, until a run has done enough without an error.
// A run in which a call timed out is repeated. Any other error, and any overlap of a real lock, fails the test.
func measure(t *testing.T, enough func(load.Result) bool, args ...string) (r load.Result) {
	t.Helper()
	for _, d := range durations {
		line, said := output(t, append(args, "-d", d.String())...)
		r = decode(t, line)
		if (r.Errors > 0 && !timedOut.MatchString(said)) || (r.Overlaps > 0 && r.Peer != "naive") {
			t.Fatalf("%v: want no errors but timeouts, and no overlaps of a real lock; got %s%s", args, said, line)
		}
		if r.Errors > 0 {
			t.Logf("%v: %s", args, said)
		} else if enough(r) {
			return r
		}
	}
	t.Fatalf("%v: even the longest run has only %s", args, r.JSON())
	return r
}

func decode(t *testing.T, line []byte) (r load.Result) {
	t.Helper()
	if err := json.Unmarshal(line, &r); err != nil {
		t.Fatalf("%v in %s", err, line)
	}
	return r
}

// output runs the command with -json and a short time. It returns the line and the standard error.
func output(t *testing.T, args ...string) (line []byte, said string) {
	t.Helper()
	if !slices.Contains(args, "-nodes") {
		need.Installed(t, need.Redis)
	}
	var stdout, stderr bytes.Buffer
	if code := run(t.Context(), append([]string{"-json", "-n", "3", "-d", "100ms"}, args...), &stdout, &stderr); code != 0 {
		t.Fatalf("exit code %d: %s", code, stderr.String())
	}
	return stdout.Bytes(), stderr.String()
}

// startWithoutScripts starts a server on which a peer can lock, but not unlock.
func startWithoutScripts(t *testing.T) *redisserver.Server {
	t.Helper()
	return fixture.StartServer(t, redisserver.Options{Args: []string{"--rename-command", "EVALSHA", ""}})
}

// TestALockThatLocksNothingIsSeen: a benchmark that cannot see it would call
// every lock correct.
func TestALockThatLocksNothingIsSeen(t *testing.T) {
	testaid.Nightly(t, "it runs a benchmark in real time")
	t.Parallel()
	for _, crowd := range [][]string{
		{"-c", "4", "-procs", "1"},
		{"-c", "1", "-procs", "2"}, // no two holders in one process
	} {
		measure(t, overlapped, append(crowd, "-peer", "naive", "-n", "1", "-workload", "hot", "-hold", "1ms")...)
	}
}

func TestLocksDoNotOverlapOnAContendedName(t *testing.T) {
	testaid.Nightly(t, "it runs a benchmark in real time")
	t.Parallel()
	for _, peer := range []string{"redlock", "redsync", "redsync-failfast", "redsync-rueidis", "raw"} {
		t.Run(peer, func(t *testing.T) {
			t.Parallel()
			r := measure(t, someCycled, "-peer", peer, "-workload", "hot", "-c", "2", "-procs", "2")
			if r.CyclesPerS == 0 {
				t.Error("no rate:", r.JSON())
			}
			if r.HoldUs != 1000 {
				t.Errorf("held for %d µs; 1 ms is the default here", r.HoldUs)
			}
		})
	}
}

func TestEveryPeerRunsOnOwnNames(t *testing.T) {
	testaid.Nightly(t, "it runs a benchmark in real time")
	t.Parallel()
	for _, peer := range []string{"redlock", "redlock-prometheus", "redsync", "redsync-failfast", "redsync-rueidis", "raw"} {
		t.Run(peer, func(t *testing.T) {
			t.Parallel()
			r := measure(t, allCycled, "-peer", peer, "-c", "3", "-procs", "2")
			if r.Peer != peer || r.Workload != "solo" || r.Nodes != 3 || r.C != 3 || r.Procs != 2 || r.HoldUs != 0 {
				t.Errorf("%+v is another run", r)
			}
			if r.LockP50Us <= 0 || r.LockP50Us > r.LockP99Us || r.LockP99Us > r.LockMaxUs ||
				r.UnlockP50Us <= 0 || r.UnlockP50Us > r.UnlockP99Us {
				t.Errorf("%+v makes no sense", r)
			}
		})
	}
}

func TestEveryCallIsTimed(t *testing.T) {
	testaid.Nightly(t, "it runs a benchmark in real time")
	t.Parallel()
	runs := []string{"-call do-all -batch 2"}
	for _, kind := range peers.CallKinds() {
		runs = append(runs, "-call "+kind)
	}
	for _, peer := range []string{"redsync", "redsync-rueidis", "redislock", "rueidislock", "raw"} {
		runs = append(runs, "-call do -peer "+peer)
	}
	repeated := func(r load.Result) bool { return r.WorkerMin > 1 } // so each call has freed its name, or uses a new one
	for _, args := range runs {
		t.Run(args, func(t *testing.T) {
			t.Parallel()
			if r := measure(t, repeated, append(strings.Fields(args), "-n", "1", "-c", "2")...); r.CyclesPerS == 0 || r.LockP50Us <= 0 {
				t.Error("no rate or no time:", r.JSON())
			}
		})
	}
}

func TestLocksForOneNode(t *testing.T) {
	testaid.Nightly(t, "it runs a benchmark in real time")
	t.Parallel()
	for _, peer := range []string{"redlock", "redislock", "rueidislock"} {
		r := measure(t, someCycled, "-peer", peer, "-n", "1", "-workload", "hot", "-c", "2", "-procs", "2")
		if r.CyclesPerS == 0 {
			t.Error("no rate:", r.JSON())
		}
	}
}

func TestTheFirstLockIsTheOnlyOne(t *testing.T) {
	testaid.Nightly(t, "it runs a benchmark in real time")
	t.Parallel()
	r := measure(t, allCycled, "-workload", "first", "-n", "1", "-best-effort", "-policy", "volatile-lru")
	if r.WorkerMax != 1 || r.LockMaxUs <= 0 {
		t.Errorf("got %s, want one lock for the busiest worker, and the time that it took", r.JSON())
	}
}

func TestCallersWorkBetweenLocks(t *testing.T) {
	testaid.Nightly(t, "it runs a benchmark in real time")
	t.Parallel()
	r := measure(t, allCycled, "-peer", "naive", "-n", "1", "-workload", "hot", "-work", "1h")
	if r.WorkerMax != 1 {
		t.Errorf("%d locks by a caller that works for longer than the run", r.WorkerMax)
	}
}

func TestArrivingRequestsFinish(t *testing.T) {
	testaid.Nightly(t, "it runs a benchmark in real time")
	t.Parallel()
	for _, lock := range []string{"-peer=redlock", "-peer=redsync", "-slots=2"} {
		t.Run(lock, func(t *testing.T) {
			t.Parallel()
			r := measure(t, someCycled, lock, "-n", "1", "-procs", "2", "-workload", "arrivals", "-rate", "100", "-hold", "2ms", "-deadline", "50ms,200ms")
			if r.CapacityPerS <= 0 || r.CapacityPerS > 1000 {
				t.Error("the capacity makes no sense:", r.JSON())
			}
		})
	}
}

func TestSemaphoresAndSetsRunBesideTheirPeers(t *testing.T) {
	testaid.Nightly(t, "it runs a benchmark in real time")
	t.Parallel()
	served := func(r load.Result) bool { return r.Served > 0 && r.CommandsPerRequest >= 1 }
	allServed := func(r load.Result) bool { return r.Served == 1 && r.WorkerMin == load.CallersPerSlot && r.Share > 0 }
	for name, c := range map[string]struct {
		peer, args string
		enough     func(load.Result) bool
	}{
		"fan-out":    {"sorted-set", "-workload fan-out -slots 2 -procs 2 -hold 1ms -deadline 1m", allServed},
		"free slot":  {"sorted-set", "-workload hot -slots 3 -taken 2", someCycled},
		"full":       {"sorted-set", "-workload refusals -slots 2 -rate 100 -deadline 150ms", served},
		"bystanders": {"redislock", "-workload arrivals -batch 2 -items 20 -long-holder -rate 100 -hold 2ms -deadline 150ms", served},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for _, peer := range []string{"redlock", c.peer} {
				measure(t, c.enough, append(strings.Fields(c.args), "-n", "1", "-peer", peer)...)
			}
		})
	}
}

func TestOverlappingSetsAreSeen(t *testing.T) {
	testaid.Nightly(t, "it runs a benchmark in real time")
	t.Parallel()
	measure(t, overlapped, strings.Fields("-peer naive -n 1 -workload arrivals -batch 2 -items 3 -rate 500 -deadline 10ms")...)
}

func TestADeadlineCancelsTheWorkAndIsNoError(t *testing.T) {
	testaid.Nightly(t, "it runs a benchmark in real time")
	t.Parallel()
	// The lock lets every request start, so that the arbiter sees them overlap.
	enough := func(r load.Result) bool { return overlapped(r) && r.ArrivedPerS > 0 }
	r := measure(t, enough, "-peer", "naive", "-n", "1", "-workload", "arrivals", "-rate", "500", "-deadline", "10ms")
	if r.HoldUs != 20_000 || r.CyclesPerS > 0 || r.CapacityPerS <= 0 || r.CapacityPerS > 50 {
		t.Errorf("got %s, want a hold of 20 ms, no cycles, and a capacity above 0 and up to 50 a second", r.JSON())
	}
}

func TestEachCallOfAProgramIsTimed(t *testing.T) {
	testaid.Nightly(t, "it runs a benchmark in real time")
	// This test is not parallel, because the compiler would starve the servers of the others.
	built, err := load.BuildRedlock(t.Context(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	paths := map[string]string{load.Redlock: built, load.Etcdctl: load.Etcdctl, load.Flock: load.Flock}
	for p, packages := range map[load.Program][]need.Package{
		{Name: load.Flock}: nil,
		{Name: load.Etcdctl, Store: stores.Etcd, Servers: 1}:  {need.Etcd, need.Etcdctl},
		{Name: load.Redlock, Store: stores.Etcd, Servers: 1}:  {need.Etcd},
		{Name: load.Redlock, Store: stores.Redis, Servers: 1}: {need.Redis},
	} {
		t.Run(p.Name+" "+p.Store, func(t *testing.T) {
			need.Installed(t, packages...)
			took, err := p.Time(t.Context(), paths[p.Name], 2)
			if err != nil || len(took) != 2 || slices.Min(took) <= 0 {
				t.Errorf("Time returned %v, %v; want two positive durations", took, err)
			}
		})
	}
	t.Run("as a call", func(t *testing.T) {
		need.Installed(t, need.Redis)
		r, err := load.Run(t.Context(), load.Config{
			Peer: "redlock", Workload: load.Solo, Call: load.CallRun, Command: built, N: 1, C: 1, Procs: 1, Batch: 1, Duration: durations[0],
		})
		if err != nil || r.Errors > 0 || r.Server.RepliesPerCycle < 2 || r.Server.CommandsPerCycle < r.Server.RepliesPerCycle {
			t.Errorf("Run returned %+v, %v; want no errors, at least two round trips a call, and as many commands", r, err)
		}
	})
	if took, err := (load.Program{Name: load.Flock}).Time(t.Context(), "false", 2); err == nil {
		t.Errorf("a program that fails was timed: %v", took)
	}
}

func TestLocksOnTheOtherStores(t *testing.T) {
	testaid.Nightly(t, "it runs a benchmark in real time")
	t.Parallel()
	for _, c := range []struct {
		peer, workload string
		server         need.Package
	}{
		{"zookeeper", load.Hot, need.ZooKeeper},
		{"advisory", load.Hot, need.Postgres},
		{"sql", load.Solo, need.Postgres},
		{"etcd", load.Hot, need.Etcd},
	} {
		t.Run(c.peer, func(t *testing.T) {
			t.Parallel()
			need.Installed(t, c.server)
			servers, err := stores.Start(t.Context(), peers.Store(c.peer), 1, "")
			if err != nil {
				t.Fatal(err)
			}
			defer servers.Stop()
			if err := peers.InitNew(t.Context(), servers.URLs); err != nil {
				t.Fatal(err)
			}
			for _, lock := range []string{c.peer, "redlock"} {
				r := measure(t, allCycled, "-peer", lock, "-nodes", servers.URLs[0], "-workload", c.workload, "-c", "2")
				if r.Nodes != 1 {
					t.Errorf("%s ran on %d nodes, want 1: %s", lock, r.Nodes, r.JSON())
				}
			}
			took, err := load.Listing{URL: servers.URLs[0], Names: 70, Rounds: 1, RoundTrip: 20 * time.Millisecond}.Run(t.Context())
			if err != nil || took[0] < 20*time.Millisecond {
				t.Errorf("a list a round trip away: %v, %v", took, err)
			}
		})
	}
}

func TestLeasesAreKept(t *testing.T) {
	testaid.Nightly(t, "it runs a benchmark in real time")
	t.Parallel()
	r := measure(t, func(r load.Result) bool { return r.Holding != nil }, "-workload", "keep", "-leases", "200", "-procs", "2")
	if r.Leases != 400 || r.Lost != 0 || r.MemoryMB < 2 || r.MemoryMB > 2000 {
		t.Errorf("got %+v, want 400 leases, none lost, and 2 to 2000 MB of memory", r.Holding)
	}
}

func TestLeasesThatCannotBeReleasedAreLost(t *testing.T) {
	t.Parallel()
	server := startWithoutScripts(t)
	line, _ := output(t, "-peer", "raw", "-nodes", server.URL(), "-workload", "keep", "-leases", "200")
	if !bytes.Contains(line, []byte(`"lost":200`)) {
		t.Errorf("got %s, want 200 lost leases", line)
	}
}

// TestPlainCommandsAreRequests: raw locks with SET, and unlocks with a script.
func TestPlainCommandsAreRequests(t *testing.T) {
	testaid.Nightly(t, "it runs a benchmark in real time")
	t.Parallel()
	need.Installed(t, need.Redis)
	c := load.Config{Peer: "raw", Workload: load.Solo, N: 1, C: 1, Procs: 1, Batch: 1}
	var r load.Result
	for _, c.Duration = range durations {
		var err error
		if r, err = load.Run(t.Context(), c); err != nil {
			t.Fatal(err)
		}
		if r.WorkerMin >= 20 { // the few requests outside of cycles no longer count
			break
		}
	}
	if r.Server.RequestsPerCycle < 2 || r.Server.RequestsPerCycle >= 3 {
		t.Errorf("%v requests a cycle", r.Server.RequestsPerCycle)
	}
	if r.Server.MicrosPerCycle <= 0 {
		t.Error("the server has used no processor time")
	}
}

func TestTheCostOfLeasesToTheServerIsMeasured(t *testing.T) {
	testaid.Nightly(t, "it runs a benchmark in real time")
	t.Parallel()
	need.Installed(t, need.Redis)
	c := load.Config{Peer: "redlock", Workload: load.Keep, N: 1, C: 1, Procs: 2, Batch: 1, Leases: 2000, Duration: peers.TTL / 2}
	r, err := load.Run(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	if cost := r.Server; cost.MicrosPerRenewal <= 0 || cost.BytesPerLease < 100 || cost.KeysLeft < 1 || cost.KeysLeft > float64(10+r.Lost) {
		t.Errorf("%+v makes no sense", cost)
	}
}

func TestAProfileIsWritten(t *testing.T) {
	testaid.Nightly(t, "it runs a benchmark in real time")
	t.Parallel()
	path := filepath.Join(t.TempDir(), "cpu")
	measure(t, allCycled, "-peer", "naive", "-n", "1", "-cpuprofile", path)
	if profile, err := os.ReadFile(path); len(profile) == 0 {
		t.Error("no profile:", err)
	}
}

func TestABatchCountsEveryLock(t *testing.T) {
	testaid.Nightly(t, "it runs a benchmark in real time")
	t.Parallel()
	r := measure(t, allCycled, "-peer", "raw", "-batch", "50")
	if r.WorkerMin%50 != 0 {
		t.Errorf("%d locks in batches of 50", r.WorkerMin)
	}
}

func TestFrozenServersStandStill(t *testing.T) {
	testaid.Nightly(t, "it runs a benchmark in real time")
	t.Parallel()
	measure(t, allCycled, "-peer", "redlock", "-freeze", "1", "-c", "2")
	if line, _ := output(t, "-peer", "redsync", "-freeze", "2"); someCycled(decode(t, line)) {
		t.Errorf("locked without a quorum: %s", line)
	}
}

func TestLatencyIsThatOfARoundTrip(t *testing.T) {
	testaid.Nightly(t, "it runs a benchmark in real time")
	t.Parallel()
	const added = 20 * time.Millisecond
	r := measure(t, allCycled, "-peer", "raw", "-latency", added.String())
	if r.LockP50Us < float64(added.Microseconds()) {
		t.Errorf("lock p50 %v µs with %v added", r.LockP50Us, added)
	}
}

func TestServersOfOthersAreUsedAndKept(t *testing.T) {
	testaid.Nightly(t, "it runs a benchmark in real time")
	t.Parallel()
	var servers [3]*redisserver.Server
	for i := range servers {
		servers[i] = fixture.StartServer(t, redisserver.Options{})
	}
	urls := []string{servers[0].URL(), servers[1].Addr(), servers[2].URL()} // with scheme and without
	if err := peers.InitNew(t.Context(), urls); err != nil {
		t.Fatal(err)
	}
	for _, peer := range []string{"redlock", "redsync", "raw"} {
		r := measure(t, allCycled, "-peer", peer, "-nodes", strings.Join(urls, ","))
		if r.Nodes != 3 {
			t.Errorf("%s ran on %d nodes, want 3: %+v", peer, r.Nodes, r)
		}
	}
	for _, s := range servers {
		if !s.Alive() {
			t.Errorf("%s is gone", s.Addr())
		}
	}
}

func TestErrorsOfAPeerAreCounted(t *testing.T) {
	testaid.Nightly(t, "it runs a benchmark in real time")
	t.Parallel()
	server := startWithoutScripts(t)
	for _, peer := range []string{"redsync", "raw"} {
		var r load.Result
		var said string
		for _, d := range durations {
			var line []byte
			line, said = output(t, "-peer", peer, "-nodes", server.URL(), "-d", d.String())
			if r = decode(t, line); r.Errors > 0 || someCycled(r) {
				break
			}
		}
		if r.Errors == 0 || r.WorkerMax > 0 || !strings.Contains(said, "errors, the first: ") {
			t.Errorf("%s: %d errors and %d cycles; standard error: %s", peer, r.Errors, r.WorkerMax, said)
		}
	}
}

// TestNothingIsLeftBehind: a server that was not stopped leaves its folder.
func TestNothingIsLeftBehind(t *testing.T) {
	testaid.Nightly(t, "it runs a benchmark in real time")
	t.Setenv("TMPDIR", t.TempDir())
	measure(t, allCycled, "-peer", "redlock", "-procs", "2")
	left, err := os.ReadDir(os.TempDir())
	if err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}
