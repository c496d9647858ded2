package sim

import (
	"testing"
	"time"
)

// TestBestEffort mixes best-effort clients with clients in the checked mode. It takes the flags of TestSim.
func TestBestEffort(t *testing.T) {
	runVariant(t, BestEffortConfig,
		"won: best-effort", "won: checked", "best effort: served by a node that lost data", "no vote: mismatch", "round: fatal")
}

// TestBestEffortSkipsQuarantine checks that a best-effort client acquires a lock right after a data loss,
// while a client in the checked mode is still waiting for the quarantine.
func TestBestEffortSkipsQuarantine(t *testing.T) {
	for _, loss := range []string{"flush(n*)", "restart(n*,keep)", "promote(n*,1s)", "evict(n*)"} {
		c, script := threeNodes(t, 1, 2, loss+"@2s")
		c.BestEffort = 1
		expectHold(t, Run(c, script, nil), 2100*time.Millisecond, 4*time.Second)
	}
}
