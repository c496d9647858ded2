package sim

import (
	"testing"
	"time"
)

// threeNodes returns a configuration with three nodes and correct clocks, and the script parsed from faults.
func threeNodes(t *testing.T, seed uint64, clients int, faults string) (Config, Script) {
	script, err := Parse(faults)
	if err != nil {
		t.Error(err)
	}
	return Config{
		Seed: seed, Nodes: 3, Quorum: 2, Clients: clients, Names: 1, Workers: 1,
		MinTTL: time.Second, MaxTTL: 5 * time.Second, Drift: GenerateConfig(seed).Drift,
		Latency: time.Millisecond, MaxHold: time.Second / 10, FaultPeriod: 6 * time.Second,
		NodeOffset: make([]time.Duration, 3), ClientOffset: make([]time.Duration, clients),
	}, script
}

// TestStamps makes clocks jump after one process has stored a stamp and before the next process reads it.
// Generated scripts rarely combine these events in one quarantine.
func TestStamps(t *testing.T) {
	const stamped = "restart(n0,keep)@0s crash(c0)@4s "
	scripts := []string{
		"step(n1,+1h)@3s wall(c0,+1h)@3s",
		"step(n*,+1h)@3s",
		"step(n0,+1h)@3s wall(c0,+1h)@3s down(n1)@3s down(n2)@3s",
		"restart(n0,keep)@3s",
	}
	first, count, _ := seedRange(40)
	runSeeds(t, first, count, func(seed uint64) (Config, Script) {
		c, script := threeNodes(t, seed, 1, stamped+scripts[seed%uint64(len(scripts))])
		c.FaultPeriod = 2 * c.MaxTTL
		return c, script
	})
}

// TestQuarantineElapsesUnwatched lets one process store a stamp and crash. The next process starts after
// the quarantine time has passed, and must not have to wait again.
func TestQuarantineElapsesUnwatched(t *testing.T) {
	first, _, _ := seedRange(1)
	c, script := threeNodes(t, first, 1, "flush(n*)@0s crash(c0)@2s suspend(c0,70s)@2s")
	c.FaultPeriod = 80 * time.Second
	expectHold(t, Run(c, script, nil), 72*time.Second, 76*time.Second)
}

// expectHold checks that a run has no failures, and that some client acquired a lock between from and to.
func expectHold(t *testing.T, r *Result, from, to time.Duration) {
	t.Helper()
	reportRun(t, r)
	for _, h := range r.History {
		if start := h.Start.Sub(0); from <= start && start <= to {
			return
		}
	}
	t.Errorf("seed %d failed: progress: no client has won between %v and %v", r.Config.Seed, from, to)
}
