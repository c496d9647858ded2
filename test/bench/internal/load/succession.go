package load

import (
	"context"
	"errors"
	"sync"
	"time"

	"example.com/redlock"
	"example.com/redlock/elect"
	"example.com/redlock/test/bench/internal/peers"
	"example.com/redlock/test/bench/internal/stores"
)

// Succession is a run of orderly changes of leader on Redis. Its candidates have a Locker each.
type Succession struct {
	Nodes   int
	Changes int
}

const (
	candidates = 3
	// termLength gives the former leader time to come back, and to get in line.
	termLength = 20 * time.Millisecond
)

// Run starts servers. It returns for each change the time from the shutdown of the leader until
// the work of the next one begins.
func (s Succession) Run(ctx context.Context) (took []time.Duration, err error) {
	scene := &scene{config: Config{Store: stores.Redis, N: s.Nodes}}
	defer func() { err = errors.Join(err, scene.stop()) }()
	if err := scene.startServers(ctx); err != nil {
		return nil, err
	}
	var hosts sync.WaitGroup
	defer hosts.Wait()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	terms := make(chan context.CancelFunc)
	for range candidates {
		lk, err := peers.OpenLocker(ctx, scene.urls, false)
		if err != nil {
			return nil, err
		}
		if _, err := lk.Init(ctx, nil); err != nil {
			return nil, errors.Join(err, lk.Close(ctx))
		}
		hosts.Go(func() { fail(errors.Join(campaign(ctx, lk, terms), lk.Close(ctx))) })
	}
	var ended time.Time
	for len(took) < s.Changes {
		select {
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case shutDown := <-terms:
			if !ended.IsZero() {
				took = append(took, time.Since(ended))
			}
			<-time.After(termLength)
			ended = time.Now()
			shutDown()
		}
	}
	return took, nil
}

// campaign runs one candidate after the other, until ctx ends or one fails. At the start of each
// term it sends the function that shuts the leader down.
func campaign(ctx context.Context, lk *redlock.Locker, terms chan<- context.CancelFunc) error {
	for ctx.Err() == nil {
		life, shutDown := context.WithCancel(ctx)
		err := elect.New(lk, "leader", nil).Run(life, func(term context.Context, _ *redlock.Lease) error {
			select {
			case terms <- shutDown:
			case <-term.Done():
			}
			<-term.Done()
			return nil
		})
		shutDown()
		if err != context.Canceled {
			return err
		}
	}
	return nil
}
