package locktest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/hidden"
	"example.com/redlock/internal/shared/option"
)

// Lose makes every holder of the named lock lose it immediately, on all Lockers of the Service. The
// name may also be the name of an election, of a semaphore (for all of its slots, which are the locks
// name#0 to name#255), or of one slot. Any goroutine may call Lose.
//
// When Lose returns, the holders' contexts have been cancelled with a cause that matches
// [redlock.ErrLost], and the lock is free or has passed to a waiter. Lose calls
// [redlock.Locker.Break], so Do, Extend and Release return ErrLost, and the Observer receives
// [redlock.EventLost], possibly just after Lose has returned.
//
// Like Break, Lose also ends a minimum hold, although the hold survives a lease that expires in an outage.
// After Lose, another host therefore repeats a job of package every that it would not start in production. To
// test that, make the nodes unreachable until the lease has expired, as the package's example LossInAnOutage does.
//
// Lose does not wait for the lock to be acquired. It calls t.Error if no Locker holds the lock, or if
// too few nodes are available to break it. While a node is down or frozen, Lose takes about a second,
// and the lease must not expire during that time.
func (s *Service) Lose(t testing.TB, name string) {
	t.Helper()
	holders, others := s.holdersOf(name)
	if len(holders) == 0 {
		t.Errorf("locktest: cannot lose %q, because no Locker of this Service holds it (held locks: %q)", name, others)
		return
	}
	if err := s.lose(t, holders); err != nil {
		t.Errorf("locktest: cannot lose %q: %v", name, err)
	}
}

// holder is a lease and the client that has acquired it.
type holder struct {
	client
	lease *redlock.Lease
}

// holdersOf returns the holders of a lock or semaphore, and the sorted names of all other held locks.
func (s *Service) holdersOf(name string) (holders []holder, others []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.clients {
		for _, l := range hidden.LiveLeases(c.locker) {
			if l.Name() == name || isSlotOf(name, l.Name()) {
				holders = append(holders, holder{c, l})
			} else {
				others = append(others, l.Name())
			}
		}
	}
	slices.Sort(others)
	return holders, slices.Compact(others)
}

func isSlotOf(semaphore, lock string) bool {
	index, found := strings.CutPrefix(lock, semaphore+"#")
	_, err := strconv.ParseUint(index, 10, 8)
	return found && err == nil
}

// lose breaks the holders' locks twice. The first break only forbids renewal, so that the holders learn of the
// loss before a waiter can acquire the lock, as they do in production. The second break frees the lock.
func (s *Service) lose(t testing.TB, holders []holder) error {
	// If a holder released its lock in between, the second break would hit the next holder.
	done := make(chan struct{})
	defer close(done)
	for _, h := range holders {
		hidden.DelayRelease(h.lease, done)
	}
	if err := s.breakLocks(t, holders, nil); err != nil {
		return err
	}
	for _, h := range holders {
		if err := extendUntilLost(t.Context(), h.lease); err != nil {
			return err
		}
	}
	return s.breakLocks(t, holders, &redlock.BreakOptions{Now: true})
}

// breakLocks breaks each lock once, however many holders share it. It uses Lockers of its own, because an
// application may close its Locker as soon as it has lost the lock.
func (s *Service) breakLocks(t testing.TB, holders []holder, o *redlock.BreakOptions) error {
	type lock struct{ namespace, name string }
	locks := make(map[lock]redlock.Options)
	for _, h := range holders {
		locks[lock{cmp.Or(h.options.Namespace, option.DefaultNamespace), h.lease.Name()}] = h.options
	}
	for l, options := range locks {
		options.Logger, options.Observer = nil, nil
		lk := s.Open(t, &options)
		if err := cmp.Or(lk.Break(t.Context(), l.name, o), lk.Close(t.Context())); err != nil {
			return err
		}
	}
	return nil
}

// extendUntilLost makes a lease find out that it was broken. One Extend may not be enough, because it can share a
// renewal that was sent before the break. A broken lease cannot be renewed, so its deadline limits the retries.
func extendUntilLost(ctx context.Context, l *redlock.Lease) error {
	for {
		err := l.Extend(ctx)
		switch {
		case errors.Is(err, redlock.ErrLost), errors.Is(context.Cause(l.Context()), redlock.ErrClosed):
			return nil
		case err != nil && (ctx.Err() != nil || !errors.Is(err, redlock.ErrNoQuorum)):
			return fmt.Errorf("the lease or the test has ended first: %w", err)
		}
		time.Sleep(time.Millisecond)
	}
}
