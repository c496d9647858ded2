package main

import (
	"context"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/fence"
)

// outerLease is a lease that this process was started under. Its redlock may have ended
// since.
type outerLease struct {
	name string
	// token is 0 if it is not known: earlier versions did not tell it.
	token  fence.Token
	shared bool
}

// sharedMark stands behind the token of a lock that is shared.
const sharedMark = "s"

func (o outerLease) tokenText() string {
	if o.shared {
		return o.token.String() + sharedMark
	}
	return o.token.String()
}

// outerLeases returns the leases that env tells of, the outermost first.
func outerLeases(env []string) []outerLease {
	list := getenv(env, "REDLOCK_KEYS")
	if list == "" {
		return nil
	}
	words := strings.Split(list, ",")
	tokens := strings.Split(getenv(env, "REDLOCK_FENCES"), ",")
	leases := make([]outerLease, len(words))
	for i, word := range words {
		name, err := url.PathUnescape(word)
		if err != nil {
			name = word // not written by us: as it stands
		}
		leases[i].name = name
		if len(tokens) != len(words) {
			continue // one of them is not about these leases
		}
		text, shared := strings.CutSuffix(tokens[i], sharedMark)
		if n, err := strconv.ParseUint(text, 10, 64); err == nil {
			leases[i].token, leases[i].shared = fence.Token(n), shared
		}
	}
	return leases
}

// holds reports whether the lease may be what st shows: of readers it is not known who
// they are, and a token is not always known.
func (o outerLease) holds(st redlock.Status) bool {
	switch {
	case !st.Held && !st.Partial, st.Foreign, st.Kept:
		return false
	case !st.Held && answered(st.Votes) == len(st.Votes):
		return false // what is left of a lease, or an attempt
	case o.token == 0:
		return true
	case st.Readers > 0:
		return o.shared
	}
	return !o.shared && (st.Token == 0 || st.Token == o.token)
}

// checkOuter refuses a name that this process runs under already: it would wait for itself.
// A process can outlive its lock, so the nodes are asked.
func (a *app) checkOuter(ctx context.Context, lk *redlock.Locker, name string) error {
	var st *redlock.Status
	for _, o := range outerLeases(a.env) {
		if o.name != name {
			continue
		}
		if st == nil {
			now, err := a.inspect(ctx, lk, name)
			if err != nil {
				return brief{fmt.Sprintf("%s may still be held by a redlock that this one runs under (REDLOCK_KEYS), and the nodes do not say: %s",
					printable(name), briefText(err)), err}
			}
			st = &now.Status
		}
		if o.holds(*st) {
			return exit.Usagef("%q is held already by a redlock that this one runs under, and would wait for itself (REDLOCK_KEYS says so)", name)
		}
	}
	return nil
}
