package sim

import (
	"flag"
	"testing"

	"example.com/redlock/internal/testutil/testaid"
)

var (
	simSeed   = flag.Uint64("sim.seed", 0, "run from this seed on, instead of the fixed ones")
	simSeeds  = flag.Uint64("sim.seeds", 0, "how many seeds to run; 1 if only -sim.seed is given, and then TestSim prints a trace")
	simFrom   = flag.Uint64("sim.from", 0, "run the usual number of seeds, but from this one on")
	simAll    = flag.Bool("sim.all", false, "TestSim continues after a seed that fails")
	simScript = flag.String("sim.script", "", "run this script instead of the one generated from -sim.seed")
)

// seedRange returns the seeds that the flags ask for. Without flags it returns the test's fixed
// seeds, which are 1 to total, or a sample of them.
func seedRange(total uint64) (first, count uint64, fixed bool) {
	if *simFrom != 0 {
		return *simFrom, sampleSize(total), false
	}
	if *simSeed == 0 && *simSeeds == 0 {
		return 1, sampleSize(total), true
	}
	return *simSeed, max(*simSeeds, 1), false
}

// sampleSize returns how many of a test's seeds to run. That is all of them, except with -short and
// with the race detector, which is too slow for that.
func sampleSize(total uint64) uint64 {
	if !testing.Short() && !testaid.RaceDetector {
		return total
	}
	const fewest = 4 // the drills and TestStamps take turns among four cases
	return max(total/40, min(total, fewest))
}

// costlySeeds returns total at night, and a quarter of it otherwise. It is for the tests that take longest.
func costlySeeds(total uint64) uint64 {
	if testaid.IsNightly() {
		return total
	}
	return max(total/4, min(total, 4))
}
