package sim

import (
	"testing"
	"time"
)

// TestBestEffort has clients with best effort beside checked ones. It takes the flags of TestSim.
func TestBestEffort(t *testing.T) {
	runVariant(t, BestEffortConfig,
		"won: with best effort", "won: checked", "best effort: served by a node that forgot", "no vote: mismatch", "round: fatal")
}

// TestBestEffortSkipsQuarantine, while the checked client beside it waits for the quarantine.
func TestBestEffortSkipsQuarantine(t *testing.T) {
	for _, loss := range []string{"flush(n*)", "restart(n*,keep)", "promote(n*,1s)", "evict(n*)"} {
		c, script := threeNodes(t, 1, 2, loss+"@2s")
		c.BestEffort = 1
		expectHold(t, Run(c, script, nil), 2100*time.Millisecond, 4*time.Second)
	}
}
