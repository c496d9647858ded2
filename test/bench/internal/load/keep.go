package load

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"example.com/redlock/test/bench/internal/peers"
)

const (
	// keepers is how many goroutines take and release the leases of Keep.
	keepers = 128
	// keepersWithin bounds each of the two, so that a lock that cannot keep up does not stall a table.
	// Two cores need about 20 s to take 100,000 leases, because they renew the earlier ones meanwhile.
	keepersWithin = time.Minute
)

// lease is a lease of Keep, and why it could not be taken or released.
type lease struct {
	held peers.Held
	err  error
}

// takeLeases takes the leases that are held during the measurement.
func (w *worker) takeLeases(ctx context.Context) {
	w.leases = make([]lease, w.Config.Leases)
	w.eachLease(ctx, func(ctx context.Context, i int, l *lease) {
		l.held, l.err = w.peer.Lock(ctx, []string{w.name(fmt.Sprint("keep/", w.Proc), i)})
	})
}

// keep measures what the process uses while it does nothing but hold its leases.
func (w *worker) keep(ctx context.Context) report {
	ctx, cancel := context.WithTimeout(ctx, w.Config.Duration)
	defer cancel()
	began := time.Now()
	before, _ := usage()
	<-ctx.Done()
	after, memory := usage()
	return report{Cycles: []int64{0}, Cores: float64(after-before) / float64(time.Since(began)), Memory: memory}
}

// releaseLeases counts a lease as lost unless its release is confirmed.
func (w *worker) releaseLeases(ctx context.Context, r *report) {
	w.eachLease(ctx, func(ctx context.Context, _ int, l *lease) {
		l.err = cmp.Or(l.err, ctx.Err())
		if l.err == nil {
			l.err = l.held.Unlock(ctx)
		}
	})
	for _, l := range w.leases {
		if l.err != nil {
			r.Lost++
			r.failed(l.err)
		}
	}
}

// eachLease calls do for each lease and its number.
func (w *worker) eachLease(ctx context.Context, do func(context.Context, int, *lease)) {
	ctx, cancel := context.WithTimeout(ctx, keepersWithin)
	defer cancel()
	var wg sync.WaitGroup
	for g := range min(keepers, len(w.leases)) {
		wg.Go(func() {
			for i := g; i < len(w.leases); i += keepers {
				do(ctx, i, &w.leases[i])
			}
		})
	}
	wg.Wait()
}
