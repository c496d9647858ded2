package sim

import "testing"

// TestReclaims demands that no name has two holders, and that no lease is lost, while nodes lose
// their data under clients with best effort. It takes the flags of TestSim.
func TestReclaims(t *testing.T) {
	const seeds = 40
	runVariantSeeds(t, seeds, ReclaimsConfig,
		"told: reclaimed", "no vote: paused", "ping: failed", "won: shared", "fault: vanish", "fault: restore", "fault: failover")
}
