package redlock

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/fence"
)

// Leases is a set of locks that are held together. Each call of [Locker.AcquireAll] returns a new
// set, which lasts until any of its leases ends and is released as a whole. It is safe for
// concurrent use.
type Leases struct {
	locker *Locker
	// ctx is shared by all members, so that the end of any lease ends the whole set.
	ctx    context.Context
	cancel context.CancelCauseFunc
	// members are sorted by name, and do not change once AcquireAll has returned.
	members []*Lease
	maxHold *time.Timer
}

// maxNames limits the size of a set, because all its leases are released concurrently, and because its first
// lock blocks other clients while the rest are acquired.
const maxNames = 1024

// AcquireAll acquires either all of the named locks or none of them, and waits while other clients
// hold any of them. It accepts up to 1,024 distinct names in any order, and ignores duplicates.
//
// The locks are acquired one at a time, sorted bytewise by name, so calls of AcquireAll never
// deadlock with each other. The leases acquired so far are renewed during the wait for the next
// lock. You can still cause a deadlock if you hold a lease from one call while you wait in a second
// call.
//
// The options apply as follows:
//   - ctx and o.Wait limit the whole call. A lock whose turn comes after the time has run out is
//     still tried, for at most a second.
//   - With [NoWait], the call fails at the first lock that another client holds.
//   - o.MaxAttempts applies to each lock separately.
//   - When AcquireAll returns, every lease has at least o.MinValidity left. With o.NoRenew, it also
//     has at least half of its TTL left.
//   - o.MaxHold and o.MinHold count from the moment when all locks are held.
//
// On failure, AcquireAll releases everything that it has acquired, and then returns a
// [*LeasesError] that says which lock failed. The error matches [ErrLost] if a lease was lost
// during the wait for a later lock. [MayBeHeld] reports whether any of the locks may remain in the
// store.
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
	s.ctx, s.cancel = newHolding(ctx, lk, slices.Clone(names)...)
	returned := false
	defer func() {
		if !returned { // OnWait panicked, or ended its goroutine
			each(s.members, func(l *Lease) error { return l.Release(ctx) })
		}
	}()
	failed := s.acquireEach(ctx, requests)
	returned = true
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
			l.turn.WorkBegins()
		}
		return s, nil
	}
	// If a lease was lost, its release adds ErrLost to the failures.
	failed = append(failed, each(s.members, func(l *Lease) error { return l.releaseOnTime(ctx) })...)
	return nil, leasesError("acquire", failed)
}

// requestAll checks names and o, and returns one request for each name, sorted and without repetitions.
//
// The order prevents deadlocks. A caller that waits for a name holds only smaller ones. If the holder of that
// name waits too, it waits for a larger one. So the names grow along a chain of waits, and the chain cannot
// close (Havender, "Avoiding Deadlock in Multitasking Systems", 1968). Releasing everything and trying again
// would need no order, but two callers could then disturb each other for ever.
func (lk *Locker) requestAll(names []string, o *AcquireOptions) ([]backend.Request, time.Duration, error) {
	names = slices.Clone(names)
	slices.Sort(names)
	names = slices.Compact(names)
	if len(names) == 0 || len(names) > maxNames {
		return nil, 0, backend.BadOption("got %d names, but the number must be from 1 to %d", len(names), maxNames)
	}
	requests := make([]backend.Request, len(names))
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

// lastTryTimeout bounds the try for a name whose turn comes when the wait is over. Without it, only ConnectWait would
// bound that try while no quorum answers.
const lastTryTimeout = time.Second

// acquireEach acquires one name after the other, until one fails. It stops if the set is lost, or ended by Close.
func (s *Leases) acquireEach(ctx context.Context, requests []backend.Request) []NameError {
	wait, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stop := context.AfterFunc(s.ctx, func() { cancel(context.Cause(s.ctx)) })
	defer stop()
	begun := time.Now()
	for _, r := range requests {
		// Each lease must be renewed during the wait for the others. MaxHold applies to the whole set.
		const maxHold = -1
		r.NoRenew = false
		if r.Wait > 0 {
			r.Wait -= time.Since(begun)
			if r.Wait <= 0 {
				r.NoWait = true
				r.Wait = lastTryTimeout
			}
		}
		member := &Lease{locker: s.locker, name: r.Name, ctx: s.ctx, cancel: s.cancel}
		// The overload rule checks at the release whether the context has ended, and by then wait always has.
		caller := member.followOverloadRule(ctx, r)
		err := s.locker.waitForLease(wait, member, r, maxHold, caller)
		if err == nil {
			s.members = append(s.members, member)
		}
		if failed := s.givenUp(r.Name, err); failed != nil && ctx.Err() == nil {
			return failed
		}
		if err != nil {
			return []NameError{{Name: r.Name, Err: err}}
		}
	}
	return nil
}

// errGivenUp is the error of a lock that AcquireAll abandons because another lease of the set was lost.
var errGivenUp = errors.New("abandoned because another of the locks was lost")

// givenUp returns the failure of name if a loss has ended the set, and nil otherwise. We have cancelled the
// wait ourselves then. The backend's error, err, is not passed on: its context.Canceled would look like the
// caller's.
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
func extendShort(ctx context.Context, leases []*Lease, r backend.Request) []NameError {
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
				fmt.Errorf("%w in time: too little of the TTL was left", ErrNoQuorum)}}
		}
		return nil
	})
}

