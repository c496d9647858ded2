package sim

import (
	"math"
	"strings"
	"testing"
)

// maxExcusedShare is the largest share of runs that may need each excuse. Without a limit, a mistake that
// excused most runs would turn a check off unnoticed. Each limit is well above the share in the variant that
// needs the excuse most often, so that it holds for other seeds too. Run a test with -v to see its shares.
var maxExcusedShare = map[string]float64{
	"lease ended by an abandoned key":   0.02,
	"no progress behind a spared lease": 0.02,
	"no progress with CounterOnly":      0.2,
	"no progress in best-effort mode":   0.05,
	"progress unchecked":                0.6, // see mustRecover
	"spared lease left behind":          0.03,
	"tokens out of order":               0.05,
	"too much credit from a stamp":      0.06,
	"two holders":                       0.3,
	"update lost without the gate":      0.95, // the lock alone does not promise to stop a late write
}

// excusedRuns counts the runs that needed each excuse, however often they needed it.
type excusedRuns map[string]int

func (e excusedRuns) add(run *Counts) {
	for event := range run.events {
		if excuse, ok := strings.CutPrefix(event, "excused: "); ok {
			e[excuse]++
		}
	}
}

// expectFew checks the counts against maxExcusedShare. A small sample can exceed a share by chance, so
// the limit adds three standard deviations, and two runs for the rarest excuses.
func (e excusedRuns) expectFew(t *testing.T, runs uint64) {
	t.Helper()
	for excuse, got := range e {
		share, listed := maxExcusedShare[excuse]
		mean := share * float64(runs)
		limit := int(math.Ceil(mean+3*math.Sqrt(mean*(1-share)))) + 2
		switch {
		case !listed:
			t.Errorf("the excuse %q needs a limit in maxExcusedShare", excuse)
		case got > limit:
			t.Errorf("%q was excused in %d of %d runs, want at most %d", excuse, got, runs, limit)
		default:
			t.Logf("%q was excused in %d of %d runs", excuse, got, runs)
		}
	}
}
