package etcd

import (
	"context"

	"golang.org/x/sync/errgroup"
)

// fanOut is how many single requests one call has in flight.
const fanOut = 64

// parallel calls do for 0 to n-1, at most width at a time. The first error ends it.
func parallel(ctx context.Context, n, width int, do func(ctx context.Context, i int) error) error {
	all, allCtx := errgroup.WithContext(ctx)
	all.SetLimit(width)
	for i := 0; i < n && allCtx.Err() == nil; i++ {
		all.Go(func() error { return do(allCtx, i) })
	}
	if all.Wait() != nil {
		return context.Cause(allCtx) // the first error, unless ctx had ended before it
	}
	return context.Cause(ctx)
}
