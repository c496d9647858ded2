//go:build linux

package metrics

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
)

const (
	// ttl is that of all leases. Faults, waits and holds last for up to about as long.
	ttl = 400 * time.Millisecond
	// patience is how long a test waits for what must happen.
	patience = time.Minute
	callers  = 8
)

// store is a Locker, and what can go wrong with its servers.
type store struct {
	locker *redlock.Locker
	nodes  int
	faults []outage
}

// outage is something that goes wrong for a while. Both functions may be called twice in a row.
type outage struct {
	begin func()
	end   func()
}

// runWithFaults lets callers use a Locker through so many faults, and closes it in the middle of
// their work. It checks the metrics all the while, and returns their last values.
func runWithFaults(t *testing.T, seed uint64, faults int, open func(*testing.T, *redlock.Options) store) sample {
	m := newMeter(t)
	s := open(t, &redlock.Options{TTL: ttl, MaxTTL: 2 * time.Second, ConnectWait: ttl / 2, Observer: m.observe})
	work := &workload{locker: s.locker}
	ctx, stop := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	finish := func() {
		stop()
		wg.Wait()
	}
	defer finish()
	for i := range uint64(callers) {
		wg.Go(func() { work.run(ctx, rand.New(rand.NewPCG(seed, i))) })
	}
	await.True(t, patience, "all nodes vote, and a lease was held", func() bool {
		now := m.scrape()
		return now.sum("redlock_node_voting", "") == float64(s.nodes) && now.sum("redlock_hold_duration_seconds", "") > 0
	})

	random := rand.New(rand.NewPCG(seed, callers))
	order := random.Perm(len(s.faults)) // each fault has its turn, at times beside another
	for i := range faults {
		chosen := []outage{s.faults[order[i%len(order)]]}
		if random.IntN(2) == 0 {
			chosen = append(chosen, s.faults[random.IntN(len(s.faults))])
		}
		scrapeAfter(upTo(random, 2*ttl), chosen, m)
		spend(ctx, upTo(random, ttl))
	}
	work.outlastClose(ctx, &wg)
	closeCtx, cancel := context.WithTimeout(t.Context(), upTo(random, ttl))
	defer cancel()
	_ = s.locker.Close(closeCtx) // bodies may still run
	await.True(t, patience, "callers meet the closed Locker, and the lease that Close has left runs out", func() bool {
		now := m.scrape()
		return now.sum("redlock_acquires_total", "closed") > 0 && now.sum("redlock_leases_held", stubbornName) == 0
	})
	finish()

	await.True(t, patience, "the gauges are back at zero", func() bool {
		now := m.scrape()
		return now.sum("redlock_waiters", "")+now.sum("redlock_leases_held", "")+now.sum("redlock_node_voting", "") == 0
	})
	return m.checkTotals(work.singleCalls.Load())
}

// scrapeAfter lets the faults last for d, and checks the metrics before it ends them.
func scrapeAfter(d time.Duration, faults []outage, m *meter) {
	for _, f := range faults {
		f.begin()
		defer f.end()
	}
	spend(m.t.Context(), d)
	m.scrape()
}

// spend is the length of a fault, a hold or a delay, unless ctx ends first. No check depends on it.
func spend(ctx context.Context, d time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	<-ctx.Done()
}

func upTo(random *rand.Rand, d time.Duration) time.Duration {
	return 1 + time.Duration(random.Int64N(int64(d)))
}
