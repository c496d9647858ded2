package redlock

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

// maxNames limits the size of a set, because each of its leases is renewed separately.
const maxNames = 10_000

// AcquireAll acquires either all of the named locks or none of them, and waits while other clients
// hold any of them. It accepts up to 10,000 distinct names in any order, and ignores duplicates.
// Each lease is renewed separately, so give thousands of locks a longer TTL, especially on etcd.
//
// Free locks are acquired together, which on Redis takes one round trip for up to 128 of them. The
// first lock takes a round trip of its own if the call uses [NoWait], MaxAttempts or a Wait below a
// second, or if any set of the Locker has had to wait during the last second.
//
// The call waits for busy locks one at a time. While it waits for a lock, it keeps the locks whose
// names sort bytewise after that lock only for a limited time, so calls of AcquireAll never deadlock
// with each other. You can still cause a deadlock if you hold a lease from one call while you wait in
// a second call.
//
// A call that has waited 200 ms for a lock (longer if the store is far away) gives its other locks
// back. So that a set of busy locks cannot starve, the call first waits for at least twice as long as it
// had already been running. When it gets the lock, it keeps it for up to 2 s while it acquires the others
// again, and gives it back too if that takes longer.
//
// The locks that a waiting call keeps can make another client's TryAcquire fail. The Observer sees
// them being released and acquired again, but not the tries for names that sort after the busy lock.
// Because locks are requested together, the call may also hold such a later lock for a round trip.
//
// The options apply as follows:
//   - ctx and o.Wait limit the whole call. A lock whose turn comes after o.Wait has run out is
//     still acquired if it is free.
//   - With [NoWait], the call fails at the first lock that another client holds. Simultaneous calls
//     whose sets overlap may each get a part, and then all fail.
//   - o.MaxAttempts applies to each wait for a lock. Trying several locks together does not count.
//   - When AcquireAll returns, every lease has at least o.MinValidity left. With o.NoRenew, it also
//     has at least half of its TTL left.
//   - o.MaxHold and o.MinHold count from the moment when all locks are held.
//
// On failure, AcquireAll releases everything that it has acquired, and then returns a
// [*LeasesError] that says which lock failed. The error matches [ErrLost] if a lease was lost
// while the call kept it. [MayBeHeld] reports whether any of the locks may remain in the store.
func (lk *Locker) AcquireAll(ctx context.Context, names []string, o *AcquireOptions) (*Leases, error) {
	requests, maxHold, err := lk.requestAll(names, o)
	if err != nil {
		return nil, err
	}
	for _, r := range requests {
		if err := lk.checkNested(ctx, r); err != nil {
			return nil, err
		}
	}
	s := &Leases{locker: lk}
	s.ctx = newHolding(ctx, lk, slices.Sorted(slices.Values(names))...)
	g := newGathering(s, requests)
	returned := false
	defer func() {
		if !returned { // OnWait or the Observer panicked, or ended its goroutine
			each(leasesOf(g.held), func(l *Lease) error { return l.Release(ctx) })
		}
	}()
	failed := g.run(ctx)
	returned = true
	s.members = leasesOf(g.held)
	if failed == nil {
		failed = lk.keep(ctx, s.members, o.minHold(), func() []NameError {
			if failed := extendShort(ctx, s.members, requests[0]); failed != nil {
				return failed
			}
			s.hold(maxHold, requests[0].NoRenew)
			return s.givenUp(requests[len(requests)-1].Name, nil)
		})
	}
	if failed == nil {
		for _, l := range s.members {
			l.call.workBegins()
		}
		return s, nil
	}
	// If a lease was lost, its release adds ErrLost to the failures.
	failed = append(failed, each(s.members, func(l *Lease) error { return l.releaseOnTime(ctx) })...)
	return nil, leasesError("acquire", g.explain(ctx, failed))
}

// requestAll checks names and o, and returns one request for each name, sorted and without repetitions.
func (lk *Locker) requestAll(names []string, o *AcquireOptions) ([]contract.Request, time.Duration, error) {
	names = slices.Clone(names)
	slices.Sort(names)
	names = slices.Compact(names)
	if len(names) == 0 || len(names) > maxNames {
		return nil, 0, lockerr.BadOption("got %d names, but the number must be from 1 to %d", len(names), maxNames)
	}
	requests := make([]contract.Request, len(names))
	var maxHold time.Duration
	for i, name := range names {
		var err error
		requests[i], maxHold, err = lk.request(name, o, false)
		if err != nil {
			return nil, 0, err
		}
	}
	return requests, maxHold, nil
}

// errGivenUp is the error of a lock that AcquireAll abandons because another lease of the set was lost.
var errGivenUp = errors.New("abandoned because another of the locks was lost")

// givenUp returns the failure for name if the loss of a lease has ended the set, and nil otherwise. After a loss
// we have cancelled the wait ourselves, so the backend's error, err, is dropped. Its context.Canceled would look
// as if the caller had cancelled.
func (s *Leases) givenUp(name string, err error) []NameError {
	if !errors.Is(context.Cause(s.ctx), ErrLost) {
		return nil
	}
	return []NameError{{Name: name, Err: &QuorumError{
		Op: "acquire", Name: name, Reasons: []error{errGivenUp}, MayRemain: MayBeHeld(err),
	}}}
}

// extendShort extends the leases that have too little time left. The leases that were acquired first may be
// anywhere between two renewals, and with NoRenew nothing extends them later.
func extendShort(ctx context.Context, leases []*Lease, r contract.Request) []NameError {
	least := r.MinValidity
	if r.NoRenew {
		least = max(least, r.TTL/2)
	}
	short := func(l *Lease) bool { return time.Until(l.Deadline()) < least }
	var stale []*Lease
	for _, l := range leases {
		if short(l) {
			stale = append(stale, l)
		}
	}
	return each(stale, func(l *Lease) error {
		if err := l.Extend(ctx); err != nil {
			return err
		}
		if short(l) {
			return &QuorumError{Op: "acquire", Name: l.name, Reasons: []error{
				fmt.Errorf("%w: the answer came late, and too little of the TTL was left", ErrNoQuorum)}}
		}
		return nil
	})
}
