package etcd

import (
	"context"
	"sync"
	"sync/atomic"
)

// fanOut is how many single requests one call has in flight.
const fanOut = 64

// parallel calls do for 0 to n-1, at most width at a time. The first error ends it.
func parallel(ctx context.Context, n, width int, do func(ctx context.Context, i int) error) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var next atomic.Int64
	var all sync.WaitGroup
	for range min(n, width) {
		all.Go(func() {
			for ctx.Err() == nil {
				i := int(next.Add(1)) - 1
				if i >= n {
					return
				}
				if err := do(ctx, i); err != nil {
					fail(err)
				}
			}
		})
	}
	all.Wait()
	return context.Cause(ctx)
}
