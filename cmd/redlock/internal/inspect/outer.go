package inspect

import (
	"context"
	"fmt"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/environ"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/ui"
)

// mayHold reports whether the lease may be what st shows: of readers it is not known who
// they are, and a token is not always known.
func mayHold(o environ.OuterLease, st redlock.Status) bool {
	switch {
	case !st.Held && !st.Partial, st.Foreign, st.Kept:
		return false
	case !st.Held && AllAnswered(st.Votes):
		return false // what is left of a lease, or an attempt
	case o.Token == 0:
		return true
	case st.Readers > 0:
		return o.Shared
	}
	return !o.Shared && (st.Token == 0 || st.Token == o.Token)
}

// CheckOuter refuses a name that this process runs under already: it would wait for itself.
// A process can outlive its lock, so the nodes are asked.
func (in Inspector) CheckOuter(ctx context.Context, name string, outer []environ.OuterLease) error {
	var st *redlock.Status
	for _, o := range outer {
		if o.Name != name {
			continue
		}
		if st == nil {
			now, err := in.Lock(ctx, name)
			if err != nil {
				return ui.WithShortText(fmt.Sprintf("%s may still be held by a redlock that this one runs under (REDLOCK_KEYS), and the nodes do not say: %s",
					ui.Printable(name), ui.ShortText(err)), err)
			}
			st = &now.Status
		}
		if mayHold(o, *st) {
			return exit.Usagef("%q is held already by a redlock that this one runs under, and would wait for itself (REDLOCK_KEYS says so)", name)
		}
	}
	return nil
}
