package sim

import "testing"

// TestFailover has two masters serve one node, among the other faults. It takes the flags of TestSim.
func TestFailover(t *testing.T) {
	runVariant(t, FailoverConfig,
		"fault: failover", "quarantine: begun after failover", "quarantine: begun after failback",
		"failover: the old master has promised", "failover: the new master has extended")
}
