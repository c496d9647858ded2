package environ

import (
	"net/url"
	"strconv"
	"strings"

	"example.com/redlock/fence"
)

// OuterLease is a lease that this process was started under. Its redlock may have ended
// since.
type OuterLease struct {
	Name string
	// Token is 0 if it is not known, because REDLOCK_FENCES is missing or does not match REDLOCK_KEYS.
	Token  fence.Token
	Shared bool
}

// sharedMark follows the token of a shared lease.
const sharedMark = "s"

func (o OuterLease) tokenText() string {
	if o.Shared {
		return o.Token.String() + sharedMark
	}
	return o.Token.String()
}

// OuterLeases returns the leases that env lists, the outermost first.
func OuterLeases(env []string) []OuterLease {
	list := Get(env, "REDLOCK_KEYS")
	if list == "" {
		return nil
	}
	words := strings.Split(list, ",")
	tokens := strings.Split(Get(env, "REDLOCK_FENCES"), ",")
	leases := make([]OuterLease, len(words))
	for i, word := range words {
		name, err := url.PathUnescape(word)
		if err != nil {
			name = word // redlock has not written this list
		}
		leases[i].Name = name
		if len(tokens) != len(words) {
			continue // the two lists do not belong together
		}
		text, shared := strings.CutSuffix(tokens[i], sharedMark)
		if n, err := strconv.ParseUint(text, 10, 64); err == nil {
			leases[i].Token = fence.Token(n)
			leases[i].Shared = shared
		}
	}
	return leases
}
