package sim

import (
	"testing"
	"time"
)

// TestDistrust makes the clock of a fast node jump, or rolls its data back, while rounds are waiting for
// the slow nodes. Generated scripts rarely hit that moment.
func TestDistrust(t *testing.T) {
	script, err := Parse(`slow(n0->c*,10ms)@0s slow(n1->c*,100ms)@0s slow(n2->c*,100ms)@0s
		step(n0,+1m)@1s step(n0,+1m)@4s step(n0,+1m)@7s rewind(n0,1s)@10s`)
	if err != nil {
		t.Fatal(err)
	}
	first, count, _ := seedRange(40)
	runSeeds(t, first, count, func(seed uint64) (Config, Script) {
		return Config{
			Seed: seed, Nodes: 3, Quorum: 2, Clients: 1, Names: 2, Workers: 3, Readers: 1,
			MinTTL: time.Second / 2, MaxTTL: 2 * time.Second, NodeTimeout: time.Second, Drift: GenerateConfig(seed).Drift,
			Latency: time.Millisecond, MaxHold: time.Second / 10, FaultPeriod: 11 * time.Second,
			NodeOffset: make([]time.Duration, 3), ClientOffset: make([]time.Duration, 1),
		}, script
	})
}

// TestClockDaysAhead makes the only node's clock jump so far that the traces expire too. A client that has just started
// has no earlier reading of that clock, so only its refusal keeps it from becoming a second holder.
func TestClockDaysAhead(t *testing.T) {
	script, err := Parse(`step(n0,+48h)@1s crash(c0)@1s crash(c1)@1s crash(c2)@1s step(n0,-48h)@6s`)
	if err != nil {
		t.Fatal(err)
	}
	first, count, _ := seedRange(20)
	runSeeds(t, first, count, func(seed uint64) (Config, Script) {
		return Config{
			Seed: seed, Nodes: 1, Quorum: 1, Clients: 6, Names: 1, Workers: 1, ClockJumps: true,
			MinTTL: 2 * time.Second, MaxTTL: 2 * time.Second, NodeTimeout: time.Second, Drift: GenerateConfig(seed).Drift,
			Latency: time.Millisecond, MaxHold: 2 * time.Second, FaultPeriod: 7 * time.Second,
			NodeOffset: make([]time.Duration, 1), ClientOffset: make([]time.Duration, 6),
		}, script
	})
}
