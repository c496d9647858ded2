package redlock

import (
	"context"
	"fmt"
	"slices"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/oneline"
)

// Limits says what a store can be asked for.
type Limits = backend.Limits

// Limits returns the TTLs and minimum holds that can be asked for.
func (lk *Locker) Limits() Limits { return lk.backend.Limits() }

// EndMinHold ends the minimum hold of this lease early: for work that was not done after all.
// It may be called before or after Release. It touches neither the lease nor the minimum hold
// of a later holder. Without AcquireOptions.MinHold it does nothing, so after Resume use Break.
//
// It fails with ErrNoQuorum if too few nodes confirmed, and may be tried again then.
func (l *Lease) EndMinHold(ctx context.Context) error {
	if l.keeper == nil {
		return nil
	}
	return l.keeper.Unkeep(ctx)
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
		return backend.BadOption("min hold %v is negative", o.MinHold)
	case limits.MaxKeep == 0:
		return errNoKeeper
	case o.Mode == Shared:
		return fmt.Errorf("redlock: %w: min hold of a shared lease", ErrUnsupported)
	case o.MinHold > limits.MaxKeep:
		return backend.BadOption("min hold %v is above %v", o.MinHold, limits.MaxKeep)
	}
	return nil
}

var errNoKeeper = fmt.Errorf("redlock: %w: min hold: this store keeps no names (on Redis: not with plain keys)", ErrUnsupported)

// keep asks the store to keep the names of leases for d: all, or none. The caller of Acquire does not have the
// leases yet. keep calls ready last, and undoes everything if that fails, too.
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
	return slices.Concat(failed, each(leases, func(l *Lease) error { return l.EndMinHold(context.WithoutCancel(ctx)) }))
}

func (l *Lease) keep(ctx context.Context, d time.Duration) error {
	l.keeper, _ = l.held.(backend.Keeper)
	if l.keeper == nil {
		return errNoKeeper
	}
	wait, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(l.ctx, func() { cancel(context.Cause(l.ctx)) })()
	err := l.keeper.Keep(wait, d)
	if ended := context.Cause(l.ctx); ended != nil {
		return &QuorumError{Op: "acquire", Name: l.name, Reasons: []error{ended}}
	}
	return err
}

// keepOne is keep for a single lease, which it releases on failure.
func (lk *Locker) keepOne(ctx context.Context, l *Lease, r backend.Request, d time.Duration) (*Lease, error) {
	one := []*Lease{l}
	failed := lk.keep(ctx, one, d, func() []NameError { return extendShort(ctx, one, r) })
	if failed == nil {
		return l, nil
	}
	var errs []error
	for _, f := range failed {
		errs = append(errs, f.Err)
	}
	if err := l.Release(ctx); MayBeHeld(err) {
		errs = append(errs, err)
	}
	return nil, oneline.Join(errs...)
}
