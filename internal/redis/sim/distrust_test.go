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
