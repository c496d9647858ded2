package inspect

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/environ"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/ui"
)

// CheckOuter refuses a name that one of the outer leases holds: this process would wait for itself.
// A process can outlive its outer lease, so CheckOuter asks the nodes.
func (in Inspector) CheckOuter(ctx context.Context, name string, outer []environ.OuterLease) error {
	if !hasName(outer, name) {
		return nil
	}
	lock, err := in.Lock(ctx, name)
	if err != nil {
		return unknownOuter(name, err)
	}
	if heldByOuter(lock, outer) {
		return exit.Usagef("%q is already held by a parent redlock process (see REDLOCK_KEYS), so the command would wait for itself", name)
	}
	return nil
}

// CheckOuterSlots is CheckOuter for a semaphore. It refuses it only if the outer leases hold all n slots.
func (in Inspector) CheckOuterSlots(ctx context.Context, name string, n int, outer []environ.OuterLease) error {
	slots := slices.DeleteFunc(slices.Clone(outer), func(o environ.OuterLease) bool { return !strings.HasPrefix(o.Name, name+"#") })
	if len(slots) < n {
		return nil
	}
	sem, err := in.Slots(ctx, name, n)
	if err != nil {
		return unknownOuter(name, err)
	}
	if slices.ContainsFunc(sem.Slots, func(slot Lock) bool { return !heldByOuter(slot, slots) }) {
		return nil
	}
	return exit.Usagef("every slot of %q is already held by a parent redlock process (see REDLOCK_KEYS), so the command would wait for itself", name)
}

// unknownOuter is the error for an outer lease about which the nodes could not be asked.
func unknownOuter(name string, err error) error {
	return ui.WithShortText(fmt.Sprintf("%s may still be held by a parent redlock process (see REDLOCK_KEYS), and the store could not be checked: %s",
		ui.Printable(name), ui.ShortText(err)), err)
}

// heldByOuter reports whether one of the outer leases may hold lock.
func heldByOuter(lock Lock, outer []environ.OuterLease) bool {
	return slices.ContainsFunc(outer, func(o environ.OuterLease) bool { return o.Name == lock.Name && mayHold(o, lock.Status) })
}

// mayHold reports whether o may be the lease that st shows. It cannot be sure: st does not say who
// the readers are, and a token is not always known.
func mayHold(o environ.OuterLease, st redlock.Status) bool {
	switch {
	case !st.Held && !st.Partial, st.Foreign, st.Kept:
		return false
	case !st.Held && AllAnswered(st.Votes):
		return false // leftover keys, or an attempt in progress
	case o.Token == 0:
		return true
	case st.Readers > 0:
		return o.Shared
	}
	tokenFits := st.Token == 0 || st.Token == o.Token
	return tokenFits && !o.Shared
}

// Inherited returns the function for semaphore.Options.Inherited, or nil if there are no outer leases.
// A slot that cannot be read does not count, because the semaphore asks again.
func (in Inspector) Inherited(outer []environ.OuterLease) func(context.Context, string) bool {
	if len(outer) == 0 {
		return nil
	}
	return func(ctx context.Context, slot string) bool {
		if !hasName(outer, slot) {
			return false
		}
		st, err := in.Locker.Inspect(ctx, slot)
		return err == nil && heldByOuter(Lock{Status: st}, outer)
	}
}

func hasName(outer []environ.OuterLease, name string) bool {
	return slices.ContainsFunc(outer, func(o environ.OuterLease) bool { return o.Name == name })
}
