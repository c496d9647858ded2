package load

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testutil/leftover"
	"example.com/redlock/test/bench/internal/peers"
	"example.com/redlock/test/bench/internal/stores"
)

// Listing is a run of List on a store that is consistent by itself.
type Listing struct {
	URL           string
	Names, Rounds int
	RoundTrip     time.Duration
}

// Run holds the names, and returns for each round how long a new Locker has taken to list them.
func (l Listing) Run(ctx context.Context) (took []time.Duration, err error) {
	holder, err := peers.OpenLocker(ctx, []string{l.URL}, false)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, leftover.Close(ctx, holder)) }()
	if err := l.hold(ctx, holder); err != nil {
		return nil, err
	}
	far, network, err := stores.Far([]string{l.URL}, l.RoundTrip)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, network.Close()) }()
	for range l.Rounds {
		d, err := l.list(ctx, far[0])
		if err != nil {
			return nil, err
		}
		took = append(took, d)
	}
	return took, nil
}

func (l Listing) hold(ctx context.Context, lk *redlock.Locker) error {
	const callers = 64
	errs := make([]error, callers)
	var all sync.WaitGroup
	for caller := range callers {
		all.Go(func() {
			for i := caller; i < l.Names && errs[caller] == nil; i += callers {
				_, errs[caller] = lk.Acquire(ctx, fmt.Sprint("listed/", i), nil)
			}
		})
	}
	all.Wait()
	return errors.Join(errs...)
}

func (l Listing) list(ctx context.Context, url string) (time.Duration, error) {
	begun := time.Now()
	lk, err := peers.OpenLocker(ctx, []string{url}, false)
	if err != nil {
		return 0, err
	}
	err = wantListed(ctx, lk, l.Names)
	took := time.Since(begun)
	return took, errors.Join(err, lk.Close(ctx))
}

// wantListed lists the names of a listing, and fails unless there are n.
func wantListed(ctx context.Context, lk *redlock.Locker, n int) error {
	found, err := lk.List(ctx, "listed/*")
	if err == nil && len(found) != n {
		err = fmt.Errorf("the list has %d of %d names", len(found), n)
	}
	return err
}
