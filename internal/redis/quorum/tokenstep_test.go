package quorum

import (
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/shared/contract"
)

// nextToken takes and releases "x".
func nextToken(c *memCluster, b *Backend) int64 {
	c.t.Helper()
	l := c.acquire(b, contract.Request{Name: "x", TTL: 10 * time.Second})
	if err := l.Release(c.t.Context()); err != nil {
		c.t.Fatal(err)
	}
	return int64(l.Token())
}

// setClockBack leaves the counter of "x" ahead of the only node's clock.
func setClockBack(c *memCluster, cfg Config, lead time.Duration) {
	b := c.openWith(&cfg, nil)
	nextToken(c, b)
	_ = b.Close(c.t.Context())
	c.nodes[0].ShiftClock(-lead)
}

func TestCrashesRarelyRepeatATokenAfterTheClockWasSetBack(t *testing.T) {
	for name, tt := range map[string]struct {
		cfg  Config
		lead time.Duration
	}{
		"checked":                    {Config{}, time.Hour},
		"best effort":                {Config{BestEffort: true}, time.Hour},
		"best effort, half a second": {Config{BestEffort: true}, 500 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const crashes, tolerated = 20, 3 // by chance, four repeat less than once in ten million runs
				c := newMemCluster(t, 1)
				setClockBack(c, tt.cfg, tt.lead)
				restore := c.nodes[0].Snapshot()
				tokens := make(map[int64]bool)
				for range crashes {
					restore()
					c.nodes[0].Restart(true)
					b := c.openWith(new(tt.cfg), nil)
					tokens[nextToken(c, b)] = true
					_ = b.Close(t.Context())
				}
				if len(tokens) < crashes-tolerated {
					t.Errorf("%d crashes gave only %d different tokens, want at least %d", crashes, len(tokens), crashes-tolerated)
				}
			})
		})
	}
}

func TestTokenStepsWidenWithTheTimeBetweenLeases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, cfg := newMemCluster(t, 1), Config{BestEffort: true}
		setClockBack(c, cfg, time.Hour)
		b := c.openWith(&cfg, nil)
		const leases, between = 100, 4 * time.Second
		first := nextToken(c, b)
		last := first
		for range leases {
			time.Sleep(between)
			last = nextToken(c, b)
		}
		if mean := (last - first) / leases; mean < 250_000 || mean > 1_000_000 {
			t.Errorf("with %v between leases the mean step is %d, want about 500,000", between, mean)
		}
	})
}

func TestTheClockCatchesUpWithABusyShard(t *testing.T) {
	for _, processes := range []int{1, 20} {
		synctest.Test(t, func(t *testing.T) {
			const lead, between = time.Second, 500 * time.Microsecond
			c, cfg := newMemCluster(t, 1), Config{BestEffort: true}
			setClockBack(c, cfg, lead)
			backends := make([]*Backend, processes)
			for i := range backends {
				backends[i] = c.openWith(new(cfg), nil)
			}
			var token int64
			for i := range int(2 * lead / between) {
				time.Sleep(between)
				token = nextToken(c, backends[i%processes])
			}
			if ahead := time.UnixMicro(token).Sub(time.Now().Add(-lead)); ahead > time.Millisecond {
				t.Errorf("with %d processes, a lead of %v is %v after twice that time, want none", processes, lead, ahead)
			}
		})
	}
}
