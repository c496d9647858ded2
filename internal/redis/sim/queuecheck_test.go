package sim

import (
	"testing"
	"time"
)

// TestLongQueue covers long queues, which generated runs rarely have. Many clients with wrong clocks wait
// for seconds, some of them in new processes. In some runs one node stays frozen.
func TestLongQueue(t *testing.T) {
	first, count, _ := seedRange(60)
	counts := runSeeds(t, first, count, func(seed uint64) (Config, Script) {
		c := Config{
			Seed: seed, Nodes: 3, Quorum: 2, Clients: 12, ShortLived: 4, Names: 1, Workers: 1, Queued: 0.9, Readers: 0.2,
			MinTTL: 2 * time.Second, MaxTTL: 2 * time.Second, Drift: GenerateConfig(seed).Drift,
			Latency: time.Millisecond, Jitter: time.Millisecond, MaxHold: time.Second / 10, FaultPeriod: time.Second,
			NodeOffset: make([]time.Duration, 3),
		}
		rnd := stream(seed, streamConfig)
		for range c.Clients {
			c.ClientOffset = append(c.ClientOffset, randomClockOffset(rnd))
		}
		return c, Script{{Verb: Freeze, To: Target{'n', 0}}}
	})
	if count > 1 && !t.Failed() && counts.All()["queue: others were ahead"] == 0 {
		t.Error("the order of the queue was never checked")
	}
}

// In this run, a node whose clock is a fifth too slow keeps an abandoned lease of 30 s for 37.5 s. The run must not count
// as settled before then.
func TestALeftoverOnASlowClockIsNoMissedWake(t *testing.T) {
	runSeeds(t, 1799581074, 1, generateRun)
}
