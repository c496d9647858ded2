package sim

import "testing"

// TestClockJumps lets the clocks of all nodes jump ahead while leases are held. It takes the flags of TestSim.
func TestClockJumps(t *testing.T) {
	runVariantSeeds(t, 2*variantSeeds, ClockJumpsConfig,
		"answer: raise disputed", "answer: enter disputed", "answer: extend disputed", "answer: release disputed",
		"won: best-effort", "won: checked", "won: shared", "resume: won")
}
