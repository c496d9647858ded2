package redlock

import (
	"context"
	"fmt"
	"slices"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lists"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/oneline"
	"example.com/redlock/internal/shared/wait"
)

// Limits describes the TTLs and minimum holds that a store supports.
//
// It is an alias of [backend.Limits], which has these fields:
//
//	MinTTL        time.Duration // the shortest TTL
//	MaxTTL        time.Duration // the longest TTL
//	MaxKeep       time.Duration // the longest minimum hold, or 0 if unsupported
//	SessionPerTTL bool          // each TTL in use needs its own session and connection
type Limits = backend.Limits

// Limits returns the TTLs and minimum holds that the store supports.
func (lk *Locker) Limits() Limits { return lk.backend.Limits() }

// EndMinHold ends this lease's minimum hold early, for example because the work failed and should
// be retried. You can call it before or after Release. It affects neither the lease itself nor a
// later holder's minimum hold.
//
// It only ends a hold that this Lease requested with [AcquireOptions.MinHold] or [Lease.KeepUntil],
// so use [Locker.Break] for a hold from before [Locker.Resume]. If too few nodes confirmed,
// EndMinHold returns [ErrNoQuorum], and you can try again. It works even if ctx is done, and
// continues in the background if it outlasts the deadline of ctx.
func (l *Lease) EndMinHold(ctx context.Context) error {
	l.mu.Lock()
	l.unkept = true
	keepDone := l.keepDone
	l.mu.Unlock()
	if keepDone == nil {
		return nil
	}
	tracked := l.locker.trackCall() // Close leaves the connections open for it
	return wait.WriteOnTime(ctx, "unkeep", l.name, func() error {
		if tracked {
			defer l.locker.calls.Done()
		}
		<-keepDone // a request that has outlasted its caller's deadline must not store the hold afterwards
		return l.held.Unkeep(context.WithoutCancel(ctx))
	})
}

// KeepUntil gives the lease a minimum hold that lasts until end, for example once its work has
// succeeded. Unlike [AcquireOptions.MinHold], this hold may last for up to ten years, and on etcd
// the clients' clocks decide when it is over. An end that was computed from [time.Now] stands for a
// duration, and any other for a date, which a step of all clocks can bring closer. KeepUntil does
// nothing if end has passed or [Lease.EndMinHold] has been called.
//
// KeepUntil fails if the lease has ended. It returns [ErrBadOption] if the lease already has a
// minimum hold, and [ErrUnsupported] wherever MinHold is unsupported. After [ErrNoQuorum], the hold
// may or may not be in effect.
func (l *Lease) KeepUntil(ctx context.Context, end time.Time) error {
	switch {
	case l.locker.Limits().MaxKeep == 0:
		return errNoKeeper
	case l.shared:
		return errSharedHold
	case time.Until(end) > contract.MaxKeepUntil:
		return lockerr.BadOption("%v is more than ten years ahead", end)
	case l.ctx.Err() != nil:
		return &QuorumError{Op: "keep", Name: l.name, Reasons: []error{context.Cause(l.ctx)}}
	case time.Until(end) <= 0:
		return nil
	}
	return l.storeMinHold(ctx, func() error { return l.held.KeepUntil(ctx, end) })
}

// storeMinHold calls store to set the minimum hold of l, unless EndMinHold has already been called.
func (l *Lease) storeMinHold(ctx context.Context, store func() error) error {
	if wanted, err := l.beginMinHold(); !wanted {
		return err
	}
	return wait.WriteOnTime(ctx, "keep", l.name, func() error {
		defer close(l.keepDone)
		return store()
	})
}

// beginMinHold reports whether to store a minimum hold for l, which can have only one. After EndMinHold it returns false, nil.
func (l *Lease) beginMinHold() (bool, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.unkept:
		return false, nil
	case l.keepDone != nil:
		return false, lockerr.BadOption("the lease of %q already has a minimum hold", l.name)
	}
	l.keepDone = make(chan struct{})
	return true, nil
}

// minHold is o.MinHold. o may be nil.
func (o *AcquireOptions) minHold() time.Duration {
	if o == nil {
		return 0
	}
	return o.MinHold
}

func checkMinHold(o *AcquireOptions, limits Limits) error {
	if o.MinHold == 0 {
		return nil
	}
	switch {
	case o.MinHold < 0:
		return lockerr.BadOption("min hold %v is negative", o.MinHold)
	case limits.MaxKeep == 0:
		return errNoKeeper
	case o.Mode == Shared:
		return errSharedHold
	case o.MinHold > limits.MaxKeep:
		return lockerr.BadOption("min hold %v is above %v", o.MinHold, limits.MaxKeep)
	}
	return nil
}

var (
	errSharedHold = fmt.Errorf("redlock: %w: min hold of a shared lease", ErrUnsupported)
	errNoKeeper   = fmt.Errorf("redlock: %w: min hold: this store does not support minimum holds (Redis does, except with plain keys)", ErrUnsupported)
)

// keep gives either all of the leases a minimum hold of d, or none of them. The caller of Acquire does not have the
// leases yet. keep calls ready as its last step, and also ends the holds if ready fails.
func (lk *Locker) keep(ctx context.Context, leases []*Lease, d time.Duration, ready func() []NameError) []NameError {
	if d == 0 {
		return ready()
	}
	if lk.trackCall() { // Close leaves the connections open for the undo
		defer lk.calls.Done()
	}
	failed := each(leases, func(l *Lease) error { return l.keep(ctx, d) })
	if failed == nil {
		failed = ready()
	}
	if failed == nil {
		return nil
	}
	return slices.Concat(failed, each(leases, func(l *Lease) error { return l.EndMinHold(ctx) }))
}

func (l *Lease) keep(ctx context.Context, d time.Duration) error {
	held, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(l.ctx, func() { cancel(context.Cause(l.ctx)) })()
	err := l.storeMinHold(ctx, func() error { return l.held.Keep(held, d) })
	if ended := context.Cause(l.ctx); ended != nil {
		return &QuorumError{Op: "acquire", Name: l.name, Reasons: []error{ended}}
	}
	return err
}

// keepOne is keep for a single lease, which it releases on failure.
func (lk *Locker) keepOne(ctx context.Context, l *Lease, r contract.Request, d time.Duration) (*Lease, error) {
	defer l.call.workBegins()
	one := []*Lease{l}
	failed := lk.keep(ctx, one, d, func() []NameError { return extendShort(ctx, one, r) })
	if failed == nil {
		return l, nil
	}
	errs := lists.Map(failed, func(f NameError) error { return f.Err })
	if err := l.releaseOnTime(ctx); MayBeHeld(err) {
		errs = append(errs, err)
	}
	return nil, oneline.Join(errs...)
}
