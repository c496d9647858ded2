package load

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"example.com/redlock"
	"example.com/redlock/test/bench/internal/peers"
	"example.com/redlock/test/bench/internal/stores"
	"example.com/redlock/testkit/faultproxy"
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
	defer func() { err = errors.Join(err, holder.Close(ctx)) }()
	if err := l.hold(ctx, holder); err != nil {
		return nil, err
	}
	addrs := stores.Addrs(l.URL)
	network, err := faultproxy.StartNetwork(addrs...)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, network.Close()) }()
	network.SetRoundTrip(l.RoundTrip)
	far := strings.Replace(l.URL, strings.Join(addrs, ","), strings.Join(network.Addrs(), ","), 1)
	for range l.Rounds {
		d, err := l.list(ctx, far)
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
	found, err := lk.List(ctx, "listed/*")
	took := time.Since(begun)
	if err == nil && len(found) != l.Names {
		err = fmt.Errorf("the list has %d of %d names", len(found), l.Names)
	}
	return took, errors.Join(err, lk.Close(ctx))
}