// hold applies NoRenew and MaxHold to a set whose names are all held.
func (s *Leases) hold(maxHold time.Duration, noRenew bool) {
	if noRenew {
		s.stopRenewal()
	}
	if maxHold > 0 {
		s.maxHold = time.AfterFunc(maxHold, s.reachMaxHold)
	}
	context.AfterFunc(s.ctx, s.onEnd)
}

func (s *Leases) reachMaxHold() {
	s.stopRenewal() // first, as for a single lease
	s.cancel(ErrMaxHold)
	for _, l := range s.members {
		l.turn.Leave()
	}
}

// onEnd runs when the set's context has ended. If one name was lost, the others are of no more use. But the
// work under them may not have noticed yet, so they are left to expire, unless Release comes first.
func (s *Leases) onEnd() {
	if s.maxHold != nil {
		s.maxHold.Stop()
	}
	if errors.Is(context.Cause(s.ctx), ErrLost) {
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
	names := make([]string, len(s.members))
	for i, l := range s.members {
		names[i] = l.name
	}
	return names
}

// Context returns a context that is cancelled as soon as any of the leases ends, before another
// client can acquire that lock. [context.Cause] returns the reason: [ErrLost], [ErrReleased],
// [ErrMaxHold] or [ErrClosed]. The context carries the values of the context passed to AcquireAll.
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
	if cause := context.Cause(s.ctx); cause != nil {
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
func (s *Leases) Release(ctx context.Context) error {
	return leasesError("release", each(s.members, func(l *Lease) error { return l.Release(ctx) }))
}

// each calls f for all leases in parallel, and returns the failures in the order of leases.
func each(leases []*Lease, f func(*Lease) error) []NameError {
	errs := make([]error, len(leases))
	var wg sync.WaitGroup
	for i, l := range leases {
		wg.Go(func() { errs[i] = f(l) })
	}
	wg.Wait()
	var failed []NameError
	for i, err := range errs {
		if err != nil {
			failed = append(failed, NameError{Name: leases[i].name, Err: err})
		}
	}
	return failed
}

// LeasesError reports which locks of a set failed. Use [errors.As] to obtain it. [errors.Is] and
// errors.As also examine the error of each lock.
type LeasesError struct {
	// Op is the operation that failed: "acquire", "extend" or "release".
	Op string
	// Failed lists the locks that failed, with the reasons. The other locks were extended or
	// released successfully. If Op is "acquire", all locks acquired so far have been released, and
	// a failed lock is listed twice if its release failed as well.
	Failed []NameError
}

// NameError holds the name and the error of one lock in a [LeasesError].
type NameError struct {
	Name string
	Err  error
}

// leasesError returns nil if nothing failed.
func leasesError(op string, failed []NameError) error {
	if len(failed) == 0 {
		return nil
	}
	return &LeasesError{Op: op, Failed: failed}
}

// Error lists all failures in one line.
func (e *LeasesError) Error() string {
	texts := make([]string, len(e.Failed))
	for i := range e.Failed {
		texts[i] = e.Failed[i].Error()
	}
	return "redlock: " + e.Op + " all: " + strings.Join(texts, "; ")
}

// Unwrap returns the error of each lock, for [errors.Is] and [errors.As].
func (e *LeasesError) Unwrap() []error {
	errs := make([]error, len(e.Failed))
	for i := range e.Failed {
		errs[i] = &e.Failed[i]
	}
	return errs
}

// Error returns the text of Err, prefixed with the lock's name unless the text already contains it.
func (e *NameError) Error() string {
	text := strings.TrimPrefix(e.Err.Error(), "redlock: ")
	var q *QuorumError
	if errors.As(e.Err, &q) && q.Name == e.Name {
		return text
	}
	return fmt.Sprintf("%q: %s", e.Name, text)
}

// Unwrap returns Err.
func (e *NameError) Unwrap() error { return e.Err }
