package redlock

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"example.com/redlock/fence"
	"example.com/redlock/internal/shared/lists"
	"example.com/redlock/internal/shared/wait"
)

// Leases is a set of locks that are held together. Each call of [Locker.AcquireAll] returns a new
// set, which lasts until any of its leases ends and is released as a whole. It is safe for
// concurrent use.
type Leases struct {
	locker *Locker
	// ctx is shared by all members, so that the end of any lease ends the whole set.
	ctx *leaseContext
	// members are sorted by name, and do not change once AcquireAll has returned.
	members []*Lease
	maxHold *time.Timer
}

// hold applies NoRenew and MaxHold to a set whose locks are all held.
func (s *Leases) hold(maxHold time.Duration, noRenew bool) {
	if noRenew {
		s.stopRenewal()
	}
	if maxHold > 0 {
		s.maxHold = time.AfterFunc(maxHold, s.reachMaxHold)
	}
	s.ctx.watch(s.members)
	context.AfterFunc(s.ctx, s.onEnd)
}

func (s *Leases) reachMaxHold() {
	s.stopRenewal() // first, as for a single lease
	s.ctx.end(ErrMaxHold)
	for _, l := range s.members {
		l.call.endTurn()
	}
}

// onEnd runs when the set's context has ended. If one lease was lost, the others are no longer useful. But the
// work may not have noticed the loss yet, so they are left to expire, unless Release is called first.
func (s *Leases) onEnd() {
	cause := context.Cause(s.ctx)
	if s.maxHold != nil && !errors.Is(cause, ErrClosed) { // the leases are renewed while Close waits
		s.maxHold.Stop()
	}
	if errors.Is(cause, ErrLost) {
		s.stopRenewal()
	}
}

func (s *Leases) stopRenewal() {
	for _, l := range s.members {
		l.held.StopRenewal()
	}
}

// Names returns the names of the locks, sorted and without duplicates.
func (s *Leases) Names() []string {
	return lists.Map(s.members, (*Lease).Name)
}

// Context returns a context that is cancelled as soon as any of the leases ends, before another
// client can acquire that lock. [context.Cause] returns the reason: [ErrLost], [ErrReleased],
// [ErrMaxHold] or [ErrClosed]. The context carries the values of the context passed to AcquireAll,
// but not its deadline or cancellation, so run work with [Locker.DoAll], whose context has both.
// Its methods check the deadline, as [Lease.Context] describes.
//
// After ErrLost or ErrMaxHold, renewal stops for all leases, but they are not released until you
// call Release. The other locks therefore stay held for up to one TTL while your work stops.
func (s *Leases) Context() context.Context { return s.ctx }

// Token returns the fencing token of the named lock, or zero if that lock is not in the set. Each
// lock has its own token, so send each resource the token of the lock that protects it.
func (s *Leases) Token(name string) fence.Token {
	i, found := slices.BinarySearchFunc(s.members, name, func(l *Lease, name string) int {
		return cmp.Compare(l.name, name)
	})
	if !found {
		return 0
	}
	return s.members[i].Token()
}

// TokenByClock reports whether Lease.TokenByClock is true for any of the leases.
func (s *Leases) TokenByClock() bool {
	return slices.ContainsFunc(s.members, (*Lease).TokenByClock)
}

// Deadline returns the earliest deadline of the leases, after which the holder must not act. The
// deadline has a monotonic clock reading, and moves forward as the leases are renewed.
func (s *Leases) Deadline() time.Time {
	earliest := s.members[0].Deadline()
	for _, l := range s.members[1:] {
		if d := l.Deadline(); d.Before(earliest) {
			earliest = d
		}
	}
	return earliest
}

// Extend renews all leases, so that they last for their TTL from now. You only need to call it if
// you set [AcquireOptions.NoRenew].
//
// If a lease has already ended, or a quorum no longer has it, Extend returns [ErrLost] and the
// whole set ends. If too few nodes answered for a lease, Extend returns [ErrNoQuorum]. In that case
// all locks are still held until [Leases.Deadline], and you can try again.
func (s *Leases) Extend(ctx context.Context) error {
	if cause := context.Cause(s.ctx); cause != nil && !errors.Is(cause, ErrClosed) {
		return &QuorumError{Op: "extend", Reasons: []error{cause}}
	}
	return leasesError("extend", each(s.members, func(l *Lease) error { return l.Extend(ctx) }))
}

// Release releases all locks concurrently, even if some of the releases fail, and cancels the set's
// context with [ErrReleased]. Like [Lease.Release], it takes a bounded time, works even if ctx is
// done, and returns the first result if you call it again.
//
// The error is a [*LeasesError]. It lists the leases that had already been lost ([ErrLost]), and
// the releases that too few nodes confirmed ([ErrNoQuorum], for which [MayBeHeld] is true).
// If s is nil, as after a failed AcquireAll, Release returns [ErrBadOption].
func (s *Leases) Release(ctx context.Context) error {
	if s == nil {
		return errNilLease
	}
	return s.releaseEach(func(l *Lease) error { return l.Release(ctx) })
}

// each calls f for all leases in parallel, and returns the failures in the order of leases.
func each(leases []*Lease, f func(*Lease) error) []NameError {
	var failed []NameError
	for i, err := range wait.Map(leases, f) {
		if err != nil {
			failed = append(failed, NameError{Name: leases[i].name, Err: err})
		}
	}
	return failed
}
