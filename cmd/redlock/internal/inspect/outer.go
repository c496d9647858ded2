package inspect

import (
	"context"
	"fmt"
	"slices"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/environ"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/ui"
)

// CheckOuter refuses a name that one of the outer leases holds: this process would wait for itself.
// A process can outlive its outer lease, so CheckOuter asks the nodes.
func (in Inspector) CheckOuter(ctx context.Context, name string, outer []environ.OuterLease) error {
	if !slices.ContainsFunc(outer, func(o environ.OuterLease) bool { return o.Name == name }) {
		return nil
	}
	lock, err := in.Lock(ctx, name)
	if err != nil {
		return ui.WithShortText(fmt.Sprintf("%s may still be held by a redlock that this one runs under (REDLOCK_KEYS), and the nodes do not say: %s",
			ui.Printable(name), ui.ShortText(err)), err)
	}
	for _, o := range outer {
		if o.Name == name && mayHold(o, lock.Status) {
			return exit.Usagef("%q is held already by a redlock that this one runs under, and would wait for itself (REDLOCK_KEYS says so)", name)
		}
	}
	return nil
}

// mayHold reports whether o may be the lease that st shows. It cannot be sure: st does not say who
// the readers are, and a token is not always known.
func mayHold(o environ.OuterLease, st redlock.Status) bool {
	switch {
	case !st.Held && !st.Partial, st.Foreign, st.Kept:
		return false
	case !st.Held && AllAnswered(st.Votes):
		return false // the remains of a lease, or an attempt
	case o.Token == 0:
		return true
	case st.Readers > 0:
		return o.Shared
	}
	tokenFits := st.Token == 0 || st.Token == o.Token
	return tokenFits && !o.Shared
}
