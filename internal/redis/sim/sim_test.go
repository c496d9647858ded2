package sim

import (
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"example.com/redlock/internal/testutil/soak"
)

// fixedSeeds is how many seeds must pass before a change is merged.
const fixedSeeds = 2000

// TestSim runs the fixed seeds, or those that the flags ask for:
//
//	make sim SEED=17
//	make sim SEED=17 SCRIPT='freeze(n1)@1s'
//	make sim SEED=10000 SEEDS=5000
func TestSim(t *testing.T) {
	first, count, fixed := seedRange(fixedSeeds)
	if count == 1 {
		runOne(t, first, generateRun)
		return
	}
	if *simScript != "" {
		t.Fatal("a script needs exactly one seed, which determines its nodes and clients")
	}
	counts := runSeeds(t, first, count, generateRun)
	if fixed && count == fixedSeeds && !t.Failed() {
		expectAllEvents(t, counts)
	}
}

// TestMinority checks that callers are unaffected while at most N − q nodes are unavailable. It takes the
// flags of TestSim.
func TestMinority(t *testing.T) {
	generate := func(seed uint64) (Config, Script) { return MinorityConfig(seed), nil }
	first, count, _ := seedRange(fixedSeeds / 4)
	if count == 1 {
		runOne(t, first, generate)
		return
	}
	runSeeds(t, first, count, generate)
}

// variantSeeds is how many seeds each variant of the simulation runs.
const variantSeeds = 150

// runVariant is like TestSim for another kind of configuration. The expected events must occur in the fixed seeds.
func runVariant(t *testing.T, variant func(seed uint64) Config, expected ...string) {
	runVariantSeeds(t, variantSeeds, variant, expected...)
}

// runVariantSeeds is runVariant with another number of fixed seeds.
func runVariantSeeds(t *testing.T, seeds uint64, variant func(seed uint64) Config, expected ...string) {
	generate := func(seed uint64) (Config, Script) {
		c := variant(seed)
		return c, GenerateScript(c)
	}
	first, count, fixed := seedRange(seeds)
	if count == 1 {
		runOne(t, first, generate)
		return
	}
	counts := runSeeds(t, first, count, generate)
	if fixed && count == seeds && !t.Failed() {
		expectEvents(t, counts, expected)
	}
}

// TestSoakSim runs many more seeds, and logs the throughput.
func TestSoakSim(t *testing.T) {
	soak.Only(t)
	const seeds = 14_000
	began := time.Now()
	counts := runSeeds(t, 1_000_000, seeds, generateRun)
	t.Logf("%.0f seeds a minute", seeds/time.Since(began).Minutes())
	expectAllEvents(t, counts)
	expectEvents(t, counts, []string{"queue: overtaken by an earlier ticket"}) // too rare for the fixed seeds
}

func TestSoakWalk(t *testing.T) {
	soak.Only(t)
	runWalks(t, 1_000_000, 150_000)
}

func generateRun(seed uint64) (Config, Script) {
	c := GenerateConfig(seed)
	return c, GenerateScript(c)
}

// runOne runs one seed and prints its trace.
func runOne(t *testing.T, seed uint64, generate func(seed uint64) (Config, Script)) {
	c, script := generate(seed)
	if *simScript != "" {
		var err error
		if script, err = Parse(*simScript); err != nil {
			t.Fatal(err)
		}
	}
	r := Run(c, script, t.Output())
	reportRun(t, r)
	t.Logf("%v\nscript: %v\n%v", c, script, r.Counts)
}

// runSeeds runs seeds on all processors and stops after the first that fails.
func runSeeds(t *testing.T, first, count uint64, generate func(seed uint64) (Config, Script)) *Counts {
	t.Helper()
	total, excused := newCounts(), excusedRuns{}
	var (
		mu      sync.Mutex
		wg      sync.WaitGroup
		next    atomic.Uint64
		failed  atomic.Bool
		longest float64
	)
	for range runtime.GOMAXPROCS(0) {
		wg.Go(func() {
			for i := next.Add(1) - 1; i < count && !failed.Load(); i = next.Add(1) - 1 {
				c, script := generate(first + i)
				r := Run(c, script, nil)
				mu.Lock()
				total.Add(r.Counts)
				excused.add(r.Counts)
				longest = max(longest, r.Progress.Seconds()/c.ProgressTimeout(r.Script).Seconds())
				if reportRun(t, r) {
					failed.Store(!*simAll)
				}
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	t.Logf("progress took at most %.2f of ProgressTimeout\n%v", longest, total)
	excused.expectFew(t, count)
	return total
}

// reportRun fails t with what went wrong in a run and how to run it again.
func reportRun(t *testing.T, r *Result) (failed bool) {
	t.Helper()
	failures := r.Failures
	if r.ExpectLinearizable {
		failures = append(failures, checkLinearizable(r.History)...)
	}
	for i, f := range failures {
		if i < 5 {
			t.Errorf("seed %d failed: %s", r.Config.Seed, f)
		}
	}
	switch {
	case len(failures) == 0:
	case t.Name() == "TestSim", t.Name() == "TestSoakSim":
		t.Logf("%v\nmake sim SEED=%d SCRIPT='%v'", r.Config, r.Config.Seed, r.Script)
	default:
		t.Logf("%v\nscript: %v\ngo test ./internal/redis/sim -run %s -sim.seed=%d", r.Config, r.Script, t.Name(), r.Config.Seed)
	}
	return len(failures) > 0
}

func TestRunsAreDeterministic(t *testing.T) {
	for seed := range sampleSize(20) {
		c := GenerateConfig(seed)
		one, two := Run(c, GenerateScript(c), nil), Run(c, GenerateScript(c), nil)
		if one.Events != two.Events || fmt.Sprint(one.Counts) != fmt.Sprint(two.Counts) || len(one.History) != len(two.History) {
			t.Errorf("seed %d: two runs differ: %d and %d events", seed, one.Events, two.Events)
		}
	}
}
