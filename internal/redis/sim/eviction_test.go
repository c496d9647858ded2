package sim

import "testing"

// TestEviction adds key evictions to the usual faults. It takes the flags of TestSim.
func TestEviction(t *testing.T) {
	runVariant(t, EvictionConfig,
		"fault: evict", "fault: squeeze", "evicted: the guard", "evicted: the stored count",
		"quarantine: begun after evict", "quarantine: begun after squeeze")
}
