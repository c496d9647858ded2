package load

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"example.com/redlock"
	"example.com/redlock/every"
	"example.com/redlock/internal/testutil/leftover"
	"example.com/redlock/test/bench/internal/peers"
)

// burstTimeout ends a burst that makes no progress.
const burstTimeout = time.Minute

// Burst is many calls at the same moment, on a store that is far away.
type Burst struct {
	URLs []string
	// Clients is how many Lockers make the calls.
	Clients int
}

// withClients runs do with Lockers that have each taken a lock before, so that they are connected.
func (b Burst) withClients(ctx context.Context, do func(context.Context, []*redlock.Locker) error) (err error) {
	clients := make([]*redlock.Locker, b.Clients)
	defer func() {
		err = errors.Join(err, atOnce(len(clients), func(i int) error {
			if clients[i] == nil {
				return nil
			}
			return leftover.Close(ctx, clients[i])
		}))
	}()
	bounded, cancel := context.WithTimeout(ctx, burstTimeout)
	defer cancel()
	err = atOnce(len(clients), func(i int) (err error) {
		clients[i], err = peers.OpenLocker(bounded, b.URLs, false)
		if err != nil {
			return err
		}
		return lockNewName(bounded, clients[i])
	})
	if err != nil {
		return err
	}
	return do(bounded, clients)
}

// atOnce runs call for 0 to n-1, each on its own goroutine. The error says how many have failed.
func atOnce(n int, call func(i int) error) error {
	errs := make([]error, n)
	var failed atomic.Int64
	var all sync.WaitGroup
	for i := range n {
		all.Go(func() {
			errs[i] = call(i)
			if errs[i] != nil {
				failed.Add(1)
			}
		})
	}
	all.Wait()
	if err := cmp.Or(errs...); err != nil {
		return fmt.Errorf("%d of %d calls failed, for example: %w", failed.Load(), n, err)
	}
	return nil
}

// dailyFrom is a schedule with a tick at this time on every day.
type dailyFrom time.Time

func (d dailyFrom) Next(t time.Time) time.Time {
	const day = 24 * time.Hour
	return t.Add(day - (t.Sub(time.Time(d).Round(0))%day+day)%day)
}

// Tick has every client start the same daily jobs, and returns how long they took together. It fails
// unless each job runs exactly once, and with ErrUnsupported on a store that keeps no names.
func (b Burst) Tick(ctx context.Context, jobs int) (took time.Duration, err error) {
	prefix, runs := rand.Text(), make([]atomic.Int64, jobs)
	daily := dailyFrom(time.Now())
	err = b.withClients(ctx, func(ctx context.Context, clients []*redlock.Locker) error {
		start := time.Now()
		defer func() { took = time.Since(start) }()
		return atOnce(jobs*len(clients), func(i int) error {
			job, lk := i/len(clients), clients[i%len(clients)]
			_, err := every.DoSchedule(ctx, lk, fmt.Sprint(prefix, "/", job), daily, nil, func(context.Context, *redlock.Lease) error {
				runs[job].Add(1)
				return nil
			})
			return err
		})
	})
	for job := range runs {
		if n := runs[job].Load(); n != 1 {
			return took, errors.Join(fmt.Errorf("job %d ran %d times", job, n), err)
		}
	}
	return took, err
}

// Queue has waiters arrive for a name that is held. Once all are in the queue it times so many
// hand-overs, from the call of Release to the next holder. It fails if a waiter does.
func (b Burst) Queue(ctx context.Context, waiters, handOvers int) (took []time.Duration, err error) {
	name := rand.Text()
	err = b.withClients(ctx, func(ctx context.Context, clients []*redlock.Locker) error {
		holder, err := clients[0].Acquire(ctx, name, nil)
		if err != nil {
			return err
		}
		ctx, stop := context.WithCancelCause(ctx)
		var all sync.WaitGroup
		defer all.Wait()
		defer stop(nil)
		won := make(chan *redlock.Lease, waiters)
		for i := range waiters {
			all.Go(func() {
				if l, err := clients[i%len(clients)].Acquire(ctx, name, nil); err != nil {
					stop(fmt.Errorf("one of %d waiters failed: %w", waiters, err))
				} else {
					won <- l
				}
			})
		}
		if err := awaitWaiters(ctx, clients[0], name, waiters); err != nil {
			return cmp.Or(context.Cause(ctx), err)
		}
		took, err = timeHandOvers(ctx, holder, won, handOvers)
		return err
	})
	return took, err
}

// awaitWaiters returns when the queue of a name has n waiters.
func awaitWaiters(ctx context.Context, lk *redlock.Locker, name string, n int) error {
	for {
		s, err := lk.Inspect(ctx, name)
		busy := errors.Is(err, redlock.ErrNoQuorum) && ctx.Err() == nil // only the waiters are judged
		if (err != nil && !busy) || s.Waiting == n {
			return err
		}
		time.Sleep(250 * time.Millisecond)
	}
}

// timeHandOvers releases holder, and each next holder as it comes from won. The last is left to withClients.
func timeHandOvers(ctx context.Context, holder *redlock.Lease, won <-chan *redlock.Lease, n int) (took []time.Duration, _ error) {
	for range n {
		start := time.Now()
		if err := holder.Release(ctx); err != nil {
			return nil, err
		}
		select {
		case holder = <-won:
			took = append(took, time.Since(start))
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
	return took, context.Cause(ctx)
}

// ListAfterGrowth returns how long a client takes to list so many names, over a connection on which
// it has listed them while they were few. PostgreSQL could keep the query plan from then.
func ListAfterGrowth(ctx context.Context, urls []string, names int) (took time.Duration, err error) {
	err = Burst{URLs: urls, Clients: 2}.withClients(ctx, func(ctx context.Context, clients []*redlock.Locker) error {
		lister, holder := clients[0], clients[1]
		const few = 8 // PostgreSQL settles on a plan after five calls
		held := make(chan error, 1)
		hold := func(from, to int) error {
			return atOnce(to-from, func(i int) error {
				_, err := holder.Acquire(ctx, fmt.Sprint("listed/", from+i), &redlock.AcquireOptions{TTL: burstTimeout})
				return err
			})
		}
		if err := cmp.Or(hold(0, few), wantListed(ctx, lister, few)); err != nil {
			return err
		}
		go func() { held <- hold(few, names) }()
		for len(held) == 0 { // an idle connection would be closed
			if _, err := lister.Inspect(ctx, "listed/0"); err != nil {
				return err
			}
		}
		if err := <-held; err != nil {
			return err
		}
		start := time.Now()
		defer func() { took = time.Since(start) }()
		return wantListed(ctx, lister, names)
	})
	return took, err
}
