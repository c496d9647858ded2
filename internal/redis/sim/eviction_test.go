package sim

import "testing"

// TestEviction has nodes evict keys, among the other faults. It takes the flags of TestSim.
func TestEviction(t *testing.T) {
	runVariant(t, EvictionConfig,
		"fault: evict", "fault: squeeze", "evicted: the guard", "evicted: the stored count",
		"quarantine: begun after evict", "quarantine: begun after squeeze")
}
